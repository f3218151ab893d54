// Package feedtest is the conformance suite for sinks, the implementations of feed.Receiver.
package feedtest

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
)

// Poisoned begins the ids of the runs that the server behind a sink has to refuse, every time.
const Poisoned = "run_poisoned"

// Sink is a receiver under test, with access to the server behind it.
type Sink struct {
	// Receiver reads its runs from Journals.
	Receiver feed.Receiver
	// Has reports whether the server has a run. It fails the test if what the server has can't be read.
	Has func(t *testing.T, runID string) bool
	// Fail makes the server fail for everything, or work again.
	Fail func(t *testing.T, failing bool)
}

// Journals has a finished run for every id, except those that begin with run_gone. The runs contain
// text that stores and parsers stumble over.
type Journals struct{}

const events = 4

// Journal returns the journal of a run.
func (Journals) Journal(_ context.Context, tenantID, runID string, _ uint64) (*query.Journal, error) {
	if strings.HasPrefix(runID, "run_gone") {
		return nil, fault.New(fault.NotFound, "There is no such run.")
	}
	const odd = `{"nul":"a\u0000b","half":"\ud83d","low":"\ude00","pair":"\ud83d\ude00","slash":"\\u0000"}`
	began := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	j := &query.Journal{
		Run: &run.Run{
			TenantID: tenantID, ID: runID, AgentID: "agt_a", Status: run.Completed, CreatedAt: began,
			ConversationID: "cnv_\x00", Input: &run.Input{Type: "text", Text: "a\x00b" + strings.Repeat("<", 70_000)},
		},
		Traceparent: "00-4bf92f3577b34da6a3ce929d0e0e4736-1111111111111111-01",
	}
	head := event.Head{TenantID: tenantID, AgentID: "agt_a", RunID: runID, Traceparent: j.Traceparent}
	for i, d := range [events]event.Draft{
		{Type: event.RunCreated, Payload: json.RawMessage(`{}`)},
		{Type: event.ToolCallRequested, Payload: json.RawMessage(`{"tool_call_id":"c","tool_id":"tool.echo","input":` + odd + `}`)},
		{Type: event.ToolCallCompleted, Payload: json.RawMessage(`{"tool_call_id":"c","status":"ok","output":` + odd + `}`)},
		{Type: event.RunCompleted, Payload: json.RawMessage(`{"status":"completed"}`)},
	} {
		d.ID = fmt.Sprintf("evt_%d", i)
		j.Events = append(j.Events, event.AppendEnvelope(nil, &head, &d, uint64(i+1), began))
	}
	return j, nil
}

// Run runs the suite.
func Run(t *testing.T, s Sink) {
	poisoned := []string{Poisoned, Poisoned, Poisoned, Poisoned, Poisoned, Poisoned}
	for name, prefixes := range map[string][]string{
		"any text arrives":              {"run", "run", "run"},
		"a deleted run is skipped":      {"run", "run_gone", "run"},
		"a refused run blocks no other": {Poisoned, "run", "run", Poisoned, "run_gone", "run"},
		"nor do many in a row":          append(poisoned, "run"),
	} {
		t.Run(name, func(t *testing.T) { s.drain(t, entries(prefixes...)) })
	}
	t.Run("a repetition is harmless", func(t *testing.T) {
		all := entries("run", "run")
		s.drain(t, all)
		s.drain(t, all)
	})
	t.Run("an outage drops nothing", func(t *testing.T) {
		all := entries("run", "run", "run", "run", "run", "run")
		s.Fail(t, true)
		for range 3 {
			if done, refused, err := s.Receiver.Deliver(t.Context(), all); done != 0 || refused != 0 || err == nil {
				t.Errorf("during an outage: %d done, %d refused, error %v", done, refused, err)
			}
		}
		s.Fail(t, false)
		s.drain(t, all)
	})
	t.Run("a canceled delivery drops nothing", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if done, _, err := s.Receiver.Deliver(ctx, entries("run")); done != 0 || err == nil {
			t.Errorf("%d done, error %v", done, err)
		}
	})
}

// entries returns an entry for each prefix of a run's id.
func entries(prefixes ...string) (all []feed.Entry) {
	for _, prefix := range prefixes {
		all = append(all, feed.Entry{TenantID: "tnt_a", RunID: prefix + "_" + rand.Text(), Sequence: events})
	}
	return all
}

// drain delivers entries as the feed does, and checks that exactly the good runs have arrived.
func (s Sink) drain(t *testing.T, all []feed.Entry) {
	t.Helper()
	dropped := 0
	for left := all; len(left) > 0; {
		done, refused, err := s.Receiver.Deliver(t.Context(), left)
		if done == 0 || refused > done {
			t.Fatalf("with %d entries left: %d done, %d refused, error %v", len(left), done, refused, err)
		}
		left, dropped = left[done:], dropped+refused
	}
	bad := 0
	for _, e := range all {
		good := !strings.HasPrefix(e.RunID, Poisoned) && !strings.HasPrefix(e.RunID, "run_gone")
		if !good {
			bad++
		}
		if has := s.Has(t, e.RunID); has != good {
			t.Errorf("the server has %s: %v, want %v", e.RunID, has, good)
		}
	}
	if dropped != bad {
		t.Errorf("%d entries count as refused, want %d", dropped, bad)
	}
}
