package nodetest_test

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tests/form"
)

func (s *shop) addPrincipal(t *testing.T, tenantID, principalID, role string) trader {
	t.Helper()
	key := result(s.IssueKey(t.Context(), tenantID, client.KeyCreate{PrincipalID: principalID, Roles: []string{role}}))(t)
	return s.withKey(t, tenantID, key.Secret)
}

// TestPrincipals_Filter checks that the filter finds a principal's runs on pages of any size, and that
// keys record who has issued and rotated them.
func TestPrincipals_Filter(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.put(t, "agt_plain", `"name":"Plain"`)
	ann := s.addPrincipal(t, tenant, "usr_ann", "tenant_admin")
	other := s.addPrincipal(t, tenant, "usr_ann2", "tenant_user")

	var want []string
	for range 4 {
		want = slices.Insert(want, 0, ann.run(t, "agt_plain", input("hello")).ID)
		other.run(t, "agt_plain", client.RunCreate{Input: client.Text{Text: "hello"}, Context: &client.RunContext{UserID: "usr_ann"}})
	}

	for _, filter := range []client.RunFilter{{PrincipalID: "usr_ann"}, {PrincipalID: "usr_ann", AgentID: "agt_plain"}} {
		for _, size := range []int{1, 50} {
			if got := listRunIDs(t, ann.Client, filter, size); !slices.Equal(got, want) {
				t.Errorf("%+v on pages of %d: got %v, want %v", filter, size, got, want)
			}
		}
	}

	issued := result(ann.IssueKey(t.Context(), tenant, client.KeyCreate{PrincipalID: "svc_x"}))(t)
	if issued.IssuedBy != "usr_ann" {
		t.Errorf("got the issuer %q, want usr_ann", issued.IssuedBy)
	}

	// Ann has only rotated this key, so it isn't listed as one that she has issued.
	old := result(s.IssueKey(t.Context(), tenant, client.KeyCreate{PrincipalID: "svc_y"}))(t)

	// Whoever has rotated a key is named for as long as the secret that they got is valid.
	result(ann.RotateKey(t.Context(), tenant, old.ID, 0))(t)
	for _, overlap := range []time.Duration{time.Hour, 0} {
		rotated := result(s.RotateKey(t.Context(), tenant, old.ID, overlap))(t)
		keys := result(s.KeysOf(tenant, "usr_ann").Page(t.Context(), "", 0))(t).Items
		listed := slices.ContainsFunc(keys, func(k client.Key) bool { return k.ID == old.ID })
		if want := overlap > 0; listed != want || slices.Contains(rotated.RotatedBy, "usr_ann") != want {
			t.Errorf("with an overlap of %v: got listed %t and rotated_by %v, want usr_ann: %t", overlap, listed, rotated.RotatedBy, want)
		}
	}
}

func listRunIDs(t *testing.T, c *client.Client, filter client.RunFilter, size int) (ids []string) {
	t.Helper()
	for cursor := ""; ; {
		page := result(c.Runs(filter).Page(t.Context(), cursor, size))(t)
		for _, r := range page.Items {
			ids = append(ids, r.ID)
		}
		if cursor = page.Next; cursor == "" {
			return ids
		}
	}
}

// TestPrincipals_Customer checks that a customer can neither read nor probe who else has created a run.
func TestPrincipals_Customer(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.put(t, "agt_plain", `"name":"Plain"`)
	customer := s.addCustomer(t, "tnt_buyer", "agt_plain")
	staff := s.addPrincipal(t, "tnt_buyer", "usr_staff", "tenant_user")

	for creator, want := range map[trader]string{customer: "svc_customer", staff: ""} {
		runID := creator.run(t, "agt_plain", input("hello")).ID
		if got := result(customer.GetRun(t.Context(), runID))(t).PrincipalID; got != want {
			t.Errorf("got the principal %q, want %q", got, want)
		}
	}

	_, err := customer.Runs(client.RunFilter{PrincipalID: "usr_staff"}).Page(t.Context(), "", 0)
	if !fault.Is(err, fault.Forbidden) {
		t.Errorf("filtering by another principal: got %v, want forbidden", err)
	}
}

// TestTrends_Owed checks that the cluster and the tenant show what was bought from a peer, and that the seller owes nothing.
func TestTrends_Owed(t *testing.T) {
	t.Parallel()
	m := newMarket(t)
	result(m.seller.PutAgent(t.Context(), "agt_paid", client.Agent{Name: "Paid"}))(t)
	m.sell(t, client.NewOffer{AgentID: "agt_paid", Terms: &client.Terms{PerRunUSD: 0.25}})
	m.signedLine(t, m.order(t, "agt_paid", input("hello")))

	for c, want := range map[*client.Client]float64{m.buyer: 0.25, m.seller: 0} {
		cluster := result(c.ClusterActivity(t.Context(), 1))(t).Trends
		own := result(c.RunTrends(t.Context(), client.TrendQuery{}))(t)
		if *cluster.OwedUSD != want || *own.OwedUSD != want {
			t.Errorf("got %v for the cluster and %v for the tenant, want %v", *cluster.OwedUSD, *own.OwedUSD, want)
		}
	}
}

