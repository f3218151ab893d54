package released_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	// The last releases that ignored an outside agent's config.oauth, and that stored headers unsealed.
	preview6 = "a7703fec"
	preview7 = "1fec6472"

	unencrypted = "stored unencrypted"
)

// TestSecrets_Backup puts a marker into every secret field of the API. Whoever has a backup, an export
// or the log must not be able to read one.
func TestSecrets_Backup(t *testing.T) {
	t.Parallel()
	w := newSecretsWorld(t, suite.Binary(t), 1)
	n := w.cluster.Nodes[0]
	w.putTools()
	w.putOtherSecrets()

	if got, want := slices.Sorted(maps.Keys(w.markers)), secretFields(t); !slices.Equal(got, want) {
		t.Errorf("every secret field needs a marker, or an entry in harmlessFields:\ngot  %v\nwant %v", got, want)
	}

	answers := []harness.Answer{
		w.tenant.Want(t, 200, "GET", "/v1/tools", nil),
		w.tenant.Want(t, 200, "GET", "/v1/tools/tool.crm.find", nil),
		w.tenant.Want(t, 200, "POST", "/v1/tools/tool.crm:refresh", nil),
		w.tenant.Want(t, 200, "POST", "/v1/tools/tool.travel:refresh", nil),
		w.tenant.Root.Want(t, 200, "GET", "/v1/admin/tenants/"+w.tenant.ID+"/export", nil),
	}
	for toolID, body := range w.tools {
		path := "/v1/tools/" + toolID
		plan := w.tenant.Want(t, 200, "POST", path+":plan", body)
		w.wantText(plan, `"unchanged"`, true)

		shown := w.tenant.Want(t, 200, "GET", path, nil)
		supplied := strings.Replace(string(shown.Body), `"kind":`, `"sealed_secrets":"AQID","ignores_oauth":true,"kind":`, 1)
		answers = append(answers, plan, shown, w.tenant.Want(t, 200, "PUT", path+"?keep_secrets=true", supplied))
	}
	w.callTools(n)

	shown := []byte(n.Output())
	for _, a := range answers {
		w.wantText(a, "sealed_secrets", false)
		w.wantText(a, unencrypted, false)
		shown = append(shown, a.Body...)
	}
	if found := w.readable(shown); len(found) > 0 {
		t.Errorf("got %v in responses or the log, want no secret", found)
	}
	if found := w.inBackup(n); len(found) > 0 {
		t.Errorf("got %v in the backup, want no secret", found)
	}
}

// TestReleased_SecretsAreSealed upgrades a cluster of Preview 7 member by member. Its tools must work
// throughout, keep their ETags and approvals, and finally leave no secret in a backup.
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

	for i, n := range nodes {
		w.upgrade(n)
		put := n.Client(w.tenant.Key).Want(t, 200, "PUT", "/v1/tools/tool.hook", w.tools["tool.hook"])
		w.wantText(put, unencrypted, true)

		w.callTools(n)
		w.callTools(nodes[(i+1)%len(nodes)])
	}

	before := w.shownTools()
	w.finalize()
	w.callTools(nodes[1])
	w.awaitNone(w.inBackup)

	if after := w.shownTools(); !maps.Equal(after, before) {
		t.Errorf("got the tools %v, want %v", after, before)
	}
	w.wantText(w.tenant.Want(t, 200, "GET", "/v1/tools/tool.travel", nil), `"warnings"`, false)
	approve(t, w.tenant.Client, waiting)
	w.callTools(nodes[2])
	w.cluster.Equal(t)

	if form.Long() { // the logs follow within a minute
		w.awaitNone(func(n *harness.Node) []string { return w.readable(harness.ReadFiles(t, filepath.Join(n.DataDir, "store"))) })
	}
}

// shownTools returns the ETag and the definition of each tool.
func (w *secretsWorld) shownTools() map[string]string {
	shown := map[string]string{}
	for toolID := range w.tools {
		a := w.tenant.Want(w.T, 200, "GET", "/v1/tools/"+toolID, nil)
		shown[toolID] = fmt.Sprint(a.Header.Get("ETag"), a.At("tool"))
	}
	return shown
}

// TestReleased_IgnoredOAuth: an outside agent whose config.oauth Preview 6 has ignored keeps working
// without it, before and after its secrets are sealed, until it is put again.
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
			w := newSecretsWorld(t, harness.ReleasedBinary(t, preview6), 1)
			n := w.cluster.Nodes[0]
			w.tenant.Want(t, 201, "PUT", path, w.outsideAgent(oauth(w)))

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

			w.finalize()
			w.awaitNone(w.inBackup)
			check(true)

			w.tenant.Want(t, 200, "PUT", path, w.outsideAgent(w.oauth("client_secret", w.clientSecret)))
			check(false)
		})
	}
}

// TestSecrets_WrongSealKey: a node with a wrong key neither seals with it, nor sends masks to a tool.
// What is put meanwhile works, and is sealed once every member has the right key.
func TestSecrets_WrongSealKey(t *testing.T) {
	t.Parallel()
	for _, members := range []int{1, 3} {
		t.Run(fmt.Sprint(members, " members"), func(t *testing.T) {
			t.Parallel()
			w := newSecretsWorld(t, suite.Binary(t), members)
			first, odd := w.cluster.Nodes[0], w.cluster.Nodes[members-1]
			w.putTools()

			rightKey, err := os.ReadFile(sealKeyPath(odd))
			must(t, err)
			w.restartWithWrongKey(odd)

			w.wantText(odd.Client(w.tenant.Key).Want(t, 503, "POST", "/v1/tools/tool.crm:refresh", nil), "can't decrypt", true)
			if members == 1 {
				events := journal(t, w.tenant.Client, createRun(t, w.tenant.Client, "/call tool.crm.find {}", nil))
				if got := strings.Join(events, "\n"); !strings.Contains(got, "can't decrypt the secrets") {
					t.Errorf("got %s, want a call that fails for the seal key", got)
				}
			}

			for _, n := range []*harness.Node{odd, first} {
				put := n.Client(w.tenant.Key).Want(t, 200, "PUT", "/v1/tools/tool.hook", w.tools["tool.hook"])
				w.wantText(put, unencrypted, true)
				w.call(first, "tool.hook {}")
			}
			w.wantText(w.tenant.Want(t, 200, "GET", "/v1/tools/tool.hook", nil), unencrypted, true)

			must(t, os.WriteFile(sealKeyPath(odd), rightKey, 0o600))
			w.upgrade(odd)
			w.awaitNone(w.inBackup)
			w.callTools(odd)
		})
	}
}

// restartWithWrongKey returns when the cluster has noticed the key, and the member has a leader.
func (w *secretsWorld) restartWithWrongKey(n *harness.Node) {
	n.Stop(w.T)
	must(w.T, os.WriteFile(sealKeyPath(n), []byte(strings.Repeat("A", 43)+"=\n"), 0o600))
	n.Launch(w.T)
	w.tenant.Close()

	admin := n.Client(w.tenant.Root.Key)
	noticed := harness.Poll(time.Minute, 50*time.Millisecond, func() bool {
		a, err := admin.Try(w.Context(), "GET", "/v1/admin/cluster", nil)
		return err == nil && a.Str("cluster.leader") != "" && bytes.Contains(a.Body, []byte("different seal key"))
	})
	if !noticed {
		w.Fatalf("the wrong key isn't reported:\n%s", n.Output())
	}
}
