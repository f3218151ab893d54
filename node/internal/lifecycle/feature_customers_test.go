//go:build simulation

package lifecycle_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// A tenant of the first organisation sells an agent to customers, who ask, cancel, lose their keys and
// are deleted. None may find the seller's or another's markers, and each one's books must agree.
var _ = register(feature{
	name: "customers",
	counters: []string{
		seen("order", customerSink), seen("order", journalSink), seen("recipe", readerSink), "books of customers",
		"closed books of customers",
	},
	started: openShop,
	actions: []action{{8, buyAsCustomer}, {3, disturbCustomer}},
	flows: map[string]flowRule{
		"order": func(_ *world, n []int, at sink) bool {
			return at.org.index == 0 && (at.servesTenant(shopID) || at.tenantID == customerID(n[0]))
		},
		"recipe": func(_ *world, _ []int, at sink) bool { return at.org.index == 0 && at.servesTenant(shopID) },
	},
	windDown: awaitCustomers,
	atRest:   readAsCustomers,
})

const (
	shopID         = "tnt_shop" // its customers' ids begin with it
	shopAgent      = "agt_shop"
	customerCount  = 3
	customerFee    = 0.25
	customerBudget = 4 * customerFee

	customerSink sinkKind = "customers"
)

func customerID(i int) string { return fmt.Sprintf("%s_%d", shopID, i) }

type shop struct {
	admin     *client.Client
	customers []*customer
	open      map[string]bool // by tenant and run
	changed   time.Time
}

type customer struct {
	*client.Client
	keyID     string
	runs      []string
	completed int64
}

// storedInShop follows the runs of the shop and its customers, and reports whether c belongs to one. The
// model of runs can't, because a sold run has the same id in two tenants of one organisation.
func storedInShop(w *world, c change) bool {
	part, s := strings.Split(c.key, "/"), stateOf[shop](w) // tenant/{tenant}/runs/{run}/…
	if len(part) < 4 || part[0] != "tenant" || !strings.HasPrefix(part[1], shopID) || part[2] != "runs" {
		return false
	}
	w.checkFlow(sink{kind: journalSink, org: c.org, tenantID: part[1], name: c.key}, c.value)
	if s.changed = c.time; len(part) != 6 || part[4] != "events" {
		return true
	}
	v, err := event.ScanOwn(c.value)
	w.must(err)
	if put(&s.open, part[1]+"/"+part[3], true); v.Final() {
		delete(s.open, part[1]+"/"+part[3])
	}
	for i, buyer := range s.customers {
		if part[1] == customerID(i) && event.Type(v.Type) == event.RunCompleted {
			buyer.completed++
		}
	}
	return true
}

func openShop(w *world) {
	s, o := stateOf[shop](w), w.orgs[0]
	s.admin = o.addTenant(shopID)
	var builtinOnly client.TenantUpdate // a tenant without a backend may use any that isn't exclusive
	builtinOnly.Entitlements.ModelBackendsAllowed = client.Some([]string{"builtin"})
	_, err := o.operator.UpdateTenant(w.ctx(), shopID, builtinOnly)
	w.must(err)
	_, err = s.admin.PutAgent(w.ctx(), shopAgent, client.Agent{
		Name: "Shop", ModelRef: "builtin/echo-1", Instructions: mark("recipe", 0), MemoryOwner: "partner",
		ToolIDs: []string{"tool.ask", "tool.kv.put", "tool.kv.get"},
	})
	w.must(err)
	for i := range customerCount {
		_, access, err := o.operator.AddCustomerOffer(w.ctx(), client.NewOffer{
			TenantID: shopID, AgentID: shopAgent, CustomerID: customerID(i), Stream: new(i == 0),
			Terms: &client.Terms{PerRunUSD: customerFee}, Budget: &client.GrantBudget{MaxCostUSD: customerBudget, Window: "month"},
		})
		w.must(err)
		s.customers = append(s.customers, &customer{Client: o.client(access.Secret), keyID: access.KeyID})
	}
}

func buyAsCustomer(d *draw) step {
	i := d.below(customerCount)
	text := mark("order", i) + "\n" + oneOf(d, "/history", "/wait 5s\n/say done", `/call tool.ask {"question":"Which?"}`,
		`/call tool.kv.put {"key":"k","value":"`+mark("order", i)+`"}`, `/call tool.kv.get {"key":"k"}`)
	create := client.RunCreate{
		Input: client.Text{Type: "text", Text: text}, Options: &client.RunOptions{TimeoutMS: oneOf[int64](d, 3000, 30_000), MaxWaitMS: 30_000},
		Conversation: oneOf(d, nil, &client.Conversation{ID: "chat-1", IfBusy: "enqueue"}),
	}
	return newStep(func(w *world) {
		c := stateOf[shop](w).customers[i]
		if run, err := c.CreateRun(w.ctx(), shopAgent, create); w.accepted(err) {
			c.runs = append(c.runs, run.ID)
		}
	}, "%s buys %s", customerID(i), toJSON(create))
}

