package released_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// postToSocket sends a request to a node's socket, and returns the body of a successful response.
func postToSocket(t *testing.T, n *harness.Node, path string, body []byte) []byte {
	t.Helper()
	dir, err := os.Open(n.DataDir) // its path may be too long for a socket's address
	must(t, err)
	defer dir.Close()

	socket := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", fmt.Sprintf("/proc/self/fd/%d/admin.sock", dir.Fd()))
	}}
	defer socket.CloseIdleConnections()

	response, err := (&http.Client{Transport: socket}).Post("http://node"+path, "application/json", bytes.NewReader(body))
	must(t, err)
	defer response.Body.Close()

	text, _ := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		t.Fatalf("%s: got %d %s, want success", path, response.StatusCode, text)
	}
	return text
}

// replaceSealKey gives the only member of a cluster a new seal key, and waits until the cluster has
// replaced its other secrets. It returns the key, and the node's new join secret.
func replaceSealKey(t *testing.T, n *harness.Node, admin *harness.Client) (key, joinSecret string) {
	t.Helper()
	raw := make([]byte, 32)
	_, _ = rand.Read(raw) // it never fails
	key = base64.StdEncoding.EncodeToString(raw)

	must(t, os.WriteFile(sealKeyPath(n), []byte(key), 0o600))
	request := harness.JSON(`{"seal_key":%q,"force":true,"issue_join_secret":true}`, key)
	response := harness.Decode(postToSocket(t, n, "/v1/admin:rekey", request))
	want := fmt.Sprintf(`"seal_key":{"fingerprint":%q`, harness.At(response, "fingerprint"))

	var status string
	isDone := func() bool {
		status = string(admin.Want(t, 200, "GET", "/v1/admin/cluster", nil).Body)
		return strings.Contains(status, want) && strings.Contains(status, `"exposed":[],"old_node_keys":[]`)
	}
	if !harness.Poll(2*time.Minute, 50*time.Millisecond, isDone) {
		t.Fatalf("got %s, want a completed replacement\n%s", status, n.Output())
	}
	return key, fmt.Sprint(harness.At(response, "join_secret"))
}

// listedSecrets returns the rows of the list of secrets as "KIND ID EXPOSED", without API keys.
func listedSecrets(t *testing.T, admin *harness.Client) (rows []string) {
	t.Helper()
	list := harness.Decode(admin.Want(t, 200, "GET", "/v1/admin/cluster/secrets", nil).Body)
	for _, row := range harness.At(list, "secrets").([]any) {
		kind := harness.At(row, "kind")
		if kind != "api_key" && kind != "admin_key" {
			rows = append(rows, fmt.Sprint(kind, " ", harness.At(row, "id"), " ", harness.At(row, "exposed")))
		}
	}

	slices.Sort(rows)
	return rows
}

// firstGenerationValues returns the values in a backup that the cluster's first seal key has encrypted.
func firstGenerationValues(backup []byte) map[string]bool {
	values := map[string]bool{}
	for _, match := range regexp.MustCompile(`sealed\w*":\[?"(A[Q-Za-f][A-Za-z0-9+/=]{36,})"`).FindAllSubmatch(backup, -1) {
		values[string(match[1])] = true
	}
	return values
}