// TestPrincipals_FirstPage measures the first page of 100,000 runs. With its index, the filter by principal
// must keep up with the filter by user.
func TestPrincipals_FirstPage(t *testing.T) {
	form.RequireLong(t)
	s := newShop(t, func(o *node.Options) { o.Workers = 1 })
	s.put(t, "agt_plain", `"name":"Plain"`)
	result(s.PutQuotas(t.Context(), tenant, client.Quotas{}))(t)
	s.createMany(t, "usr_rare", 50) // the oldest runs
	s.createMany(t, "usr_busy", 100_000)

	took := s.timeFirstPages(t, map[string]client.RunFilter{
		"rare principal": {PrincipalID: "usr_rare"}, "busy principal": {PrincipalID: "usr_busy"},
		"rare user": {UserID: "usr_rare"}, "busy user": {UserID: "usr_busy"}, "agent": {AgentID: "agt_plain"},
		"buyer": {ForwardedFrom: "acme"}, "failed calls": {FailedCalls: true}, "search": {Search: "usr_rare"},
	})
	bound := max(took["rare user"], took["busy user"], took["agent"])
	if got := max(took["rare principal"], took["busy principal"]); got > bound*5/4 { // a quarter for noise
		t.Errorf("got %v, want at most %v", got, bound)
	}
}

// createMany creates runs whose principal is also their user. The first one occupies the only worker, so
// that the others stay queued, and no work disturbs the measurement.
func (s *shop) createMany(t *testing.T, principalID string, count int64) {
	creator := s.addPrincipal(t, tenant, principalID, "tenant_user")
	create := client.RunCreate{
		Input: client.Text{Text: strings.Repeat("/wait 1m\n", 30)}, Context: &client.RunContext{UserID: principalID},
		Options: &client.RunOptions{TimeoutMS: time.Hour.Milliseconds()},
	}

	var created atomic.Int64
	var wg sync.WaitGroup
	for range 64 {
		wg.Go(func() {
			for created.Add(1) <= count && !t.Failed() {
				if _, err := creator.CreateRun(t.Context(), "agt_plain", create); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()

	if t.Failed() {
		t.FailNow()
	}
}

// timeFirstPages returns the median time of each filter. The filters take turns, so that load affects all alike.
func (s *shop) timeFirstPages(t *testing.T, filters map[string]client.RunFilter) map[string]time.Duration {
	const rounds = 15
	times := map[string][]time.Duration{}
	found := map[string]int{}
	for range rounds {
		for name, filter := range filters {
			// The first request fills the caches, which the filter before it may have emptied.
			found[name] = len(result(s.Runs(filter).Page(t.Context(), "", 50))(t).Items)

			began := time.Now()
			result(s.Runs(filter).Page(t.Context(), "", 50))(t)
			times[name] = append(times[name], time.Since(began))
		}
	}

	medians := map[string]time.Duration{}
	for name, all := range times {
		slices.Sort(all)
		medians[name] = all[rounds/2]
		t.Logf("%s: %d runs in %v", name, found[name], medians[name])
	}
	return medians
}

// TestPrincipals_KeysInOtherTenants checks that revoking a platform administrator's last key names the
// keys that they have issued in other tenants, even while they keep a key with fewer rights.
func TestPrincipals_KeysInOtherTenants(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.put(t, "agt_plain", `"name":"Plain"`)
	s.addCustomer(t, "tnt_buyer", "agt_plain")
	s.addPrincipal(t, tenant, "usr_ann", "tenant_user")

	create := client.KeyCreate{PrincipalID: "usr_ann", Roles: []string{"platform_admin"}}
	first := result(s.IssueKey(t.Context(), tenant, create))(t)
	last := result(s.IssueKey(t.Context(), tenant, create))(t)
	ann := s.withKey(t, tenant, first.Secret)
	issued := result(ann.IssueKey(t.Context(), "tnt_buyer", client.KeyCreate{PrincipalID: "usr_ann"}))(t)

	for _, key := range []*client.Key{first, last} {
		warnings := strings.Join(result(s.RevokeKeyWithWarnings(t.Context(), tenant, key.ID))(t), "\n")
		if want := key == last; strings.Contains(warnings, "tnt_buyer/"+issued.ID) != want {
			t.Errorf("got the warnings %q, want the key in tnt_buyer named: %t", warnings, want)
		}
	}
}
