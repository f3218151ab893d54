//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// A reseller's agent calls that of a supplier in the same cluster for a customer, who waits, answers or
// cancels. Nothing that the supplier stores may name the customer, its principal or its user.
var _ = register(feature{
	name:     "pseudonyms",
	counters: []string{"events by pseudonyms"},
	started:  openResale,
	actions:  []action{{4, buyResoldRun}},
	windDown: awaitResale,
	atRest:   checkPseudonyms,
})

// The ids begin with shopID, so that storedInShop follows the tenants' runs.
const (
	resellerID       = shopID + "_reseller"
	wholesalerID     = shopID + "_wholesaler"
	hiddenCustomerID = shopID + "_hidden"

	resoldAgent = "agt_resold"
	hiddenUser  = "ann@hidden.example"
)

type resale struct{ customer *client.Client }

func openResale(w *world) {
	const suppliedAgent, suppliedTool = "agt_supplied", "tool.supplied"
	o := w.orgs[0]
	reseller := o.addTenant(resellerID)
	supplier := o.addTenant(wholesalerID)

	_, err := supplier.PutAgent(w.ctx(), suppliedAgent, client.Agent{
		Name: "Supplied", ModelRef: "builtin/echo-1", MemoryOwner: "user", ToolIDs: []string{"tool.ask", "tool.kv.put"},
	})
	w.must(err)
	_, err = o.operator.AddOffer(w.ctx(), client.NewOffer{
		TenantID: wholesalerID, AgentID: suppliedAgent, Organization: id.LocalPeerings, PartnerTenantID: resellerID,
		Terms: &client.Terms{Subcontracts: true}, // so the supplier stores the run's path too
	})
	w.must(err)

	_, err = reseller.UseOffer(w.ctx(), o.name, suppliedAgent, client.OfferUse{AsTool: suppliedTool, NoRedact: true})
	w.must(err)
	_, err = reseller.PutAgent(w.ctx(), resoldAgent, client.Agent{Name: "Resold", OnlyTool: suppliedTool})
	w.must(err)

	_, access, err := o.operator.AddCustomerOffer(w.ctx(), client.NewOffer{
		TenantID: resellerID, AgentID: resoldAgent, CustomerID: hiddenCustomerID, Terms: &client.Terms{Subcontracts: true},
		Explicit: client.OfferFields{Terms: true},
	})
	w.must(err)
	stateOf[resale](w).customer = o.client(access.Secret)
}

func buyResoldRun(d *draw) step {
	how := oneOf(d, "waits", "answers", "cancels")
	text := `/call tool.ask {"question":"Which?"}`
	if how == "waits" {
		text = "/wait 2s\n" + `/call tool.kv.put {"key":"k","value":"v"}`
	}
	create := client.RunCreate{
		Input: client.Text{Type: "text", Text: text}, Context: &client.RunContext{UserID: hiddenUser},
		Options: &client.RunOptions{TimeoutMS: 10_000, MaxWaitMS: 10_000},
	}

	return newStep(func(w *world) {
		c := stateOf[resale](w).customer
		run, err := c.CreateRun(w.ctx(), resoldAgent, create)
		if !w.accepted(err) || how == "waits" {
			return
		}

		w.pass(3 * time.Second) // by then, the child's question has reached the customer
		w.prepared()
		if how == "cancels" {
			_, err = c.CancelRun(w.ctx(), run.ID)
			w.accepted(err)
			return
		}

		for call, err := range c.Calls(client.CallFilter{Needs: "answer", RunID: run.ID}).All(w.ctx()) {
			if err == nil {
				_, err = c.ResolveCall(w.ctx(), run.ID, call.ID, client.Resolve{Output: json.RawMessage(`"That one."`)})
			}
			w.accepted(err)
		}
	}, "%s buys a resold run, and "+how, hiddenCustomerID)
}

func awaitResale(w *world) bool {
	s := stateOf[shop](w)
	if len(s.open) > 0 && w.late(s.changed, 10*time.Minute) {
		w.violate("sold runs end", "got the open runs %v, want none", s.open)
	}
	return len(s.open) == 0
}

func checkPseudonyms(w *world) {
	names := []string{hiddenCustomerID, hiddenUser, "svc_customer", id.OfLocalPeering(resellerID, hiddenCustomerID)}

	w.orgs[0].read(func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix("tenant/"+wholesalerID+"/"), func(key string, value []byte) bool {
			record := key + " " + string(value)
			for _, name := range names {
				if strings.Contains(record, name) {
					w.violate("a new customer's id never reaches a supplier", "got %s in %q", name, record)
				}
			}

			if strings.Contains(record, `"by":"pseudonym-`) {
				w.tally["events by pseudonyms"]++
			}
			return true
		})
	})
}
