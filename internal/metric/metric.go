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
