package released_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// keyedRecords are a webhook, a model backend and a token endpoint, whose server demands a key in each URL.
type keyedRecords struct {
	*secretsWorld
	origin, key string
	// deliveries has the bodies that the webhook has got with the key.
	deliveries chan string
}

const (
	keyedWebhook = "/v1/webhooks/whk_keyed"
	keyedBackend = "/v1/admin/backends/keyed"
	keyedTool    = "/v1/tools/tool.shop"
)

func newKeyedRecords(t *testing.T, binary string) *keyedRecords {
	r := &keyedRecords{secretsWorld: newSecretsWorld(t, binary, 1), deliveries: make(chan string, 64)}
	r.key = "7q" + r.mark("url")

	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	r.origin = server.URL

	r.tenant.Want(t, 201, "PUT", keyedWebhook, r.webhook("/hook/"+r.key))
	r.tenant.Root.Want(t, 201, "PUT", keyedBackend, r.backend("/"+r.key+"/v1"))
	r.tenant.Root.Want(t, 200, "PUT", "/v1/admin/tiers/fast", `{"tier":{"models":["builtin/echo-1"]}}`)
	r.tenant.Want(t, 201, "PUT", keyedTool, r.tool("/token/"+r.key, r.clientSecret))
	r.tenant.Want(t, 200, "PUT", "/v1/agents/agt_fixture", `{"agent":{"tool_ids":["tool.shop"]}}`)
	return r
}

// ServeHTTP implements http.Handler.
func (r *keyedRecords) ServeHTTP(out http.ResponseWriter, in *http.Request) {
	out.Header().Set("Content-Type", "application/json")
	switch {
	case in.URL.Path == "/orders" && in.Header.Get("Authorization") == "Bearer issued":
		fmt.Fprint(out, `"accepted"`)
	case !strings.Contains(in.RequestURI, r.key):
		out.WriteHeader(http.StatusForbidden)
	case strings.HasPrefix(in.URL.Path, "/hook/"):
		body, _ := io.ReadAll(in.Body) // a truncated body matches no run
		r.deliveries <- string(body)
	case strings.HasPrefix(in.URL.Path, "/token/"):
		fmt.Fprint(out, `{"access_token":"issued","token_type":"bearer","expires_in":1}`)
	case in.URL.Path == "/"+r.key+"/v1/models":
		fmt.Fprint(out, `{"data":[{"id":"small"}]}`)
	case in.URL.Path == "/"+r.key+"/v1/embeddings":
		fmt.Fprint(out, `{"data":[{"index":0,"embedding":[1,0]}],"usage":{"prompt_tokens":1}}`)
	default:
		out.WriteHeader(http.StatusNotFound)
	}
}

func (r *keyedRecords) webhook(path string) string {
	return fmt.Sprintf(`{"webhook":{"url":%q}}`, r.origin+path)
}

func (r *keyedRecords) backend(path string) string {
	return fmt.Sprintf(`{"backend":{"kind":"vllm","url":%q,"model_settings":{"small":{"capabilities":["embed"]}}}}`, r.origin+path)
}

func (r *keyedRecords) tool(tokenPath, clientSecret string) string {
	return fmt.Sprintf(`{"tool":{"kind":"rest","config":{"url":%q,"operations":[{"name":"list","method":"GET","path":"/orders"}],
		"oauth":{"grant":"client_credentials","client_id":"agentos","client_secret":%q,"token_url":%q}}}}`,
		r.origin, clientSecret, r.origin+tokenPath)
}

// wantWorking checks that all three servers get their key.
func (r *keyedRecords) wantWorking() {
	r.Helper()
	r.call(r.cluster.Nodes[0], "tool.shop.list {}")
	r.tenant.Root.Want(r.T, 200, "POST", "/v1/embeddings", `{"model":"keyed/small","input":"a"}`)

	runID := createRun(r.T, r.tenant.Client, "Hello.", nil)
	for deadline := time.After(time.Minute); ; {
		select {
		case body := <-r.deliveries:
			if strings.Contains(body, runID) {
				return
			}
		case <-deadline:
			r.Fatalf("got %s, want a delivery", r.tenant.Want(r.T, 200, "GET", keyedWebhook+"/deliveries", nil).Body)
		}
	}
}

// shown returns what the API shows of the three records.
func (r *keyedRecords) shown() []harness.Answer {
	return []harness.Answer{
		r.tenant.Want(r.T, 200, "GET", keyedWebhook, nil),
		r.tenant.Want(r.T, 200, "GET", "/v1/webhooks", nil),
		r.tenant.Want(r.T, 200, "GET", keyedTool, nil),
		r.tenant.Want(r.T, 200, "GET", "/v1/tools", nil),
		r.tenant.Root.Want(r.T, 200, "GET", keyedBackend, nil),
		r.tenant.Root.Want(r.T, 200, "GET", "/v1/admin/backends", nil),
	}
}

func (r *keyedRecords) wantNoKey(answers ...harness.Answer) {
	r.Helper()
	for _, a := range answers {
		r.wantText(a, r.key, false)
		r.wantText(a, "sealed_url", false)
	}
}