func disturbCustomer(d *draw) step {
	i, how := d.below(customerCount), oneOf(d, "cancels", "loses its key", "is deleted")
	if how == "is deleted" {
		i = customerCount - 1
	}
	pause := oneOf(d, 0, time.Second)
	return newStep(func(w *world) {
		c, o := stateOf[shop](w).customers[i], w.orgs[0]
		work := client.Text{Type: "text", Text: "/call tool.kv.get {\"key\":\"k\"}\n/wait 5s"}
		run, err := c.CreateRun(w.ctx(), shopAgent, client.RunCreate{Input: work})
		if !w.accepted(err) {
			return
		}
		w.pass(pause)
		w.prepared()
		switch how {
		case "cancels":
			_, err = c.CancelRun(w.ctx(), run.ID)
		case "loses its key":
			var key *client.Key
			create := client.KeyCreate{PrincipalID: "svc_" + run.ID, Roles: []string{"tenant_customer"}}
			if key, err = o.operator.IssueKey(w.ctx(), customerID(i), create); err == nil {
				err = o.operator.RevokeKey(w.ctx(), customerID(i), c.keyID)
				c.Client, c.keyID = o.client(key.Secret), key.ID
			}
		default:
			if _, err = o.operator.DisableTenant(w.ctx(), customerID(i)); err == nil {
				_, err = o.operator.DeleteTenant(w.ctx(), customerID(i))
			}
		}
		w.accepted(err)
	}, "%s buys a run, and after %v "+how, customerID(i), pause)
}

// awaitCustomers waits until all sold runs have ended, and each customer's books agree.
func awaitCustomers(w *world) bool {
	s := stateOf[shop](w)
	for i := range s.customers {
		if problem := customerBooks(w, i); problem != "" || len(s.open) > 0 {
			if w.late(s.changed, 10*time.Minute) {
				w.violate(booksAgree, "%s: %s; open runs: %v", customerID(i), problem, s.open)
			}
			return false
		}
	}
	return true
}

// customerBooks describes how a customer's usage, the shop's sales and the statement differ, if they do.
func customerBooks(w *world, i int) (problem string) {
	o, peeringID := w.orgs[0], id.OfLocalPeering(shopID, customerID(i))
	var used, sold int64
	var deleted bool
	o.read(func(r storage.Snapshot) (err error) {
		rows, noRows := quota.UsageRows(r, customerID(i), w.began, time.Now(), "month", nil)
		for _, row := range rows {
			used += row.CostNUSD
		}
		sales, noSales := quota.Sales(r, shopID, w.began, time.Now(), "month", false)
		if at := slices.IndexFunc(sales, func(s quota.Sale) bool { return s.PartnerTenantID == customerID(i) }); at >= 0 {
			sold = sales[at].ChargedNUSD
		}
		deleted, err = tenancy.Deleting(r, customerID(i))
		return errors.Join(err, noRows, noSales)
	})
	ledgers, err := o.ledger().Ledgers(w.ctx(), storage.Read{}, peeringID)
	w.must(err)
	stated := map[ledger.Role]int64{}
	for _, l := range ledgers {
		st, err := o.ledger().Statement(w.ctx(), storage.Read{}, peeringID, l.ID, receipt.MonthOf(w.began))
		w.must(err)
		stated[l.Role] += int64(st.Statement.Total(receipt.Agreed).Amount)
		if l.DisputedLines > 0 || deleted && sold > 0 && (st.Page == nil || l.State != ledger.Closed) {
			return "got the ledger " + toJSON(l)
		}
	}
	least := stateOf[shop](w).customers[i].completed * quota.NUSD(customerFee)
	switch {
	case stated[ledger.Origin] != sold, stated[ledger.Executor] != sold, used != sold && !deleted,
		sold < least, sold > quota.NUSD(customerBudget):
		return fmt.Sprintf("got usage %d, sales %d and statements %v; want one amount from %d to the budget", used, sold, stated, least)
	case sold > 0 && deleted:
		w.tally["closed books of customers"]++
	case sold > 0:
		w.tally["books of customers"]++
	}
	return ""
}

func readAsCustomers(w *world) {
	s, o := stateOf[shop](w), w.orgs[0]
	if s.admin == nil {
		return
	}
	w.checkFlow(sink{kind: readerSink, org: o, tenantID: shopID}, readPath(w, s.admin, "/v1/agents/"+shopAgent))
	templates, err := readablePaths()
	w.must(err)
	values := pathValues(w, o)
	values["{agent_id}"], values["{peering_id}"], values["{run_id}"] = []string{shopAgent}, []string{id.LocalPeerings}, nil
	for i, c := range s.customers {
		values["{run_id}"] = append(values["{run_id}"], c.runs...)
		values["{peering_id}"] = append(values["{peering_id}"], id.OfLocalPeering(shopID, customerID(i)))
	}
	for _, template := range templates {
		for _, path := range expandPath(template, values) {
			for i, c := range s.customers {
				body := readPath(w, c.Client, path)
				w.checkFlow(sink{kind: customerSink, org: o, tenantID: customerID(i), name: path}, body)
				for _, name := range []string{customerID((i + 1) % customerCount), "builtin/", orgNames[1]} {
					if bytes.Contains(body, []byte(name)) && !strings.Contains(path, name) && strings.HasPrefix(path, "/v1/") {
						w.violate(flowInvariant, "%s got %q from %s: %s", customerID(i), name, path, body)
					}
				}
			}
		}
	}
}

// sellAgentWithTool defines the offer's agent with one tool, and returns the client of the new customer.
func (w *world) sellAgentWithTool(seller *client.Client, offer client.NewOffer, toolID string) *client.Client {
	agent := client.Agent{Name: offer.AgentID, ModelRef: "builtin/echo-1", ToolIDs: []string{toolID}}
	_, err := seller.PutAgent(w.ctx(), offer.AgentID, agent)
	w.must(err)

	o := w.orgs[0]
	_, access, err := o.operator.AddCustomerOffer(w.ctx(), offer)
	w.must(err)
	return o.client(access.Secret)
}
