package federation_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// dialsOut checks that a released peer takes runs from a cluster that only dials out, and refuses an
// invitation with a URL. Once its upgrade is final, it gets a tunnel without pairing again.
func dialsOut(t *testing.T, today, released string) {
	c := pairOf(t, today, released, 1, "--federation-advertise=none")
	await(t, c.at(0), c.create(t, 0, "/say hello"), status("completed"))

	const peerings = "/v1/federation/peerings"
	url, admin := "http://"+c.proxy.Addr(), c.globex.Admin(t, 0)
	token := c.acme.Admin(t, 0).Want(t, 201, "POST", peerings, harness.JSON(`{"url":%q}`, url)).Str("token")
	a := admin.Want(t, 400, "POST", peerings, harness.JSON(`{"token":%q}`, token))
	if !strings.Contains(a.Str("error.message"), "another version") {
		t.Errorf("an invitation with a URL: %s", a.Body)
	}

	admin.Close()
	n := c.globex.Nodes[0]
	n.Stop(t)
	n.Binary = today
	n.Launch(t)
	n.AwaitReady(t)
	a = admin.Do(t, "PUT", peerings+"/"+c.peering+"/addresses", harness.JSON(`{"addresses":[%q]}`, url))
	if a.Code() != "unsupported_capability" {
		t.Errorf("a URL before the upgrade is final: %d %s", a.Status, a.Body)
	}
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		admin.Do(t, "POST", "/v1/admin/cluster:finalize", nil) // refused until the node has reported its release
		a = admin.Do(t, "POST", "/v1/federation/peers/stk_acme_1:ping", nil)
		return a.Status == 200
	}) {
		t.Errorf("the upgraded peer does not reach the cluster that only dials out: %s", a.Body)
	}
}
