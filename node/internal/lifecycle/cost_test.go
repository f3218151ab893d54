//go:build simulation

package lifecycle_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

const (
	// costTolerance is the factor by which a run's cost may exceed that of Preview 6.
	costTolerance = 1.05
	// measuredRuns is the number of runs over which a cost is averaged.
	measuredRuns = 20
	// runPeriod is the virtual time for each run. It is long enough for the run's receipt.
	runPeriod = 10 * time.Second
)

// periodicCommands are the kinds of commands that nodes send with or without runs.
var periodicCommands = []string{"session.renew", "tenancy.sweep", "run.overrun", "audit.refused"}

// storeCost is what a store has been asked to do.
type storeCost struct {
	commands, keys int
	byKind         map[string]int // the commands
	decodings      int64          // of records, in all organisations together
}

// TestCost bounds the store commands and the written keys of a three-step run, by what Preview 6
// needed. The benchmark is too noisy to show that a change has added one of them. Each run is alone,
// so the figures include work that concurrent runs share, such as the page of their receipts.
func TestCost(t *testing.T) {
	avoidRaceDetectorCrash(t)
	local, forwarded := measureRuns(t)

	for _, c := range []struct {
		name           string
		got            storeCost
		commands, keys float64 // of one run at Preview 6
	}{
		{"a local run", local[0], 6, 46},
		{"a forwarded run at its origin", forwarded[0], 10, 54},
		{"a forwarded run at its executor", forwarded[1], 10, 79.7},
	} {
		commands := float64(c.got.commands) / measuredRuns
		keys := float64(c.got.keys) / measuredRuns
		t.Logf("%s: %.2f commands, %.2f keys", c.name, commands, keys)

		if most := costTolerance * c.commands; commands < 1 || commands > most {
			t.Errorf("%s: got %.2f commands, want 1 to %.2f; %d runs sent %v", c.name, commands, most, measuredRuns, c.got.byKind)
		}
		if most := costTolerance * c.keys; keys < 1 || keys > most {
			t.Errorf("%s: got %.2f written keys, want 1 to %.2f", c.name, keys, most)
		}
	}
}

// TestCost_DefaultRoute bounds the commits and the decoded records of a run that is bought with the defaults of
// "offers use". The bounds on commits are exact. Those on decodings are 5 % higher than the counts, because
// records with random ids may evict each other from the cache.
func TestCost_DefaultRoute(t *testing.T) {
	avoidRaceDetectorCrash(t)
	equip := newStep(func(w *world) { w.addTool("tool.echo", nil) }, "give the agents a tool")
	w := newWorld(&plan{regions: []string{"us", "us"}, nodes: 1, setup: []step{equip}})

	synctest.Test(t, func(t *testing.T) {
		w.t = t
		defer w.close()
		w.start()
		w.buyWithDefaults()

		for _, c := range []struct {
			name, program string
			// The most for one run: commands at the buyer and at the seller, and decodings at both.
			buyer, seller, decodings float64
		}{
			{"quick steps", "/wait 10ms\n/call tool.echo {}\n/wait 10ms\n/say Write to jane.doe@example.com.", 7, 10, 78},
			{"slow steps", slowSteps + " Write to jane.doe@example.com.", 10, 10, 83},
		} {
			costs := w.costOfRuns(agentOf(1), c.program)
			for i, most := range []float64{c.buyer, c.seller} {
				if got := float64(costs[i].commands) / measuredRuns; got < 1 || got > most {
					t.Errorf("%s at %s: got %.2f commands, want 1 to %.2f; %d runs sent %v",
						c.name, w.orgs[i].name, got, most, measuredRuns, costs[i].byKind)
				}
			}
			if got := float64(costs[0].decodings) / measuredRuns; got < 1 || got > c.decodings {
				t.Errorf("%s: got %.2f decodings, want 1 to %.2f", c.name, got, c.decodings)
			}
		}
	})
}

