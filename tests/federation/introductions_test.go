package federation_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// firm is an organisation whose operator types commands, at its members in turn.
type firm struct {
	*harness.Cluster
	t     *testing.T
	admin *harness.Client
	turn  int
}

func newFirm(t *testing.T, name string, count int, args ...string) *firm {
	t.Helper()
	f := &firm{Cluster: harness.NewOrganization(t, suite.Binary(t), &starter, name), t: t}
	for i := range count {
		f.AddNode(t, fmt.Sprintf("stk_%s_%d", name, i+1), args...)
	}
	f.AwaitVoters(t, count)
	f.admin = f.Admin(t, 0)
	return f
}

// runs runs a command line, whose words have no spaces, as the platform's administrator.
func (f *firm) runs(code int, format string, args ...any) string {
	f.t.Helper()
	return f.runsAs(f.admin.Key, code, strings.Fields(fmt.Sprintf(format, args...))...)
}

func (f *firm) runsAs(key string, code int, args ...string) string {
	f.t.Helper()
	f.turn++
	return operate(f.t, f.Nodes[f.turn%len(f.Nodes)], key, code, args...)
}

func (f *firm) fingerprint() string { return f.Describe(f.t, 0).Str("cluster.ca.fingerprint") }

// awaits waits until ok holds for what every member answers at path.
func (f *firm) awaits(what, path string, ok func(harness.Answer) bool) (last harness.Answer) {
	f.t.Helper()
	for _, n := range f.Nodes {
		c := n.Client(f.admin.Key)
		if !harness.Poll(bound, 100*time.Millisecond, func() bool { last = c.Do(f.t, "GET", path, nil); return ok(last) }) {
			f.t.Fatalf("%s never %s: %d %.3000s", n.Name, what, last.Status, last.Body)
		}
		c.Close()
	}
	return last
}

// sees waits until every member has the card of name with this fingerprint, or none if that is "".
func (f *firm) sees(name, fingerprint string) {
	f.t.Helper()
	f.awaits(fmt.Sprintf("has the card %q of %s", fingerprint, name), "/v1/federation/peers/"+name, func(a harness.Answer) bool {
		return a.Str("peer.card.fingerprint") == fingerprint
	})
}

// reaches waits until every member can use a partner.
func (f *firm) reaches(name string) {
	f.t.Helper()
	f.awaits("reaches "+name, "/v1/federation/peers/"+name, func(a harness.Answer) bool { return a.At("peer.reachable") == true })
}

func (f *firm) requests() []any {
	f.t.Helper()
	list, _ := f.admin.Want(f.t, 200, "GET", "/v1/federation/peerings?consistency=linearizable", nil).At("requests").([]any)
	return list
}

// sells creates a tenant with the agent agt_translator.
func (f *firm) sells() *harness.Tenant {
	f.t.Helper()
	tenant := harness.NewTenant(f.t, f.admin, nil)
	tenant.Want(f.t, 201, "PUT", "/v1/agents/agt_translator", harness.JSON(`{"agent":{"name":"Translator","model_ref":"tier:fast"}}`))
	tenant.Want(f.t, 201, "PUT", "/v1/agents/agt_secret", harness.JSON(`{"agent":{"name":"Unlisted","model_ref":"tier:fast"}}`))
	return tenant
}

