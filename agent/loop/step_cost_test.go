package loop_test

import (
	"bytes"
	"encoding/json"
	"io"
	"runtime"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/tests/form"
)

// A late step allocates hardly more than an early one. Every long text has something to redact and to
// escape, so scanning or encoding any of them again would allocate its size.
func TestRuntime_stepCost(t *testing.T) {
	form.RequireReliablePools(t)

	type variant struct {
		name    string
		kind    backendKind
		rules   policy.Ruleset
		context int64
	}
	first := backendKinds()[0]
	variants := []variant{
		{"reversible rules", first, policy.Reversible(), 0},
		{"shortened history", first, policy.Default(), 20_000},
	}
	for _, kind := range backendKinds() {
		variants = append(variants, variant{kind.name, kind, policy.Default(), 0})
	}
	for _, v := range variants {
		t.Run(v.name, func(t *testing.T) {
			// Short steps are compared before and after a long one.
			const turns, long, longBytes = 12, 6, 100 << 10
			s := &script{turns: turns, wire: io.Discard, rules: compile(t, v.rules)}
			var allocated []int64 // by the step of each turn; the first is the setup
			var total uint64
			g := &watchedGateway{script: s, before: func(model.Caller, *model.ChatRequest) {
				var stats runtime.MemStats
				runtime.ReadMemStats(&stats)
				allocated, total = append(allocated, int64(stats.TotalAlloc-total)), stats.TotalAlloc
				if s.textBytes = 0; s.turn == long {
					s.textBytes = longBytes
				}
			}}
			g.Gateway = modeltest.MustGateway(t, model.Options{
				Providers: []model.Provider{newScriptedBackend(t, v.kind, s, v.context)}, Policy: s.policy(),
			})
			g.play(t)
			// The minimum leaves out steps in which a list or a pool had to grow.
			early, late := slices.Min(allocated[2:long]), slices.Min(allocated[long+2:])
			if late-early >= longBytes {
				t.Errorf("a step allocates %d bytes early and %d late: %v", early, late, allocated)
			}
		})
	}
}

// The memo never changes what a backend gets, or a call's result: not when the ruleset changes, when
// another backend takes over, or when the history is shortened.
func TestRuntime_memoChangesNothing(t *testing.T) {
	custom := policy.Ruleset{ID: "custom", Custom: []policy.Expression{{Name: "word", Pattern: `Order`}}}
	reporting := policy.Ruleset{ID: "reporting", Redact: policy.Types(), ReportOnly: true}
	var rulesets []*policy.Rules
	for _, set := range []policy.Ruleset{custom, policy.Reversible(), reporting, policy.Default()} {
		rulesets = append(rulesets, compile(t, set))
	}
	type observed struct {
		Wire    string
		Message model.Message
		Outcome model.PolicyOutcome
		Usage   model.Usage
		Cut     model.Cut
	}
	kinds := backendKinds()
	for i, kind := range kinds {
		t.Run(kind.name, func(t *testing.T) {
			s := &script{turns: 8, textBytes: 600, rules: rulesets[0]}
			g := &watchedGateway{script: s}
			g.Gateway = modeltest.MustGateway(t, model.Options{
				Providers: []model.Provider{
					newScriptedBackend(t, kind, s, 3600), newScriptedBackend(t, kinds[(i+5)%len(kinds)], s, 0),
				},
				Policy: s.policy(), Routes: route.New(route.Options{Threshold: 1000}),
			})
			observe := func(caller model.Caller, req model.ChatRequest) observed {
				var wire bytes.Buffer
				s.wire = &wire
				defer func() { s.wire = io.Discard }()
				r, err := g.Chat(t.Context(), caller, &req, nil)
				if err != nil {
					t.Errorf("turn %d: %v", s.turn, err)
					return observed{}
				}
				return observed{wire.String(), r.Message, r.PolicyOutcome, r.Usage, r.Cut}
			}
			shortened := false
			g.before = func(caller model.Caller, req *model.ChatRequest) {
				if s.rules, s.down = rulesets[(s.turn-1)/2], ""; s.turn%4 == 2 {
					s.down = kind.name
				}
				plain := *req
				plain.Memo = nil
				got, want := observe(caller, *req), observe(caller, plain)
				if diff := cmp.Diff(want, got); diff != "" || req.Memo == nil || s.down == "" && !json.Valid([]byte(got.Wire)) {
					t.Errorf("turn %d, without and with the memo %p:\n%s", s.turn, req.Memo, diff)
				}
				shortened = shortened || got.Cut.Results > 0
			}
			if g.play(t); !shortened {
				t.Error("the history was never shortened")
			}
		})
	}
}
