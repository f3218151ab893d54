// Package metric contains what all metrics of a node share: a registry of its own, the prefix agentos_, and an adapter for
// libraries that report through go-metrics.
//
// Packages receive their metrics through their Options; the admin listener serves Handler. A label never contains a
// value that a stranger can choose freely.
package metric

import (
	"net/http"
	"time"

	gometrics "github.com/hashicorp/go-metrics"
	sink "github.com/hashicorp/go-metrics/prometheus"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Namespace is the prefix of every metric's name.
const Namespace = "agentos"

// NewRegistry returns a registry that contains only the metrics of the Go runtime and the process.
func NewRegistry() *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// Handler serves the metrics that g gathers.
func Handler(g prometheus.Gatherer) http.Handler {
	return promhttp.HandlerFor(g, promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 10 * time.Second})
}

// NewSink makes go-metrics report to r: the metrics of raft and memberlist appear as agentos_raft_… and agentos_memberlist_….
// go-metrics is global to the process, so NewSink must be called once, before either library is started. A metric that has not
// been updated for keep is dropped; 0 keeps it forever.
func NewSink(r prometheus.Registerer, keep time.Duration) error {
	s, err := sink.NewPrometheusSinkFrom(sink.PrometheusOpts{Registerer: r, Expiration: keep, Name: "agentos_libraries"})
	if err != nil {
		return err
	}
	c := gometrics.DefaultConfig(Namespace)
	c.EnableHostname = false
	c.EnableRuntimeMetrics = false
	_, err = gometrics.NewGlobal(c, s)
	return err
}

// Set sets a gauge for one scrape. labels are names and values in turn. The name is without the prefix.
type Set func(name, help string, value float64, labels ...string)

// reader is the collector that Read returns.
type reader struct{ read func(Set) }

// Read returns a collector of gauges that read sets at each scrape, for metrics whose labels come and go. read must return quickly.
func Read(read func(set Set)) prometheus.Collector { return reader{read} }

// Describe implements prometheus.Collector. It describes nothing, since read decides what there is.
func (reader) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (r reader) Collect(out chan<- prometheus.Metric) {
	r.read(func(name, help string, value float64, labels ...string) {
		names, values := make([]string, 0, len(labels)/2), make([]string, 0, len(labels)/2)
		for i := 0; i+1 < len(labels); i += 2 {
			names, values = append(names, labels[i]), append(values, labels[i+1])
		}
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc(Namespace+"_"+name, help, names, nil), prometheus.GaugeValue, value, values...)
	})
}
