//go:build simulation

package lifecycle_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/id"
)

// trailOf returns a run's audit records as "ACTION ORGANISATION", with "unsent" where a record says so.
func (m *routingMarket) trailOf(p *party, runID string) (trail []string, records []client.AuditRecord) {
	for r, err := range p.Audit(client.AuditFilter{Action: "run."}).All(m.w.ctx()) {
		m.w.must(err)
		if r.Resource != "run/"+runID {
			continue
		}

		line := strings.TrimSpace(r.Action + " " + r.Organization())
		if r.Details["sent"] == false {
			line += " unsent"
		}
		trail = append(trail, line)
		records = append(records, r)
	}
	return trail, records
}

// passedBy returns the targets that a run has passed over as "ORGANISATION CODE", with "sent" where that applies.
func passedBy(r *client.Run) (list []string) {
	for _, target := range r.Placement.Passed() {
		line := target.Organization + " " + target.Code
		if target.Sent {
			line += " sent"
		}
		list = append(list, line)
	}
	return list
}

func wantList(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func (m *routingMarket) addLocalFallback() {
	m.define(m.buyer)
	m.edit(func(r *client.Route) {
		r.Targets = []client.RouteTarget{r.Targets[0], {Local: true, Weight: new(0)}}
	})
}

// The audit log and the run say where a run went, and why it left its first target.
//
// Requirements: T5.
func TestTrail(t *testing.T) {
	raisePrice := func(m *routingMarket) { m.offer(m.parties["globex"], m.buyer, 0.03) }
	disconnect := func(m *routingMarket) {
		m.parties["globex"].org.uplink.Load().cut()
		<-time.After(time.Millisecond)
	}
	noticed := func(change func(*routingMarket)) func(*routingMarket) {
		return func(m *routingMarket) {
			change(m)
			<-time.After(2 * time.Minute)
		}
	}

	for _, c := range []struct {
		name          string
		local         bool // the fallback is the buyer's own cluster
		change        func(*routingMarket)
		class         string
		executor      string
		trail, passed []string
		says          string
	}{
		{name: "the first target", change: func(*routingMarket) {}, executor: "globex", trail: []string{"run.create globex"}},
		{
			name: "a price rise", change: raisePrice, executor: "initech",
			trail:  []string{"run.create globex", "run.withdraw globex", "run.forward initech", "run.accept initech"},
			passed: []string{"globex price_changed sent"}, says: "$0.03",
		},
		{
			name: "a known price rise", change: noticed(raisePrice), executor: "initech",
			trail: []string{"run.create initech"}, passed: []string{"globex price_changed"}, says: "$0.03",
		},
		{
			name: "an outage", change: disconnect, executor: "initech",
			trail:  []string{"run.create globex", "run.withdraw globex unsent", "run.forward initech", "run.accept initech"},
			passed: []string{"globex unreachable"}, says: "reached",
		},
		{
			name: "a known outage", change: noticed(disconnect), executor: "initech",
			trail: []string{"run.create initech"}, passed: []string{"globex unreachable"},
		},
		{
			name: "a class above the limit", local: true, change: func(*routingMarket) {}, class: "confidential", executor: "acme",
			trail: []string{"run.create"}, passed: []string{"globex data_class"}, says: "at most internal",
		},
		{
			name: "a price rise, and a local fallback", local: true, change: raisePrice, executor: "acme",
			trail:  []string{"run.create globex", "run.withdraw globex", "run.return"},
			passed: []string{"globex price_changed sent"}, says: "$0.03",
		},
		{
			name: "an outage, and a local fallback", local: true, change: disconnect, executor: "acme",
			trail:  []string{"run.create globex", "run.withdraw globex unsent", "run.return"},
			passed: []string{"globex unreachable"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			var toFallback bytes.Buffer
			tap := func(to *org, body []byte) {
				if to.name == "initech" {
					toFallback.Write(body)
				}
			}

			inRoutingMarket(t, plan{onForward: tap}, func(m *routingMarket) {
				t := m.w.t
				_, initech := m.trade(nil, 1, 0)
				if c.local {
					m.addLocalFallback()
				}
				c.change(m)

				create := order("hello")
				create.PolicyContext = &client.PolicyContext{DataClassification: c.class}
				r, _ := m.result(m.buyer, m.create(m.buyer, create))
				if r.Status != "completed" || r.Placement.Organization != c.executor || r.Placement.RouteID != m.routeID {
					t.Fatalf("got %s, want that %s completes it by %s", toJSON(r), c.executor, m.routeID)
				}

				trail, _ := m.trailOf(m.buyer, r.ID)
				wantList(t, "the audit log", trail, c.trail...)
				wantList(t, "passed over", passedBy(r), c.passed...)
				if got := fmt.Sprint(r.Placement.Passed()); !strings.Contains(got, c.says) {
					t.Errorf("got the reason %q, want one with %q", got, c.says)
				}

				if c.executor == "initech" {
					var export bytes.Buffer
					m.w.must(initech.org.operator.ExportTenant(m.w.ctx(), initech.tenantID, &export))
					known := toFallback.String() + string(unzipped(m.w, export.Bytes()))
					if !strings.Contains(toFallback.String(), "hello") || strings.Contains(known, "globex") {
						t.Errorf("the fallback has got %s, want the input and nothing about globex", known)
					}
				}
			})
		})
	}
}

// The records of an offer say which data has left: its class, its files, its ruleset and the run that called it.
// A child has the same records as any other run. That of a bought tool goes only to the tool's seller.
//
// Requirements: T5.
func TestTrail_ToolsAndFiles(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		t := m.w.t
		globex, _ := m.trade(nil, 1, 0)

		_, err := m.buyer.UseOffer(m.w.ctx(), "globex", routedAgentID, client.OfferUse{Also: true, AsTool: "tool.bought"})
		m.w.must(err)
		_, err = m.buyer.PutTool(m.w.ctx(), "tool.routed", client.Tool{Kind: "agent", Config: []byte(`{"agent_id":"agt_routed"}`)})
		m.w.must(err)
		_, err = m.buyer.PutAgent(m.w.ctx(), "agt_caller", client.Agent{ModelRef: "builtin/echo-1", ToolIDs: []string{"tool.bought", "tool.routed"}})
		m.w.must(err)
		file, err := m.buyer.CreateFile(m.w.ctx(), "notes.txt", []byte("Two lamps."))
		m.w.must(err)

		m.offer(globex, m.buyer, 0.03)
		calls := order(`/call tool.bought {"text":"hello"}` + "\n" + `/and tool.routed {"text":"hello"}`)
		calls.Options.MaxParallelCalls = 2
		parent, err := m.buyer.CreateRun(m.w.ctx(), "agt_caller", calls)
		m.w.must(err)

		create := order("")
		create.PolicyContext = &client.PolicyContext{DataClassification: "internal"}
		create.Input = client.Text{Type: "messages", Messages: []client.InputMessage{{
			Role: "user", Content: []client.InputPart{{Type: "file", FileID: file.ID}, {Type: "text", Text: "hello"}},
		}}}
		withFile := m.create(m.buyer, create)

		m.result(m.buyer, withFile)
		parent, _ = m.result(m.buyer, parent.ID)
		if len(parent.Children) != 2 {
			t.Fatalf("got %s, want two children", toJSON(parent))
		}

		offers := func(runIDs ...string) (summaries []string) {
			for _, runID := range runIDs {
				_, records := m.trailOf(m.buyer, runID)
				for _, r := range records {
					if r.Action == "run.create" || r.Action == "run.forward" {
						summaries = append(summaries, r.Summary())
					}
				}
			}
			slices.Sort(summaries)
			return summaries
		}

		const toGlobex, toInitech = "offered to globex: agt_routed, ", "offered to initech: agt_routed, "
		route := "ruleset pol_default, route " + m.routeID

		data := "class internal, " + route + ", file " + file.ID
		wantList(t, "the run with a file", offers(withFile), toGlobex+data, toInitech+data)

		data = route + ", called by " + parent.ID
		wantList(t, "the children", offers(parent.Children[0].ID, parent.Children[1].ID), toGlobex+data, toGlobex+data, toInitech+data)
	})
}

