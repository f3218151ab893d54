package run_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/run/wiring"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// own is this cluster as a target after others.
var own = run.Target{Local: true, Organization: "acme"}

// mustFallback creates a run that goes to globex or else stays here, and returns it with the lease of its relay.
func mustFallback(t *testing.T, s *services, node *queue.Sessions, agentID string) (*run.Run, run.Lease) {
	t.Helper()
	waitFor(t, func() bool { return node.ID() != "" })
	made, _, _, err := s.Create(t.Context(), actor(tenantID), agentID, text("hi"), meta)
	if err != nil {
		t.Fatal(err)
	}
	return made, mustNext(t, node.Relays())
}

// TestForward_Home checks that a run that definitely nobody else has, and whose next target is this cluster, is executed here
// like any other, with its agent's defaults. It used to wait for the other target until its deadline.
//
// Requirements: P4, P5.
func TestForward_Home(t *testing.T) {
	for name, leave := range map[string]func(s *services, l run.Lease) error{
		"the other refuses": func(s *services, l run.Lease) error {
			if err := s.Offer(t.Context(), l, 0, "", id.New(id.Event)); err != nil {
				return err
			}
			return s.Withdraw(t.Context(), l, 1, run.Refusal{Organization: "globex", Code: fault.Unavailable})
		},
		"the other is away": func(s *services, l run.Lease) error { return s.Offer(t.Context(), l, 1, "", id.New(id.Event)) },
	} {
		t.Run(name, func(t *testing.T) {
			one := int64(1)
			w := mustWorld(t, tenancy.Quotas{Runs: tenancy.RunQuotas{MaxConcurrentRuns: &one}}, func(o *wiring.Options) { o.Placer = forwarding{globex, own} })
			defaults := json.RawMessage(`{"max_steps":3,"timeout_ms":90000}`)
			if _, _, _, err := w.catalog.PutAgent(t.Context(), actor(tenantID), agent.Agent{ID: agentID, RunDefaults: defaults}); err != nil {
				t.Fatal(err)
			}
			s, node := w.runs, w.mustOpen(t, stackID, 1)
			made, relay := mustFallback(t, s, node, agentID)
			if err := leave(s, relay); err != nil {
				t.Fatal(err)
			}
			if _, err := s.LoadForward(t.Context(), relay); !refusedAs(err, "fenced") {
				t.Errorf("its relay goes on: %v", err)
			}
			l := mustNext(t, node.Leases())
			work, err := s.Load(t.Context(), l)
			if err != nil || l.Relay || l.RunID != made.ID {
				t.Fatalf("leased as %+v: %v", l, err)
			}
			got := w.get(t.Context(), t, made.ID)
			if got.Options.MaxSteps != 3 || got.Deadline.Sub(got.CreatedAt) != 90*time.Second || !work.Deadline.Equal(got.Deadline) || work.Request.Options.MaxSteps != 3 {
				t.Errorf("it has not its agent's defaults: %+v until %v", got.Options, got.Deadline)
			}
			if p := got.Placement; p.Organization != "acme" || p.StackID != stackID || p.Phase != "" {
				t.Errorf("it's shown at %+v", p)
			}
			last := uint64(len(work.Journal))
			end := []event.Draft{draft(event.RunStarted, `{}`), draft(event.RunCompleted, `{"output":{"type":"text","text":"done"}}`)}
			if _, err := s.Append(t.Context(), service.Append{Lease: l, After: last, Events: end}); err != nil {
				t.Fatal(err)
			}
			if got = w.get(t.Context(), t, made.ID); got.Status != run.Completed || got.Output.Text != "done" {
				t.Errorf("it ended as %+v", got)
			}
			err = w.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
				if n, err := quota.RunSlots(r, tenantID); err != nil || n != 0 {
					t.Errorf("%d slots are taken, %v", n, err)
				}
				return queue.EachSession(r, func(x *queue.Session) bool {
					if x.Leased+x.Relays != 0 {
						t.Errorf("leases are left: %+v", x)
					}
					return true
				})
			})
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestForward_HomeRefuses checks that a run that can't be executed here after all goes on to the next target, and ends if there
// is none.
func TestForward_HomeRefuses(t *testing.T) {
	w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) { o.Placer = forwarding{globex, own} })
	s, node := w.runs, w.mustOpen(t, stackID, 1)
	made, l := mustFallback(t, s, node, "agt_gone")
	if err := s.Offer(t.Context(), l, 1, "", id.New(id.Event)); err != nil {
		t.Fatal(err)
	}
	f := mustForward(t, s, l)
	if f.Phase != run.Held || f.Next != 0 || !f.Refusals[1].Permanent || f.Refusals[1].Code != fault.NotFound {
		t.Fatalf("there is no such agent here, and it's %+v", f)
	}
	if err := s.Offer(t.Context(), l, 0, "", id.New(id.Event)); err != nil {
		t.Fatal(err)
	}
	if err := s.Withdraw(t.Context(), l, 1, run.Refusal{Organization: "globex", Code: fault.Forbidden, Permanent: true}); err != nil {
		t.Fatal(err)
	}
	if got := w.get(t.Context(), t, made.ID); got.Status != run.Failed || got.Error.Code != string(fault.Forbidden) {
		t.Errorf("it is %s, %+v", got.Status, got.Error)
	}
}

// asked is a Placer that keeps what other organisations have to support.
type asked struct {
	forwarding
	features *[]string
}

func (p asked) Place(ctx context.Context, in run.Placing, fresh bool) (*run.Placed, error) {
	*p.features = in.Features
	return p.forwarding.Place(ctx, in, fresh)
}

// A run whose answer has to fit a schema is given only to organisations that check it. A dry run says the same.
func TestService_Create_outputSchemaAbroad(t *testing.T) {
	var features []string
	w := mustWorld(t, tenancy.Quotas{}, func(o *wiring.Options) { o.Placer = asked{forwarding{globex}, &features} })
	for schema, want := range map[string]string{`{"type":"object"}`: "output_schema", `null`: ""} {
		req := text("hello")
		req.OutputSchema = json.RawMessage(schema)
		if _, _, _, err := w.runs.Create(t.Context(), actor(tenantID), agentID, req, meta); err != nil || strings.Join(features, " ") != want {
			t.Errorf("%s: a create needs %v: %v", schema, features, err)
		}
		features = nil
		if _, err := w.runs.DryRun(t.Context(), actor(tenantID), agentID, req); err != nil || strings.Join(features, " ") != want {
			t.Errorf("%s: a dry run needs %v: %v", schema, features, err)
		}
	}
}
