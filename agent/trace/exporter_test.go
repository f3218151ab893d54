package trace_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/trace"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tests/fake/collector"
	"github.com/nexixai/agentos/tests/ports"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// journals has one run, and "gone", which has been deleted.
type journals struct{ j *query.Journal }

func (f journals) Journal(_ context.Context, _, runID string, _ uint64) (*query.Journal, error) {
	if runID == "gone" {
		return nil, fault.New(fault.NotFound, "There is no such run.")
	}
	return f.j, nil
}

func newExporter(t *testing.T, endpoint, headers string) *trace.Exporter {
	t.Helper()
	o := trace.Options{Endpoint: endpoint, Organization: "acme", Runs: journals{journal(t, "0 run.created\n1 run.completed {}")}}
	if headers != "" {
		o.HeadersFile = filepath.Join(t.TempDir(), "headers")
		if err := os.WriteFile(o.HeadersFile, []byte(headers), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	e, err := trace.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.Close)
	return e
}

func TestExporter(t *testing.T) {
	c := collector.New()
	defer c.Close()
	e := newExporter(t, c.URL, "# the collector's key\nApi-Key: s3cret\n")
	done, refused, err := e.Deliver(t.Context(), []feed.Entry{{RunID: "run_a", Sequence: 2}, {RunID: "gone", Sequence: 2}, {RunID: "run_a", Sequence: 2}})
	if done != 3 || refused != 1 || err != nil || len(c.Spans("")) != 2 || c.Header().Get("Api-Key") != "s3cret" {
		t.Errorf("done %d, refused %d, %v; the collector has %v and headers %v", done, refused, err, c.Spans(""), c.Header())
	}
	c.Answer(func(w http.ResponseWriter) { w.WriteHeader(http.StatusBadRequest) })
	if done, refused, err := e.Deliver(t.Context(), []feed.Entry{{RunID: "run_a", Sequence: 2}, {RunID: "run_a", Sequence: 2}}); done != 2 || refused != 2 || err != nil {
		t.Errorf("refused for good: done %d, refused %d, %v", done, refused, err)
	}
}

// An operator learns from the log what is wrong with the collector, and nobody learns the key.
func TestExporter_explains(t *testing.T) {
	c := collector.New()
	defer c.Close()
	status := func(code int, header ...string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) {
			for i := 0; i < len(header); i += 2 {
				w.Header().Set(header[i], header[i+1])
			}
			w.WriteHeader(code)
			_, _ = w.Write([]byte("s3cret"))
		}
	}
	closed, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name, endpoint, headers string
		answer                  func(http.ResponseWriter)
		want                    string
	}{
		{"key", c.URL, "Api-Key: s3cret", status(401), "check the collector credentials in otlp-headers-file"},
		{"path", c.URL + "/else", "", nil, "/else/v1/traces returned status 404"},
		{"redirect", c.URL, "", status(302, "Location", "/s3cret"), "set otlp-endpoint to the redirect target"},
		{"web page", c.URL, "", status(200, "Content-Type", "text/html; charset=utf-8"), "set otlp-endpoint to an OTLP collector"},
		{"busy", c.URL, "", status(503), "returned status 503"},
		{"TLS", strings.Replace(c.URL, "http", "https", 1), "", nil, "server gave HTTP response to HTTPS client"},
		{"down", fmt.Sprint("http://127.0.0.1:", closed), "", nil, "connection refused"},
		{"headers", c.URL, "s3cret", nil, "line 1 of "},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c.Answer(tc.answer)
			done, _, err := newExporter(t, tc.endpoint, tc.headers).Deliver(t.Context(), []feed.Entry{{RunID: "run_a", Sequence: 2}})
			if done != 0 || err == nil || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "s3cret") {
				t.Errorf("done %d, error %v, want one with %q", done, err, tc.want)
			}
		})
	}
}