// A replacement keeps the targets that the run before it has left, and the log says what became of both runs.
//
// Requirements: T5.
func TestTrail_Replacement(t *testing.T) {
	for code, breakSeller := range map[string]func(*party){
		"failed": func(p *party) { p.model.set(noCredit) },
		"lost": func(p *party) {
			p.model.set(hangs)
			time.AfterFunc(time.Second, p.org.uplink.Load().cut)
		},
	} {
		t.Run(code, func(t *testing.T) {
			inRoutingMarket(t, plan{}, func(m *routingMarket) {
				t := m.w.t
				globex, _ := m.trade(replaceAll, 1, 0)
				breakSeller(globex)

				first, last := m.result(m.buyer, m.create(m.buyer, order("hello")))
				wantList(t, "passed over", passedBy(last), "globex "+code+" sent")

				trail, _ := m.trailOf(m.buyer, first.ID)
				lacksLoss := code == "lost" && !slices.Contains(trail, "run.abandon globex")
				if lacksLoss || !slices.Contains(trail, "run.replace globex") {
					t.Errorf("got the records %q, want those of a replaced run", trail)
				}
				trail, _ = m.trailOf(m.buyer, last.ID)
				wantList(t, "the replacement's records", trail, "run.create initech")
			})
		})
	}
}

func replaceAll(r *client.Route) {
	r.OnFailure = "replace"
	r.OnLost = "replace"
	r.LostAfterMS = 2000
}

