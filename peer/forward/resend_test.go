package forward_test

import (
	"bytes"
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/storage"
)

// earlierWire sends the first forward with another text, as a release with other detectors would, and
// never returns its answer.
type earlierWire struct {
	forward.Wire
	text      string
	delivered atomic.Bool
}

func (w *earlierWire) Do(ctx context.Context, c forward.Call) (*http.Response, error) {
	before, rest, found := strings.Cut(string(c.Body), "BEGIN ")
	if !found || w.delivered.Load() {
		return w.Wire.Do(ctx, c)
	}

	_, after, _ := strings.Cut(rest, " END")
	c.Body = []byte(before + "BEGIN " + w.text + " END" + after)
	if response, err := w.Wire.Do(ctx, c); err == nil {
		_ = response.Body.Close()
	}

	w.delivered.Store(true)
	<-ctx.Done()
	return nil, errLost
}

// A member that takes over a delivered run follows it, although it redacts the input differently.
func TestRelay_ResendsOtherBytes(t *testing.T) {
	const input = "ann@globex.com, Phone: 612 34 56 78"

	for name, c := range map[string]struct {
		sent                    string
		inputUnknown, recovered bool
	}{
		"the same bytes":               {"[REDACTED:email], Phone: [REDACTED:phone]", false, true},
		"nothing was found":            {input, true, true},
		"one type was missed":          {"[REDACTED:email], Phone: 612 34 56 78", true, true},
		"a part of a value was missed": {"[REDACTED:email], Phone: 612 [REDACTED:phone]", true, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := sellingPair(t, toGlobex{redact: new(policy.Default().ID), marks: true})
				earlier := &earlierWire{Wire: p.wire, text: c.sent}
				p.network = earlier
				p.execute(t, (*worker).finish)
				stop := p.node(t, "stk_acme_1")

				request := run.Request{Input: run.Input{Type: "text", Text: "BEGIN " + input + " END"}}
				r, _, _, err := p.acme.runs.Service.Create(t.Context(), actor(), agentID, request, run.Meta{Traceparent: traceparent})
				if err != nil {
					t.Fatal(err)
				}

				until(t, earlier.delivered.Load)
				stop()
				p.node(t, "stk_acme_2")
				if got := p.ended(t, r.ID); got.Status != run.Completed {
					t.Fatalf("got a run that is %s with %+v, want completed", got.Status, got.Error)
				}

				ours, theirs := p.acme.facts(t), p.globex.facts(t)
				if ours.InputUnknown != c.inputUnknown {
					t.Errorf("got InputUnknown %t, want %t", ours.InputUnknown, c.inputUnknown)
				}

				inputAt := func(at *cell, side run.Side) []byte {
					return view(t, at, func(s storage.Reader) (*facts.Content, error) {
						return facts.ReadContent(s, tenantID, r.ID, side, theirs.InputSHA256)
					}).Input
				}
				var want []byte
				if c.recovered {
					want = inputAt(p.globex, run.AsExecutor)
				}
				if got := inputAt(p.acme, run.AsOrigin); !bytes.Equal(got, want) {
					t.Errorf("got the input %q, want %q", got, want)
				}
			})
		})
	}
}

// A peer that answers a resend with a conflict doesn't thereby get to choose the input's hash.
func TestRelay_ConflictKeepsDigest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := sellingPair(t, toGlobex{redact: new(policy.Default().ID)})
		var lost atomic.Bool
		p.wire.after = func(forward.Call) error {
			if lost.CompareAndSwap(false, true) {
				return errLost
			}
			return nil
		}
		p.wire.instead = func(c forward.Call) *http.Response {
			if lost.Load() && strings.HasSuffix(c.Path, ":forward") {
				return answer(nil, fault.New(fault.Conflict, "A different run with this id already exists."))
			}
			return nil
		}

		p.execute(t, (*worker).finish)
		p.node(t, "stk_acme_1")
		p.ended(t, p.create(t, "").ID)
		if ours, theirs := p.acme.facts(t), p.globex.facts(t); ours.InputUnknown || ours.InputSHA256 != theirs.InputSHA256 {
			t.Errorf("got %+v, want the known hash %s", ours, theirs.InputSHA256)
		}
	})
}