// TestDiscovery_Failover: globex, with three nodes, buys from acme. It finds initech through acme and
// pairs with it, and initech takes over a run when acme is lost.
//
// Requirements: P12, P13.
func TestDiscovery_Failover(t *testing.T) {
	t.Parallel()
	globex, acme, initech := newFirm(t, "globex", 3), newFirm(t, "acme", 1), newFirm(t, "initech", 1)
	invite(t, acme.admin, globex.admin)
	invite(t, acme.admin, initech.admin)
	buyer, first, second := harness.NewTenant(t, globex.admin, nil), acme.sells(), initech.sells()
	acme.runs(0, "offers put agt_translator --tenant %s --to globex/%s --per-run 0.02 --repeatable", first.ID, buyer.ID)
	mentions(t, initech.runs(0, "offers put agt_translator --tenant %s --to acme --listed", second.ID), "listed yes")
	initech.runs(0, "offers put agt_secret --tenant %s --to acme", second.ID)

	mentions(t, initech.runs(0, "peerings introduce acme --me"), "they may introduce us to their peers")
	acme.runs(0, "peerings introduce globex --others")
	globex.sees("initech", initech.fingerprint())
	listed := globex.runsAs(buyer.Key, 0, "peers", "list")
	mentions(t, listed, "initech - gossip seen false no", "by acme; offers Translator")
	if strings.Contains(listed, "Unlisted") {
		t.Errorf("the card has an offer that isn't listed: %s", listed)
	}
	mentions(t, globex.runs(0, "peers get initech"), "introduced by acme", initech.fingerprint()+" (not verified)")
	globex.runs(3, "peers ping initech")
	globex.runsAs(buyer.Key, 3, "offers", "use", "initech/agt_translator")
	globex.runsAs(buyer.Key, 4, "peerings", "request", "initech", "--via", "acme")

	mentions(t, globex.runs(0, "peerings request initech --via acme"), "state invited", "not verified yet", globex.fingerprint())
	mentions(t, initech.runs(0, "peerings list"), "globex acme globex.", "--request globex --expect-fingerprint FINGERPRINT")
	mentions(t, initech.runs(2, "peerings accept --request globex"), "requires --expect-fingerprint")
	mentions(t, initech.runs(4, "peerings accept --request globex --expect-fingerprint %s", acme.fingerprint()), "CA fingerprint mismatch")
	mentions(t, initech.runs(0, "peerings accept --request globex --expect-fingerprint %s", globex.fingerprint()), "state active")
	mentions(t, globex.runs(0, "peerings get initech"), "state active", "introduced by acme", "our access none")
	if open := initech.requests(); len(open) != 0 {
		t.Errorf("the request is still open: %v", open)
	}

	initech.runs(0, "offers put agt_translator --tenant %s --to globex/%s --per-run 0.03 --repeatable", second.ID, buyer.ID)
	globex.reaches("initech")
	globex.sees("initech", "")
	globex.runsAs(buyer.Key, 0, "offers", "use", "acme/agt_translator")
	globex.runsAs(buyer.Key, 0, "offers", "use", "initech/agt_translator", "--also")
	globex.runsAs(buyer.Key, 0, strings.Fields(
		"routes put rte_acme_agt_translator --agent agt_translator --to acme --to initech=0 --lost-after 2s --on-lost replace")...)
	made := globex.runsAs(buyer.Key, 0, "runs", "create", "--agent", "agt_translator",
		"--text", "/wait 3s\n/say translated", "--output", "json")
	lost := harness.Answer{Body: []byte(made)}.Str("run.run_id")
	stream, _ := watch(t, buyer.Client, lost, "model.requested")
	stream.Close()
	acme.Nodes[0].Kill(t)
	failed := await(t, buyer.Client, lost, status("failed"))
	if got := failed.Str("run.placement.organization"); got != "acme" {
		t.Errorf("the first run went to %q", got)
	}
	done := await(t, buyer.Client, failed.Str("run.replaced_by"), final)
	if done.Str("run.status") != "completed" || done.Str("run.placement.organization") != "initech" {
		t.Errorf("initech has not taken over: %s", done.Body)
	}
	mentions(t, globex.runsAs(buyer.Key, 0, "runs", "get", done.Str("run.run_id")), "translated")
}

