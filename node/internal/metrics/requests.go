package metrics

import (
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/internal/fault"
)

// requestRoute has the labels that the requests to one route share.
type requestRoute struct{ method, template string }

// requestSeries are the series of a route that most requests need. Finding a series by its labels is slow.
type requestSeries struct {
	succeeded prometheus.Counter
	duration  prometheus.Observer
}

// Request records an answered request.
func (m *Metrics) Request(o api.Observation) {
	method := o.Method
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions:
	default:
		method = other // arbitrary client input must not become a label
	}

	series := m.seriesOf(requestRoute{method, o.Template})
	series.duration.Observe(o.Duration.Seconds())
	if class := o.Status / 100; class == 2 {
		series.succeeded.Inc()
	} else {
		m.requests.WithLabelValues(method, o.Template, strconv.Itoa(class)+"xx").Inc()
	}

	if o.Code == fault.Unauthorized || o.Code == fault.Forbidden {
		m.refusals.WithLabelValues(string(o.Code)).Inc()
	}
}

// seriesOf returns the series of a route. At its first request, its counters of errors begin at 0.
func (m *Metrics) seriesOf(r requestRoute) *requestSeries {
	if known, ok := m.series.Load(r); ok {
		return known.(*requestSeries)
	}

	m.requests.WithLabelValues(r.method, r.template, "4xx")
	m.requests.WithLabelValues(r.method, r.template, "5xx")
	series := &requestSeries{
		succeeded: m.requests.WithLabelValues(r.method, r.template, "2xx"),
		duration:  m.requestTime.WithLabelValues(r.template),
	}
	m.series.Store(r, series)
	return series
}
