package run_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/tenancy"
)

// An executor can't keep the store's writer busy with short events that repeat the placeholder of a long
// value, although such events are stored as they were received.
func TestIngest_RepeatedPlaceholders(t *testing.T) {
	target := globex
	target.Redact = new(policy.Default().ID)
	target.RestoreValues = true
	w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) {
		o.Placer = forwarding{target}
		o.Rulesets = policy.New(policy.Options{})
	})

	node := w.mustOpen(t, stackID, 1)
	waitFor(t, func() bool { return node.ID() != "" })

	secret := "-----BEGIN PRIVATE KEY-----\n" + strings.Repeat("MIIE", 800) + "\n-----END PRIVATE KEY-----"
	if _, _, _, err := w.runs.Create(t.Context(), actor(tenantID), "agt_only_there", text(secret), meta); err != nil {
		t.Fatal(err)
	}

	l := mustNext(t, node.Relays())
	if err := w.runs.Offer(t.Context(), l, 0, "", id.New(id.Event)); err != nil {
		t.Fatal(err)
	}

	f := mustForward(t, w.runs, l)
	sent, err := f.Outbound()
	if err != nil {
		t.Fatal(err)
	}

	drafts := []event.Draft{draft(event.RunStarted, `{"status":"running","stack_id":"stk_g1","attempt":1}`)}
	answer := `{"model_ref":"m","operation":"chat","status":"ok","usage":{},"latency_ms":1,"policy_outcome":null,"route":null,` +
		`"output":{"message":{"content":"` + strings.Repeat(sent.Input.Text, 2500) + `"}}}`
	for range 6 {
		drafts = append(drafts, draft(event.ModelCompleted, answer))
	}

	var pushed []outbound.Pushed
	for _, raw := range relayed(f, f.Last, drafts...) {
		pushed = append(pushed, outbound.Pushed{RunID: f.RunID, Raw: raw})
	}

	for len(pushed) > 0 {
		verdicts, _, err := w.ingest.Do(t.Context(), w.store, "", pushed)
		if err != nil {
			t.Fatal(err)
		}

		accepted := len(slices.DeleteFunc(slices.Clone(verdicts), func(v outbound.Verdict) bool { return v.Reason != "" }))
		if accepted < 1 || accepted > 3 {
			t.Fatalf("got the verdicts %v, want 1 to 3 events accepted by one command", verdicts)
		}
		pushed = pushed[accepted:]
	}

	if got, want := mustForward(t, w.runs, l).Last, f.Last+uint64(len(drafts)); got != want {
		t.Errorf("the journal ends at %d, want %d", got, want)
	}
}