// TestDiscovery_Consent: an introducer with three nodes serves a partner that only dials out. Cards and
// requests follow consent, suspension and a new CA, and the side that can be reached invites.
//
// Requirements: P12.
func TestDiscovery_Consent(t *testing.T) {
	t.Parallel()
	acme, initech := newFirm(t, "acme", 3), newFirm(t, "initech", form.Pick(1, 3))
	globex := newFirm(t, "globex", form.Pick(1, 3), "--federation-advertise=none")
	invite(t, acme.admin, globex.admin)
	invite(t, acme.admin, initech.admin)
	const request = "peerings request initech --via acme"
	announced := func(f *firm, name, digest string) {
		f.awaits("learns of the cards of "+name, "/v1/federation/peers/"+name, func(a harness.Answer) bool {
			return a.At("peer.reachable") == true && a.Str("peer.capabilities.cards."+digest) != ""
		})
	}

	// One consent is not enough.
	initech.runs(0, "peerings introduce acme --me")
	announced(acme, "initech", "own")
	mentions(t, globex.runs(3, request), "acme has not introduced organisation initech")
	acme.runs(0, "peerings introduce globex --others")
	acme.runs(0, "peerings introduce initech --others")
	globex.sees("initech", initech.fingerprint())
	mentions(t, initech.runs(3, "peerings request globex --via acme"), "acme has not introduced organisation globex")

	globex.runs(0, request)
	initech.runs(0, "peerings decline globex")
	mentions(t, globex.runs(5, request), "was declined")
	initech.runs(3, "peerings accept --request globex --expect-fingerprint %s", globex.fingerprint())

	// Withdrawing consent refuses requests at once, and removes the card.
	initech.runs(0, "peerings introduce acme --me --withdraw")
	if out := tryOperate(t, globex.Nodes[0], globex.admin.Key, strings.Fields(request)...); out.Code == 0 {
		t.Errorf("a request without consent is taken: %s", out.Stdout)
	}
	globex.sees("initech", "")

	// After a suspension the card is back, under the new CA.
	acme.runs(0, "peerings suspend initech")
	initech.runs(0, "peerings introduce acme --me")
	former := initech.fingerprint()
	renewed := initech.admin.Want(t, 200, "POST", "/v1/admin/cluster:rotate-ca", nil).Str("cluster.ca.fingerprint")
	acme.runs(0, "peerings resume initech")
	globex.sees("initech", renewed)
	announced(acme, "initech", "own")
	mentions(t, globex.runs(4, request+" --expect-fingerprint %s", former), "CA fingerprint mismatch")
	if !harness.Poll(bound, time.Second, func() bool { // another member of acme may not have the new card yet
		return tryOperate(t, globex.Nodes[0], globex.admin.Key, strings.Fields(request+" --expect-fingerprint "+renewed)...).Code == 0
	}) {
		globex.runs(0, request)
	}
	globex.runs(0, "peerings suspend acme")
	globex.sees("initech", "")
	globex.runs(0, "peerings resume acme")
	acme.reaches("globex")
	initech.reaches("acme")

	if !harness.Poll(bound, time.Second, func() bool { // until the tunnel is back
		return tryOperate(t, initech.Nodes[0], initech.admin.Key,
			"peerings", "accept", "--request", "globex", "--expect-fingerprint", globex.fingerprint()).Code == 0
	}) {
		initech.runs(0, "peerings accept --request globex --expect-fingerprint %s", globex.fingerprint())
	}
	mentions(t, globex.runs(0, "peerings get initech"), "state active", "their fingerprint "+renewed)
	if all, _ := globex.admin.Want(t, 200, "GET", "/v1/federation/peerings", nil).At("peerings").([]any); len(all) != 3 {
		t.Errorf("want the peerings with acme and initech, and the invitation for the former CA: %v", all)
	}
	acme.runs(0, "peerings delete initech --yes-really")
	initech.reaches("globex")
	globex.reaches("initech")
}

// TestDiscovery_Ingress: the asking side names a URL where nobody answers, so the other side invites
// it, with the URL of its own web listener. An expired request is gone.
func TestDiscovery_Ingress(t *testing.T) {
	t.Parallel()
	port, err := ports.Free(2)
	if err != nil {
		t.Fatal(err)
	}
	web, closed := fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1)
	acme, globex := newFirm(t, "acme", 1), newFirm(t, "globex", 1)
	initech := newFirm(t, "initech", 1, "--federation-web-listen="+web)
	invite(t, acme.admin, globex.admin)
	invite(t, acme.admin, initech.admin)
	initech.runs(0, "peerings introduce acme --me")
	acme.runs(0, "peerings introduce globex --others")
	globex.sees("initech", initech.fingerprint())
	initech.reaches("acme")
	request := "peerings request initech --via acme --url http://" + closed
	accept := fmt.Sprintf("peerings accept --request globex --expect-fingerprint %s --own-url http://%s", globex.fingerprint(), web)

	globex.runs(0, "%s", request)
	mentions(t, initech.runs(5, "%s", accept), closed, "can't be reached", "resend the peering request with --expect-fingerprint")
	globex.runs(0, "%s --ttl 5s", request)
	if !harness.Poll(bound, 100*time.Millisecond, func() bool { return len(initech.requests()) == 0 }) {
		t.Errorf("the request doesn't expire: %v", initech.requests())
	}
	globex.runs(0, "%s --expect-fingerprint %s", request, initech.fingerprint())
	mentions(t, initech.runs(0, "%s", accept), "state active")
	mentions(t, globex.runs(0, "peerings get initech"), "their addresses http://"+web)
	globex.reaches("initech")
}

// introducesToReleased checks that consent changes nothing for a peer without introductions.
func introducesToReleased(t *testing.T, c *couple) {
	n, key := c.acme.Nodes[0], c.acme.Admin(t, 0).Key
	mentions(t, operate(t, n, key, 0, "peerings", "introduce", "globex", "--me", "--others"), "a version that does not support introductions")
	out := tryOperate(t, n, key, "peerings", "request", "initech", "--via", "globex")
	mentions(t, out.Stderr, "globex runs a release that does not support introductions")
	operate(t, c.globex.Nodes[0], c.globex.Admin(t, 0).Key, 0, "peerings", "list")
}
