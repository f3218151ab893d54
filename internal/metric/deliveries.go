package metric

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Delivery is what a receiver outside of the cluster has been sent by this node, and what waits for it.
type Delivery struct {
	// Backlog is what has not been delivered, and Oldest how long the first of it has been due.
	Backlog int64
	Oldest  time.Duration
	// Delivered and Dropped are what has ended, Failed the attempts that failed. They only grow.
	Delivered, Failed, Dropped int64
}

// Deliveries collects the metrics of everything that is sent out of the cluster. They have one name, whatever the receiver, so that one rule
// finds the one that hangs. Its zero value isn't usable.
type Deliveries struct {
	backlog, oldest, delivered, failed, dropped *prometheus.Desc

	mu        sync.Mutex
	receivers map[string]func() Delivery
}

var _ prometheus.Collector = (*Deliveries)(nil)

// NewDeliveries returns the metrics of no receivers.
func NewDeliveries() *Deliveries {
	desc := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(Namespace+"_"+name, help, []string{"receiver"}, nil)
	}
	return &Deliveries{
		backlog:   desc("delivery_backlog", "Items waiting for delivery to an external receiver."),
		oldest:    desc("delivery_oldest_seconds", "How long the oldest waiting item has been due."),
		delivered: desc("deliveries_total", "Items that the receiver has accepted."),
		failed:    desc("delivery_failures_total", "Failed delivery attempts; each is retried, or also counted as dropped."),
		dropped:   desc("delivery_dropped_total", "Items dropped without delivery."),
		receivers: make(map[string]func() Delivery),
	}
}

// Add adds a receiver. read is called at each scrape and must return quickly.
func (d *Deliveries) Add(receiver string, read func() Delivery) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.receivers[receiver] = read
}

// Describe implements prometheus.Collector.
func (d *Deliveries) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{d.backlog, d.oldest, d.delivered, d.failed, d.dropped} {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (d *Deliveries) Collect(out chan<- prometheus.Metric) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for receiver, read := range d.receivers {
		now := read()
		out <- prometheus.MustNewConstMetric(d.backlog, prometheus.GaugeValue, float64(now.Backlog), receiver)
		out <- prometheus.MustNewConstMetric(d.oldest, prometheus.GaugeValue, now.Oldest.Seconds(), receiver)
		out <- prometheus.MustNewConstMetric(d.delivered, prometheus.CounterValue, float64(now.Delivered), receiver)
		out <- prometheus.MustNewConstMetric(d.failed, prometheus.CounterValue, float64(now.Failed), receiver)
		out <- prometheus.MustNewConstMetric(d.dropped, prometheus.CounterValue, float64(now.Dropped), receiver)
	}
}
