package trace_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/feed/feedtest"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/trace"
	"github.com/nexixai/agentos/tests/fake/collector"
)

// TestExporter_conformance uses a collector that answers 500 to every request with a certain run.
//
// Requirements: A3, M2.
func TestExporter_conformance(t *testing.T) {
	c := collector.New()
	defer c.Close()
	c.FailFor(feedtest.Poisoned)
	e, err := trace.New(trace.Options{Endpoint: c.URL, Runs: feedtest.Journals{}, Content: true})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	feedtest.Run(t, feedtest.Sink{
		Receiver: e,
		Has: func(t *testing.T, runID string) bool {
			for _, s := range c.Spans("") {
				if s.Attributes["agentos.run_id"] != runID {
					continue
				}
				input, _ := s.Attributes["gen_ai.input.messages"].(string)
				if !json.Valid([]byte(input)) || len(input) > 64<<10 || !strings.Contains(input, "…") {
					t.Errorf("an input of 70 kB became %d bytes that end in %q", len(input), input[max(len(input)-40, 0):])
				}
				return true
			}
			return false
		},
		Fail: func(_ *testing.T, failing bool) {
			if c.Answer(nil); failing {
				c.Answer(func(w http.ResponseWriter) { w.WriteHeader(http.StatusInternalServerError) })
			}
		},
	})
}

// TestExporter_retryAfter checks that the feed learns how long to wait, and that the address in the
// message is right for an endpoint without a path.
func TestExporter_retryAfter(t *testing.T) {
	c := collector.New()
	defer c.Close()
	c.Answer(func(w http.ResponseWriter) {
		w.Header().Set("Retry-After", "60")
		w.WriteHeader(http.StatusTooManyRequests)
	})
	_, _, err := newExporter(t, c.URL, "").Deliver(t.Context(), []feed.Entry{{RunID: "run_a", Sequence: 2}})
	busy, ok := errors.AsType[*feed.Busy](err)
	if !ok || busy.Wait != time.Minute || !strings.Contains(err.Error(), strings.TrimPrefix(c.URL, "http://")+"/v1/traces") {
		t.Errorf("got %v", err)
	}
}

// sampling has the journals of the suite, but the caller of run_unsampled wants no trace.
type sampling struct{ feedtest.Journals }

func (s sampling) Journal(ctx context.Context, tenantID, runID string, last uint64) (*query.Journal, error) {
	j, err := s.Journals.Journal(ctx, tenantID, runID, last)
	if runID == "run_unsampled" {
		j.Traceparent = strings.TrimSuffix(j.Traceparent, "01") + "00"
	}
	return j, err
}

// TestExporter_runsWithoutSpans checks that a run for which nothing is sent neither proves that the
// collector works, nor uses up the attempts to find out.
func TestExporter_runsWithoutSpans(t *testing.T) {
	const bad, none, gone = feedtest.Poisoned, "run_unsampled", "run_gone"
	for name, c := range map[string]struct {
		failFor       string
		runs          []string
		done, refused int
	}{
		"an outage":          {"run_", []string{"run_a", none, "run_b"}, 0, 0},
		"after a bad run":    {bad, []string{bad, gone, none, gone, gone, "run_a", gone}, 6, 4},
		"after many of them": {bad, []string{bad, bad, bad, bad, bad, "run_a", gone, none}, 4, 4},
	} {
		t.Run(name, func(t *testing.T) {
			server := collector.New()
			defer server.Close()
			server.FailFor(c.failFor)
			e, err := trace.New(trace.Options{Endpoint: server.URL, Runs: sampling{}})
			if err != nil {
				t.Fatal(err)
			}
			defer e.Close()
			var entries []feed.Entry
			for _, runID := range c.runs {
				entries = append(entries, feed.Entry{TenantID: "tnt_a", RunID: runID, Sequence: 4})
			}
			if done, refused, err := e.Deliver(t.Context(), entries); done != c.done || refused != c.refused {
				t.Errorf("%d done and %d refused, want %d and %d; error: %v", done, refused, c.done, c.refused, err)
			}
		})
	}
}