// TestSecrets_URLsOfRecords checks that the key in the URL of a webhook, a backend or a token endpoint is
// neither shown nor stored, and that a masked key stands for the stored one only at the same address.
func TestSecrets_URLsOfRecords(t *testing.T) {
	t.Parallel()
	r := newKeyedRecords(t, suite.Binary(t))
	tenant, admin := r.tenant.Client, r.tenant.Root
	r.wantWorking()
	r.wantNoKey(r.shown()...)

	const mask = "********"
	for body, action := range map[string]string{
		r.webhook("/hook/" + r.key): "unchanged", r.webhook("/hook/" + mask): "unchanged", r.webhook("/hook/9" + r.key): "update",
	} {
		plan := tenant.Want(t, 200, "POST", keyedWebhook+":plan", body)
		r.wantText(plan, `"action":"`+action+`"`, true)
		r.wantNoKey(plan)
	}

	r.wantNoKey(
		tenant.Want(t, 200, "PUT", keyedWebhook, r.webhook("/hook/"+mask+"?lang=de")),
		admin.Want(t, 200, "PUT", keyedBackend, r.backend("/"+mask+"/v1")),
		admin.Want(t, 200, "PUT", keyedBackend, `{"backend":{"model_settings":{"small":{"capabilities":["embed"]}}}}`),
		admin.Want(t, 400, "PUT", keyedBackend, harness.JSON(`{"backend":{"url":"%s/%s/v2"}}`, r.origin, r.key)),
		tenant.Want(t, 200, "PUT", keyedTool, r.tool("/token/"+mask, "another secret")),
		tenant.Want(t, 200, "PUT", keyedTool+"?keep_secrets=true", r.tool("/token/"+mask, mask)),
	)
	r.wantWorking()

	elsewhere := strings.NewReplacer("127.0.0.1", "127.0.0.2")
	for _, refused := range []harness.Answer{
		tenant.Want(t, 400, "PUT", "/v1/webhooks/whk_new", r.webhook("/hook/"+mask)),
		tenant.Want(t, 400, "PUT", keyedWebhook, r.webhook("/other/"+mask)),
		tenant.Want(t, 400, "PUT", keyedWebhook, elsewhere.Replace(r.webhook("/hook/"+mask))),
		admin.Want(t, 400, "PUT", "/v1/admin/backends/new", r.backend("/"+mask+"/v1")),
		admin.Want(t, 400, "PUT", keyedBackend, elsewhere.Replace(r.backend("/"+mask+"/v1"))),
		tenant.Want(t, 400, "PUT", keyedTool, r.tool("/other/"+mask, r.clientSecret)),
	} {
		r.wantText(refused, "must have the real secret", true)
	}

	listed := admin.Want(t, 200, "GET", "/v1/admin/cluster/secrets", nil)
	r.wantText(listed, `"webhook_url"`, true)
	r.wantText(listed, `"backend_url"`, true)

	export := admin.Want(t, 200, "GET", "/v1/admin/tenants/"+r.tenant.ID+"/export", nil)
	r.wantText(export, `"webhook.put"`, true)
	r.wantNoKey(export)

	n := r.cluster.Nodes[0]
	if found := r.readable(append(harness.ReadFiles(t, n.DataDir), n.Output()...)); len(found) > 0 {
		t.Errorf("got %v in the node's files or its log, want no secret", found)
	}
}

// TestReleased_URLsOfRecordsAreSealed upgrades a node of Preview 10, which has stored those keys unsealed.
func TestReleased_URLsOfRecordsAreSealed(t *testing.T) {
	t.Parallel()
	r := newKeyedRecords(t, harness.ReleasedBinary(t, harness.LatestRelease))
	n := r.cluster.Nodes[0]
	before := r.tenant.Want(t, 200, "GET", keyedWebhook, nil).Header.Get("ETag")

	// What this release puts before finalising still works after a rollback.
	released := n.Binary
	r.upgrade(n)
	r.tenant.Want(t, 201, "PUT", "/v1/webhooks/whk_later", r.webhook("/hook/"+r.key))
	r.tenant.Want(t, 200, "PUT", keyedTool, r.tool("/token/"+r.key, r.clientSecret))
	n.Stop(t)
	n.Binary = released
	n.Launch(t)
	n.AwaitReady(t)
	r.tenant.Close()
	r.tenant.Root.Close()
	r.wantText(r.tenant.Want(t, 200, "GET", "/v1/webhooks/whk_later", nil), r.key, true)
	r.wantWorking()

	r.upgrade(n)
	r.tenant.Root.Want(t, 200, "POST", "/v1/admin/cluster:finalize", nil)
	isMasked := func() bool {
		for _, a := range r.shown() {
			if strings.Contains(string(a.Body), r.key) {
				return false
			}
		}
		return true
	}
	harness.Poll(time.Minute, 100*time.Millisecond, isMasked)
	r.wantNoKey(r.shown()...)

	if after := r.tenant.Want(t, 200, "GET", keyedWebhook, nil).Header.Get("ETag"); after != before {
		t.Errorf("got the ETag %s, want %s", after, before)
	}
	r.wantWorking()
}
