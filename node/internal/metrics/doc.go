// Package metrics defines a node's Prometheus metrics, and observes runs, forwards, model calls and
// HTTP requests for them.
//
// Every label has a bounded set of values. The package knows nothing of a node's wiring or its store:
// node registers the gauges that read them.
package metrics