// The log doesn't claim that a run was sent which has never left, and it has the refusals of policy and budgets.
//
// Requirements: T5.
func TestTrail_Refusals(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		t := m.w.t
		m.trade(nil, 1, 0)

		_, err := m.buyer.PutRuleset(m.w.ctx(), "pol_strict", client.Ruleset{Deny: []client.Expression{{Name: "plans", Pattern: "merger"}}})
		m.w.must(err)
		_, err = m.buyer.org.operator.UpdateTenant(m.w.ctx(), routedTenantID, client.TenantUpdate{DefaultPolicyID: client.Some("pol_strict")})
		m.w.must(err)
		_, err = m.buyer.PutAgent(m.w.ctx(), "agt_own", client.Agent{ModelRef: "builtin/echo-1", ToolIDs: []string{"tool.echo"}})
		m.w.must(err)

		overLimit := order("hello")
		overLimit.Options.MaxTokens = new(int64(1))
		innocent := order(`/call tool.echo {"text":"policy_blocked, quota_exceeded"}`)

		for _, c := range []struct {
			agentID, outcome string
			create           client.RunCreate
			trail            []string
		}{
			{"agt_own", "policy_blocked", order("the merger"), []string{"run.create", "run.refuse"}},
			{"agt_own", "quota_exceeded", overLimit, []string{"run.create", "run.refuse"}},
			{"agt_own", "", innocent, []string{"run.create"}},
			{routedAgentID, "policy_blocked", order("the merger"), []string{"run.create globex", "run.refuse", "run.withdraw globex unsent"}},
		} {
			created, err := m.buyer.CreateRun(m.w.ctx(), c.agentID, c.create)
			m.w.must(err)
			m.result(m.buyer, created.ID)

			trail, records := m.trailOf(m.buyer, created.ID)
			wantList(t, c.agentID+" "+c.outcome, trail, c.trail...)
			if c.outcome == "" || len(records) < 2 {
				continue
			}

			refusal := records[1]
			namesPolicy := refusal.Policy == "pol_strict"
			if refusal.Outcome != c.outcome || namesPolicy != (c.outcome == "policy_blocked") || strings.Contains(toJSON(records), "merger") {
				t.Errorf("got %s, want the outcome %s, its ruleset and no content", toJSON(records), c.outcome)
			}
		}
	})
}

// A seller's runs keep the suppliers that they have passed over, and its customer learns none of them. The
// seller's log selects the records of both its supplier and its buyer.
//
// Requirements: T5.
func TestTrail_Customer(t *testing.T) {
	inRoutingMarket(t, plan{}, func(m *routingMarket) {
		t := m.w.t
		globex, initech := m.trade(nil, 1, 0)
		m.define(m.buyer)

		_, access, err := m.buyer.org.operator.AddCustomerOffer(m.w.ctx(), client.NewOffer{
			TenantID: routedTenantID, AgentID: routedAgentID, CustomerID: "tnt_customer",
			Terms: &client.Terms{PerRunUSD: 0.05, Subcontracts: true},
		})
		m.w.must(err)
		customer := &party{Client: m.buyer.org.client(access.Secret)}

		m.offer(globex, m.buyer, 0.03)
		bought, _ := m.result(customer, m.create(customer, order("hello")))
		sold, _ := m.result(m.buyer, bought.ID)
		wantList(t, "the seller's run", passedBy(sold), "globex price_changed sent")

		for _, path := range []string{"/v1/runs", "/v1/runs/" + bought.ID + "/events", "/v1/receipts", "/v1/admin/audit?peer=globex"} {
			if body := readPath(m.w, customer.Client, path); bytes.Contains(body, []byte("globex")) {
				t.Errorf("the customer has got %s from %s, want nothing about globex", body, path)
			}
		}

		for p, peer := range map[*party]string{m.buyer: "initech", initech: "acme"} {
			if got := m.runsOfPeer(p, peer); len(got) != 1 || !got[bought.ID] {
				t.Errorf("%s: got the runs %v for %s, want %s", p.org.name, got, peer, bought.ID)
			}
		}
		if got := m.runsOfPeer(m.buyer, "hooli"); len(got) > 0 {
			t.Errorf("got the runs %v for a stranger, want none", got)
		}
	})
}

// runsOfPeer returns the ids of the runs that "audit list --peer" names.
func (m *routingMarket) runsOfPeer(p *party, peer string) map[string]bool {
	named := make(map[string]bool)
	for r, err := range p.Audit(client.AuditFilter{Peer: peer}).All(m.w.ctx()) {
		m.w.must(err)
		if runID, ok := strings.CutPrefix(r.Resource, "run/"); ok && strings.HasPrefix(runID, string(id.Run)) {
			named[runID] = true
		}
	}
	return named
}