// buyWithDefaults lets the first organisation buy the agent of the second.
func (w *world) buyWithDefaults() {
	buyer, seller := w.orgs[0], w.orgs[1]
	invitation, err := seller.operator.InvitePeer(w.ctx(), peeringOf(seller.index), time.Hour)
	w.must(err)
	_, err = buyer.operator.AcceptPeer(w.ctx(), invitation.Token, "")
	w.must(err)
	<-time.After(peersLearn)

	_, err = seller.operator.AddOffer(w.ctx(), client.NewOffer{
		TenantID: busyTenantID, AgentID: agentOf(1), Organization: buyer.name, PartnerTenantID: busyTenantID,
		Terms: &client.Terms{PerRunUSD: 0.02},
	})
	w.must(err)
	w.must(buyer.admin.DeleteAgent(w.ctx(), agentOf(1)))
	_, err = buyer.admin.UseOffer(w.ctx(), seller.name, agentOf(1), client.OfferUse{})
	w.must(err)
	<-time.After(peersLearn)
}

// measureRuns returns the cost of local and of forwarded runs in each of two organisations.
func measureRuns(t *testing.T) (local, forwarded []storeCost) {
	grant := &client.Grant{
		TenantID: busyTenantID, LocalTenantID: busyTenantID, Agents: []string{"*"}, Journal: "full",
		Scopes: []string{"runs:create", "runs:read", "agents:read", "tools:invoke", "models:invoke"},
	}
	equip := newStep(func(w *world) { w.addTool("tool.echo", nil) }, "give the agents a tool")
	pair := newStep(func(w *world) { w.pair([]*client.Grant{nil, grant}, 0) }, "pair the organisations")
	w := newWorld(&plan{regions: []string{"us", "us"}, nodes: 1, setup: []step{equip, pair}})

	// No invariant is checked, because some of them create runs of their own.
	synctest.Test(t, func(t *testing.T) {
		w.t = t
		defer w.close()
		w.start()
		<-time.After(peersLearn)

		local = w.costOfRuns(agentOf(0), slowSteps)
		forwarded = w.costOfRuns(agentOf(1), slowSteps)
	})
	return local, forwarded
}

// costOfRuns returns what measuredRuns runs of an agent cost each organisation.
func (w *world) costOfRuns(agentID, program string) []storeCost {
	w.completeRun(agentID, program) // the first run also creates records that later ones share
	for _, o := range w.orgs {
		o.store.meter.take()
	}

	decodedBefore := jsonkv.Decodings()
	for range measuredRuns {
		w.completeRun(agentID, program)
	}
	decodings := jsonkv.Decodings() - decodedBefore

	var costs []storeCost
	for _, o := range w.orgs {
		cost := o.store.meter.take()
		cost.decodings = decodings
		costs = append(costs, cost)
	}
	return costs
}

// slowSteps lets an agent call a model, a tool and the model again. The model takes its time, so that the
// events of different steps aren't stored together.
const slowSteps = "/wait 1s\n/call tool.echo {}\n/wait 1s\n/say done"

func (w *world) completeRun(agentID, program string) {
	origin := w.orgs[0].admin
	created, err := origin.CreateRun(w.ctx(), agentID, client.RunCreate{Input: client.Text{Type: "text", Text: program}})
	w.must(err)

	<-time.After(runPeriod)
	ended, err := origin.GetRun(w.ctx(), created.ID)
	w.must(err)
	if ended.Status != "completed" {
		w.t.Fatalf("a run of %s: got the status %s, want completed", agentID, ended.Status)
	}
}

// costMeter counts the commands of a store and the keys that they write, without periodicCommands.
type costMeter struct {
	mu      sync.Mutex // held during a command, so that its keys aren't mixed up with another's
	cost    storeCost
	written atomic.Int64 // by the current command; a test's own edits of the store don't hold mu
}

// do runs a command on the store that the meter watches.
func (m *costMeter) do(ctx context.Context, store storage.Store, cmd storage.Command) (any, uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.written.Store(0)
	result, index, err := store.Do(ctx, cmd)

	if !slices.Contains(periodicCommands, cmd.Kind) {
		m.cost.commands++
		m.cost.keys += int(m.written.Load())
		put(&m.cost.byKind, cmd.Kind, m.cost.byKind[cmd.Kind]+1)
	}
	return result, index, err
}

// take returns the cost since its last call.
func (m *costMeter) take() storeCost {
	m.mu.Lock()
	defer m.mu.Unlock()

	cost := m.cost
	m.cost = storeCost{}
	return cost
}

// Applied implements storage.Watcher. The store calls it within the command.
func (m *costMeter) Applied(_ uint64, changes []storage.Change) { m.written.Store(int64(len(changes))) }

// Jumped implements storage.Watcher.
func (*costMeter) Jumped(uint64) {}