// TestRekey_Secrets stores a secret of each kind before a replacement of the seal key, and again afterwards.
// Both must work. The list must mark exactly the earlier ones, and the old key must encrypt no later one.
func TestRekey_Secrets(t *testing.T) {
	t.Parallel()
	w := newSecretsWorld(t, suite.Binary(t), 1)
	n, admin := w.cluster.Nodes[0], w.tenant.Root
	w.putTools()
	w.putOtherSecrets()
	w.callTools(n)

	wantList := func(exposed bool, except ...string) {
		t.Helper()
		var want []string
		for _, row := range []string{
			"backend_headers own", "backend_key own", "backup_target far", "file_bucket buckets", "tool tool.crm", "tool tool.guarded",
			"tool tool.hook", "tool tool.shop", "tool tool.signed", "tool tool.travel", "tool_tokens tool.shop", "tool_tokens tool.travel",
			"trigger sch_event", "webhook whk_one",
		} {
			want = append(want, fmt.Sprint(row, " ", exposed != slices.Contains(except, row)))
		}
		if got := listedSecrets(t, admin); !slices.Equal(got, want) {
			t.Fatalf("got  %q\nwant %q", got, want)
		}
	}
	wantList(false)

	replaceSealKey(t, n, admin)
	earlier := firstGenerationValues(n.DecryptedBackup(t, admin))
	if len(earlier) < 10 {
		t.Fatalf("got %d encrypted values in the backup, want the search to find all earlier secrets", len(earlier))
	}

	w.callTools(n)
	wantList(true)

	// Edits that keep the secrets encrypt them anew, but don't replace them.
	for toolID := range w.tools {
		path := "/v1/tools/" + toolID
		w.tenant.Want(t, 200, "PUT", path, string(w.tenant.Want(t, 200, "GET", path, nil).Body))
	}
	w.tenant.Want(t, 200, "POST", "/v1/tools/tool.travel:refresh", nil)
	admin.Want(t, 200, "PUT", "/v1/admin/file-bucket", harness.JSON(`{"file_bucket":{"s3":{"endpoint":%q,"region":"test",
		"bucket":"buckets","prefix":"FileBucketPut.file_bucket/","access_key_id":"a"}}}`, w.url))
	w.callTools(n)
	wantList(true, "tool_tokens tool.shop", "tool_tokens tool.travel") // a put drops the tokens of client credentials

	// Neither do puts that repeat the secrets, as "apply" sends them.
	putAll := func(replacements ...string) {
		for toolID, body := range w.tools {
			w.tenant.Want(t, 200, "PUT", "/v1/tools/"+toolID, strings.NewReplacer(replacements...).Replace(body))
		}
		w.putReplaceableSecrets()
		w.callTools(n)
	}
	w.repeatsMarkers = true
	putAll()
	wantList(true, "tool_tokens tool.shop", "tool_tokens tool.travel")

	var replacements []string
	for _, secret := range []*string{&w.header, &w.signingSecret, &w.clientSecret} {
		former := *secret
		*secret = harness.Marker()
		replacements = append(replacements, former, *secret)
	}

	w.repeatsMarkers = false
	w.tenant.Want(t, 204, "DELETE", "/v1/webhooks/whk_one", nil)
	putAll(replacements...)
	wantList(false, "tool tool.signed") // it keeps its private key

	for value := range firstGenerationValues(n.DecryptedBackup(t, admin)) { // the store's files may still have earlier values
		if !earlier[value] {
			t.Errorf("got the later value %s in a new backup, want none that the old key decrypts", value)
		}
	}
}

// forgetOwnCA removes the fields from the recorded responses that a new CA changes: its fingerprint, and
// the countersignature of a receipt, which is renewed until the peer has taken it.
func (m manifest) forgetOwnCA(t *testing.T) {
	for i, r := range m.Reads {
		response, isObject := harness.Decode([]byte(r.Body)).(map[string]any)
		if !isObject {
			continue
		}

		for _, field := range []string{"ca_fingerprint", "signatures", "proof"} {
			delete(response, field)
		}

		body, err := json.Marshal(response)
		must(t, err)
		m.Reads[i].Body = string(body)
	}
}

// checkAfterTwoRekeys replaces the seal key of a fixture twice, and restarts the node with only the last
// key. All records, secrets and bucket files must open, and each backup must verify with its own key alone.
func checkAfterTwoRekeys(t *testing.T, n *harness.Node, admin *harness.Client, check func()) {
	dir := t.TempDir()
	backUp := func(number int) {
		key, err := os.ReadFile(sealKeyPath(n))
		must(t, err)
		must(t, os.WriteFile(fmt.Sprint(dir, "/key", number), key, 0o600))
		must(t, os.WriteFile(fmt.Sprint(dir, "/backup", number), admin.Backup(t), 0o600))
	}

	backUp(0)
	for number := 1; number <= 2; number++ {
		replaceSealKey(t, n, admin)
		backUp(number)
	}

	n.Stop(t)
	n.Launch(t)
	n.AwaitReady(t)
	check()

	for backup := range 3 {
		for key := range 3 {
			out := harness.Command(t, time.Minute, dir, nil, suite.Binary(t), "restore", "--from", fmt.Sprint("backup", backup),
				"--seal-key-file", fmt.Sprint("key", key), "--data-dir", fmt.Sprint("data", backup, key))
			if (out.Code == 0) != (key == backup) {
				t.Errorf("backup %d with key %d: got %+v, want only its own key to restore it", backup, key, out)
			}
		}
	}
}
