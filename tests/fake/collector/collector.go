// Package collector is a small collector of traces (OTLP over HTTP) for tests. It can hang, refuse, and lose its answers. It imports nothing of this
// module, so any test may use it.
package collector

import (
	"bytes"
	"encoding/hex"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	collectorpb "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/slim/otlp/common/v1"
	"google.golang.org/protobuf/proto"
)

// Span is a span that arrived.
type Span struct {
	TraceID, ID, Parent, Name, Kind string
	// Service is the organisation whose cluster sent the span.
	Service    string
	Start, End time.Time
	Attributes map[string]any
	Events     []string
	Failed     bool
}

// Collector is a running collector.
type Collector struct {
	// URL is the endpoint to configure.
	URL string

	server *httptest.Server
	mu     sync.Mutex
	spans  []Span
	last   http.Header
	answer func(http.ResponseWriter)
	hang   chan struct{}
	poison string
}

// New starts a collector on loopback, which must be closed.
func New() *Collector {
	c := new(Collector)
	c.server = httptest.NewServer(http.HandlerFunc(c.serve))
	c.URL = c.server.URL
	return c
}

// Close stops the collector.
func (c *Collector) Close() {
	c.Resume()
	c.server.Close()
}

// Answer has the collector answer with do and take nothing; nil makes it work again.
func (c *Collector) Answer(do func(http.ResponseWriter)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answer = do
}

// Hang has the collector accept requests and not answer until Resume.
func (c *Collector) Hang() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hang == nil {
		c.hang = make(chan struct{})
	}
}

// Resume ends what Hang began. The requests that hung are lost.
func (c *Collector) Resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hang != nil {
		close(c.hang)
		c.hang = nil
	}
}

// Header returns the headers of the latest request.
func (c *Collector) Header() http.Header {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// Spans returns the spans that have arrived, of one trace, or of all if the id is "".
func (c *Collector) Spans(traceID string) (spans []Span) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.spans {
		if traceID == "" || s.TraceID == traceID {
			spans = append(spans, s)
		}
	}
	return spans
}

// FailFor makes the collector answer 500 to requests that contain a text.
func (c *Collector) FailFor(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.poison = text
}

func (c *Collector) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	c.mu.Lock()
	hang, answer, poison := c.hang, c.answer, c.poison
	c.last = r.Header
	c.mu.Unlock()
	var req collectorpb.ExportTraceServiceRequest
	switch {
	case hang != nil:
		select {
		case <-hang:
		case <-r.Context().Done():
		}
		return
	case answer != nil:
		answer(w)
		return
	case poison != "" && bytes.Contains(body, []byte(poison)):
		w.WriteHeader(http.StatusInternalServerError)
		return
	case r.URL.Path != "/v1/traces":
		http.NotFound(w, r)
		return
	case err != nil || r.Header.Get("Content-Type") != "application/x-protobuf" || proto.Unmarshal(body, &req) != nil:
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	c.take(&req)
	w.Header().Set("Content-Type", "application/x-protobuf")
}

func (c *Collector) take(req *collectorpb.ExportTraceServiceRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, of := range req.ResourceSpans {
		service, _ := values(of.Resource.Attributes)["service.namespace"].(string)
		for _, scope := range of.ScopeSpans {
			for _, s := range scope.Spans {
				span := Span{
					TraceID: hex.EncodeToString(s.TraceId), ID: hex.EncodeToString(s.SpanId), Parent: hex.EncodeToString(s.ParentSpanId), Name: s.Name,
					Kind: s.Kind.String(), Service: service, Start: time.Unix(0, int64(s.StartTimeUnixNano)), End: time.Unix(0, int64(s.EndTimeUnixNano)),
					Attributes: values(s.Attributes), Failed: s.Status.GetCode() == 2,
				}
				for _, e := range s.Events {
					span.Events = append(span.Events, e.Name)
				}
				c.spans = append(c.spans, span)
			}
		}
	}
}

func values(list []*commonpb.KeyValue) map[string]any {
	all := make(map[string]any, len(list))
	for _, a := range list {
		switch v := a.Value.Value.(type) {
		case *commonpb.AnyValue_StringValue:
			all[a.Key] = v.StringValue
		case *commonpb.AnyValue_IntValue:
			all[a.Key] = v.IntValue
		case *commonpb.AnyValue_DoubleValue:
			all[a.Key] = v.DoubleValue
		}
	}
	return all
}
