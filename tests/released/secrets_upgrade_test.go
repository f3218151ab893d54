package released_test

import (
	"maps"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// preview7 is the last release that stored the headers of tools unsealed.
const preview7 = harness.SeventhRelease

// TestReleased_SecretsAreSealed upgrades a cluster of Preview 7. Its tools must work at every member,
// keep their ETags and approvals, and finally leave no secret in a backup.
func TestReleased_SecretsAreSealed(t *testing.T) {
	t.Parallel()
	w := newSecretsWorld(t, harness.ReleasedBinary(t, preview7), 3)
	nodes := w.cluster.Nodes
	w.putTools()
	w.putOtherSecrets()
	w.tenant.Want(t, 200, "POST", "/v1/tools/tool.crm:refresh", nil)

	waiting := createRun(t, w.tenant.Client, "/call tool.guarded {}", nil)
	asks := harness.Poll(time.Minute, 20*time.Millisecond, func() bool {
		return w.tenant.Want(t, 200, "GET", "/v1/calls?run_id="+waiting, nil).Str("calls.0.tool_call_id") != ""
	})
	if found := w.inBackup(nodes[0]); !asks || len(found) != 3 {
		t.Fatalf("got a waiting call %t and secrets in %v, want true and the three fields of tools", asks, found)
	}

	before := w.toolETags()
	w.upgrade(nodes...)
	for _, n := range nodes {
		w.callTools(n)
	}
	w.awaitNone(w.inBackup)

	if after := w.toolETags(); !maps.Equal(after, before) {
		t.Errorf("got the ETags %v, want %v", after, before)
	}
	w.wantText(w.tenant.Want(t, 200, "GET", "/v1/tools/tool.travel", nil), `"warnings"`, false)
	approve(t, w.tenant.Client, waiting)
	w.callTools(nodes[2])
	w.cluster.Equal(t)

	if form.Long() { // the logs follow within a minute
		w.awaitNone(func(n *harness.Node) []string {
			return w.readable(harness.ReadFiles(t, filepath.Join(n.DataDir, "store")))
		})
	}
}

// toolETags returns the ETag of each tool.
func (w *secretsWorld) toolETags() map[string]string {
	etags := map[string]string{}
	for toolID := range w.tools {
		etags[toolID] = w.tenant.Want(w.T, 200, "GET", "/v1/tools/"+toolID, nil).Header.Get("ETag")
	}
	return etags
}

// TestReleased_IgnoredOAuth: an outside agent whose config.oauth Preview 6 has ignored keeps working
// without it, also after its secrets are sealed, until it is put again.
func TestReleased_IgnoredOAuth(t *testing.T) {
	t.Parallel()
	const path, ignored = "/v1/tools/tool.travel", "config.oauth is ignored"

	for name, oauth := range map[string]func(*secretsWorld) string{
		"a secret":  func(w *secretsWorld) string { return w.oauth("client_secret", w.mark("ToolConfig.oauth")) },
		"malformed": func(*secretsWorld) string { return `"yes"` },
		"a secret that looks sealed": func(w *secretsWorld) string {
			return w.oauth("client_secret", "AQ"+strings.Repeat("A", 20)+w.mark("ToolConfig.oauth"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newSecretsWorld(t, harness.ReleasedBinary(t, harness.SixthRelease), 1)
			n := w.cluster.Nodes[0]
			w.tenant.Want(t, 201, "PUT", path, w.outsideAgent(oauth(w)))
			w.tenant.Want(t, 200, "PUT", "/v1/agents/agt_fixture",
				harness.JSON(`{"agent":{"instructions":%q,"tool_ids":["tool.travel"]}}`, w.visible))

			check := func(isIgnored bool) {
				t.Helper()
				w.tenant.Want(t, 200, "POST", path+":refresh", nil)
				w.call(n, pollingCall)

				a := w.tenant.Want(t, 200, "GET", path, nil)
				w.wantText(a, ignored, isIgnored)
				w.wantText(a, "login_status", !isIgnored)
			}

			w.upgrade(n)
			check(true)

			w.awaitNone(w.inBackup)
			check(true)

			w.tenant.Want(t, 200, "PUT", path, w.outsideAgent(w.oauth("client_secret", w.clientSecret)))
			check(false)
		})
	}
}
