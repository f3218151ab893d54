package released_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// unencrypted is in the warning about a tool whose secrets aren't sealed yet.
const unencrypted = "stored unencrypted"

// TestSecrets_Backup puts a marker into every secret field of the API. Whoever has a backup, an export
// or the log must not be able to read one.
func TestSecrets_Backup(t *testing.T) {
	t.Parallel()
	w := newSecretsWorld(t, suite.Binary(t), 1)
	n := w.cluster.Nodes[0]
	w.putTools()
	w.putOtherSecrets()
	w.createSetupToken(n)

	sealKey, joinSecret := replaceSealKey(t, n, w.tenant.Root)
	w.note(sealKey, "AdminRekey.seal_key")
	w.note(joinSecret, "JoinSecret.secret")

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
				plan := n.Client(w.tenant.Key).Want(t, 200, "POST", "/v1/tools/tool.hook:plan", w.tools["tool.hook"])
				w.wantText(plan, unencrypted, true)

				put := n.Client(w.tenant.Key).Want(t, 200, "PUT", "/v1/tools/tool.hook", w.tools["tool.hook"])
				w.wantText(put, unencrypted, true)
				w.call(first, "tool.hook {}")
			}
			w.wantText(w.tenant.Want(t, 200, "GET", "/v1/tools/tool.hook", nil), unencrypted, true)

			const withoutSecrets = `{"tool":{"kind":"worker","config":{"queue":"jobs"}}}`
			w.wantText(w.tenant.Want(t, 200, "POST", "/v1/tools/tool.hook:plan", withoutSecrets), unencrypted, false)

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
