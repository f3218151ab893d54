//go:build simulation

package lifecycle_test

import (
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
)

// Runs name their creator, and keys their issuer, but not to tenant members, customers or partners. An
// employee creates runs in a customer's tenant, and the customer reads every path. The feature "members"
// has the markers for tenant members and partners.
var _ = register(feature{
	name:     "principals",
	counters: []string{seen("staff", readerSink), "runs of staff read by a customer", "runs indexed by principal"},
	started:  openStaffedTenant,
	actions:  []action{{2, createAsStaff}},
	flows: map[string]flowRule{
		"issuer": func(_ *world, _ []int, at sink) bool {
			forAdministrators := at.kind == readerSink || at.kind == databaseSink || at.kind == logSink
			return at.org.index == 0 && forAdministrators
		},
		"staff": func(_ *world, _ []int, at sink) bool {
			return at.org.index == 0 && at.kind != customerSink && at.kind != memberSink && at.kind != partnerSink
		},
		"member": func(_ *world, n []int, at sink) bool {
			return at.kind != customerSink && (at.kind != memberSink || at.member == memberIDs[n[0]])
		},
	},
	windDown: awaitResale,
	atRest: func(w *world) {
		readAsStaffedCustomer(w)
		for _, o := range w.orgs {
			checkPrincipalIndex(w, o)
		}
	},
})

// The id begins with shopID, so that storedInShop follows the tenant's runs.
const staffedID = shopID + "_staffed"

type staffed struct {
	staff, customer *client.Client
	runs            []string
}

// addPrincipal returns the client of a new key.
func (o *org) addPrincipal(tenantID, principalID, role string) *client.Client {
	key, err := o.operator.IssueKey(o.w.ctx(), tenantID, client.KeyCreate{PrincipalID: principalID, Roles: []string{role}})
	o.w.must(err)
	return o.client(key.Secret)
}

func openStaffedTenant(w *world) {
	s, o := stateOf[staffed](w), w.orgs[0]
	const sellerID = staffedID + "_seller"
	_, err := o.addTenant(sellerID).PutAgent(w.ctx(), shopAgent, client.Agent{Name: "Shop", ModelRef: "builtin/echo-1"})
	w.must(err)
	_, _, err = o.operator.AddCustomerOffer(w.ctx(), client.NewOffer{
		TenantID: sellerID, AgentID: shopAgent, CustomerID: staffedID, Terms: &client.Terms{},
	})
	w.must(err)

	issuer := o.addPrincipal(staffedID, markID("issuer", 1), "tenant_admin")
	key, err := issuer.IssueKey(w.ctx(), staffedID, client.KeyCreate{PrincipalID: "svc_customer", Roles: []string{"tenant_customer"}})
	w.must(err)

	s.customer = o.client(key.Secret)
	s.staff = o.addPrincipal(staffedID, markID("staff", 0), "tenant_user")
}

func createAsStaff(*draw) step {
	return newStep(func(w *world) {
		s := stateOf[staffed](w)
		run, err := s.staff.CreateRun(w.ctx(), shopAgent, client.RunCreate{Input: client.Text{Type: "text", Text: "hello"}})
		if w.accepted(err) {
			s.runs = append(s.runs, run.ID)
		}
	}, "an employee creates a run in %s", staffedID)
}

func readAsStaffedCustomer(w *world) {
	s, o := stateOf[staffed](w), w.orgs[0]
	if len(s.runs) == 0 {
		return
	}

	templates, err := readablePaths()
	w.must(err)
	values := map[string][]string{"{run_id}": s.runs[:1], "{id}": {staffedID}, "{creator}": {markID("staff", 0)}}
	for _, template := range templates {
		for _, path := range expandPath(template, values) {
			w.checkFlow(sink{kind: customerSink, org: o, tenantID: staffedID, name: path}, readPath(w, s.customer, path))
		}
	}

	w.checkFlow(sink{kind: readerSink, org: o, tenantID: staffedID, name: "/v1/runs"}, readPath(w, s.staff, "/v1/runs"))
	if _, err := s.customer.GetRun(w.ctx(), s.runs[0]); err == nil {
		w.tally["runs of staff read by a customer"]++
	}
}

// checkPrincipalIndex fails if retention, erasure or a deletion has left an entry of a run behind.
func checkPrincipalIndex(w *world, o *org) {
	o.read(func(s storage.Snapshot) error {
		var listed []string
		err := s.Scan(storage.Prefix("tenant/"), func(key string, _ []byte) bool {
			if tenant, rest, ok := strings.Cut(key, "/run-principal/"); ok {
				_, entry, _ := strings.Cut(rest, "/")
				listed = append(listed, tenant+"/run-list/"+entry)
			}
			return true
		})

		for _, key := range listed {
			if there, _ := s.Get(key); there == nil && !o.deleting {
				w.violate("the index by principal lists only stored runs", "%s has no %s", o.name, key)
			}
			w.tally["runs indexed by principal"]++
		}
		return err
	})
}
