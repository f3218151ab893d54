package browser_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// A cookie is useless at every member after its sign-out, and signing in with a key needs no quorum.
//
// Requirements: O7.
func TestConsole_SignOutEndsTheSessionEverywhere(t *testing.T) {
	d := harness.NewDeployment(t, suite.Binary(t))
	d.Shape = []string{"--orgs", "1", "--nodes", "3"}
	d.Up(t)

	nodes, key := d.Access.Organizations[0].Nodes, d.Admin(t).Key
	open := func(node int, session string) harness.Answer {
		return harness.NewClient(nodes[node].APIURL, "").Do(t, "GET", "/console/tenants", nil, "Cookie", session)
	}

	ended, other := cookie(t, d.Admin(t)), cookie(t, d.Admin(t))
	token := regexp.MustCompile(`name="token" value="([^"]+)"`).FindSubmatch(open(1, ended).Body)
	if token == nil {
		t.Fatal("got no page at another member, want the session to count there")
	}
	d.Client("").Want(t, http.StatusSeeOther, "POST", "/console/sign-out", "token="+string(token[1]),
		"Cookie", ended, "Content-Type", "-", "Content-Type", "application/x-www-form-urlencoded")

	for node := range nodes {
		signedOut := func() bool { return strings.HasPrefix(open(node, ended).Header.Get("Location"), "/console/sign-in") }
		if !harness.Poll(soon, 20*time.Millisecond, signedOut) {
			t.Errorf("member %d: got the page with the restored cookie, want the form to sign in", node)
		}
		if got := open(node, other).Status; got != http.StatusOK {
			t.Errorf("member %d: got %d for another session of the key, want 200", node, got)
		}
	}

	d.KillNode(t, nodes[1])
	d.KillNode(t, nodes[2])
	if got := open(0, cookie(t, d.Client(key))).Status; got != http.StatusOK {
		t.Errorf("without a quorum: got %d for a new session, want 200", got)
	}
	if got := open(0, ended).Status; got != http.StatusSeeOther {
		t.Errorf("without a quorum: got %d for the restored cookie, want 303", got)
	}
}
