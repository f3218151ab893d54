package released_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/harness"
)

// secretsWorld is a cluster with markers for secrets, and a server for its tools that demands them.
type secretsWorld struct {
	*testing.T
	cluster *harness.Cluster
	tenant  *harness.Tenant
	url     string
	// released says that the cluster has started with a released binary.
	released bool

	// markers are the secrets by their fields. visible is no secret, and shows that a search can succeed.
	markers map[string][]string
	visible string
	// repeatsMarkers makes mark return a field's latest marker again.
	repeatsMarkers bool

	header, signingSecret, clientSecret string
	// tools are the bodies of puts by the tools' ids.
	tools map[string]string
}

func newSecretsWorld(t *testing.T, binary string, members int) *secretsWorld {
	w := &secretsWorld{T: t, markers: map[string][]string{}, visible: harness.Marker()}
	w.released = binary != suite.Binary(t)
	w.header = w.mark("ToolConfig.headers")
	w.signingSecret = w.mark("ToolConfig.signing_secret")
	w.clientSecret = w.mark("ToolConfig.oauth")
	w.serve()

	w.cluster = harness.NewCluster(t, binary, &starter, members, "--tool-networks=127.0.0.0/8")
	w.tenant = harness.NewTenant(t, w.cluster.Admin(t, 0), nil)
	w.tenant.Want(t, 201, "PUT", "/v1/agents/agt_fixture", harness.JSON(`{"agent":{"instructions":%q,
		"tool_ids":["tool.hook","tool.guarded","tool.crm","tool.shop","tool.travel"]}}`, w.visible))
	return w
}

// mark returns a new marker for a field.
func (w *secretsWorld) mark(field string) string {
	if w.repeatsMarkers {
		former := w.markers[field]
		return former[len(former)-1]
	}
	return w.note(harness.Marker(), field)
}

// note records a secret as the marker of the fields that carry it.
func (w *secretsWorld) note(secret string, fields ...string) string {
	w.Helper()
	if len(secret) < 20 {
		w.Fatalf("got %q for %v, want a secret", secret, fields)
	}

	for _, field := range fields {
		w.markers[field] = append(w.markers[field], secret)
	}
	return secret
}

func (w *secretsWorld) serve() {
	accessToken := w.mark("ToolConfig.oauth")
	outside := new(a2aserver.Agent)
	mux := http.NewServeMux()

	respond := func(pattern string, body func(*http.Request) (text string, allowed bool)) {
		mux.HandleFunc(pattern, func(out http.ResponseWriter, r *http.Request) {
			text, allowed := body(r)
			if !allowed {
				out.WriteHeader(http.StatusForbidden)
				return
			}
			out.Header().Set("Content-Type", "application/json")
			fmt.Fprint(out, text)
		})
	}

	respond("/hook", func(r *http.Request) (string, bool) { return `"refund accepted"`, w.hasHeader(r) && w.isSigned(r) })
	respond("/orders", func(r *http.Request) (string, bool) {
		return `"accepted"`, w.hasHeader(r) && r.Header.Get("Authorization") == "Bearer "+accessToken
	})
	respond("/token", func(r *http.Request) (string, bool) {
		_, secret, _ := r.BasicAuth()
		known := secret == w.clientSecret || r.PostFormValue("client_secret") == w.clientSecret
		return `{"access_token":"` + accessToken + `","token_type":"bearer","expires_in":1}`, known
	})
	respond("/card.json", func(r *http.Request) (string, bool) {
		return a2aserver.Card("Books trips.", "http://"+r.Host+"/rpc"), w.hasHeader(r)
	})
	respond("/v1/models", func(*http.Request) (string, bool) { return `{"data":[{"id":"small"}]}`, true })

	mux.HandleFunc("/rpc", func(out http.ResponseWriter, r *http.Request) {
		if !w.hasHeader(r) {
			out.WriteHeader(http.StatusForbidden)
			return
		}
		outside.ServeHTTP(out, r)
	})
	mux.Handle("/buckets/", new(s3server.Bucket))

	server := httptest.NewServer(mux)
	w.Cleanup(server.Close)
	w.url = server.URL
}

// headerValue has characters that JSON encoders may escape.
func (w *secretsWorld) headerValue() string { return "<&> " + w.header }

func (w *secretsWorld) hasHeader(r *http.Request) bool {
	return r.Header.Get("X-Key") == w.headerValue()
}

func (w *secretsWorld) isSigned(r *http.Request) bool {
	body, _ := io.ReadAll(r.Body) // a truncated body fails the check
	mac := hmac.New(sha256.New, []byte(w.signingSecret))
	fmt.Fprintf(mac, "%s.%s", r.Header.Get("X-AgentOS-Timestamp"), body)
	return r.Header.Get("X-AgentOS-Signature") == fmt.Sprintf("v1=%x", mac.Sum(nil))
}

// outsideAgent returns the body of a put for a tool of kind a2a.
func (w *secretsWorld) outsideAgent(oauth string) string {
	return fmt.Sprintf(`{"tool":{"kind":"a2a","config":{"url":"%s/card.json","headers":{"X-Key":%q},
		"max_data_classification":"confidential","oauth":%s}}}`, w.url, w.headerValue(), oauth)
}

func (w *secretsWorld) oauth(field, secret string) string {
	return fmt.Sprintf(`{"grant":"client_credentials","client_id":"agentos",%q:%q,"token_url":"%s/token"}`, field, secret, w.url)
}

func (w *secretsWorld) privateKey() string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(w.T, err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	must(w.T, err)

	text := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	w.note(strings.Split(text, "\n")[2][:26], "ToolConfig.oauth")
	return text
}

// putTools stores tools of all kinds with secrets. A released node also gets secrets in members
// that their kinds ignore, which the current node refuses.
func (w *secretsWorld) putTools() {
	crm := mcpserver.Start(w.T, mcpserver.Latest, mcpserver.Tool{
		Name: "find", Call: func(_ http.ResponseWriter, r *http.Request, _ mcpserver.Call) any {
			return mcpserver.Text(map[bool]string{true: "accepted", false: "refused"}[w.hasHeader(r)])
		},
	})

	headers := fmt.Sprintf(`{"X-Key": %q, "Accept-Language": "en"}`, w.headerValue())
	var ignored, ignoredByHook string
	headersField := "headers"
	if w.released {
		ignored = fmt.Sprintf(`,"headers":%s,"signing_secret":%q`, headers, w.signingSecret)
		ignoredByHook = fmt.Sprintf(`, "header":{"X-Key":%q}, "oauth":%s`,
			w.mark("ToolConfig.headers"), w.oauth("client_secret", w.mark("ToolConfig.oauth")))
		headersField = "Headers"
	}
	hook := fmt.Sprintf(`{"url":"%s/hook", "signing_secret":%q, "headers":%s%s}`,
		w.url, w.signingSecret, headers, ignoredByHook)
	rest := func(oauth string) string {
		return fmt.Sprintf(`{"tool":{"kind":"rest","config":{"url":%q,"headers":%s,"oauth":%s,
			"operations":[{"name":"list","description":"Lists orders.","method":"GET","path":"/orders"}]}}}`, w.url, headers, oauth)
	}

	w.tools = map[string]string{
		"tool.hook":    `{"tool":{"kind":"http","config":` + hook + `}}`,
		"tool.guarded": `{"tool":{"kind":"http","approval":"always","config":` + hook + `}}`,
		"tool.crm":     `{"tool":{"kind":"mcp","config":{"url":"` + crm.URL + `","` + headersField + `":` + headers + `}}}`,
		"tool.shop":    rest(w.oauth("client_secret", w.clientSecret)),
		"tool.signed":  rest(w.oauth("private_key", w.privateKey())),
		"tool.travel":  w.outsideAgent(w.oauth("client_secret", w.clientSecret)),
		"tool.office":  `{"tool":{"kind":"worker","config":{"queue":"office"` + ignored + `}}}`,
		"tool.helper":  `{"tool":{"kind":"agent","config":{"agent_id":"agt_fixture"` + ignored + `}}}`,
		"tool.notes":   `{"tool":{"kind":"search","config":{"namespace":"notes"` + ignored + `}}}`,
	}
	for toolID, body := range w.tools {
		w.tenant.Want(w.T, 201, "PUT", "/v1/tools/"+toolID, body)
	}

	w.tenant.Want(w.T, 201, "PUT", "/v1/tools/tool.gone",
		harness.JSON(`{"tool":{"kind":"http","config":{"url":%q,"signing_secret":%q}}}`, w.url, w.mark("ToolConfig.signing_secret")))
	w.tenant.Want(w.T, 204, "DELETE", "/v1/tools/tool.gone", nil)
}

func (w *secretsWorld) send(c *harness.Client, method, path, format string, args ...any) harness.Answer {
	w.Helper()
	a := c.Do(w.T, method, path, harness.JSON(format, args...), "Idempotency-Key", rand.Text())
	if a.Status/100 != 2 {
		w.Fatalf("%s %s: got %d %s, want success", method, path, a.Status, a.Body)
	}
	return a
}

// putReplaceableSecrets fills the secret fields of stored resources other than tools.
func (w *secretsWorld) putReplaceableSecrets() {
	send := w.send
	s3 := func(schema string) string {
		return fmt.Sprintf(`{"endpoint":%q,"region":"test","bucket":"buckets","prefix":"%s/","access_key_id":"a",
			"secret_access_key":%q,"session_token":%q}`,
			w.url, schema, w.mark(schema+".s3.secret_access_key"), w.mark(schema+".s3.session_token"))
	}
	admin, tenant := w.tenant.Root, w.tenant.Client

	send(tenant, "PUT", "/v1/schedules/sch_event", `{"schedule":{"event":{"verify":"bearer","secret":%q},
		"run_request":{"agent_id":"agt_fixture","input":{"text":"Go."}}}}`, w.mark("ScheduleEvent.secret"))
	send(admin, "PUT", "/v1/admin/backends/own", `{"backend":{"kind":"vllm","url":"%s/v1","key":%q,"headers":{"x-team":%q}},
		"tenants":[]}`, w.url, w.mark("BackendPut.backend.key"), w.mark("BackendPut.backend.headers"))
	send(admin, "PUT", "/v1/admin/tiers/fast", `{"tier":{"models":["builtin/echo-1"]}}`)
	send(admin, "PUT", "/v1/admin/file-bucket", `{"file_bucket":{"s3":%s}}`, s3("FileBucketPut.file_bucket"))
	send(admin, "PUT", "/v1/admin/backup-targets/far", `{"backup_target":{"s3":%s}}`, s3("BackupTargetPut.backup_target"))

	webhook := send(tenant, "PUT", "/v1/webhooks/whk_one", `{"webhook":{"url":%q,"events":["agentos.run.failed"]}}`, w.url)
	if webhook.Status == http.StatusCreated {
		w.note(webhook.Str("webhook.secret"), "Webhook.secret")
	}
}

// putOtherSecrets fills the secret fields that don't belong to tools.
func (w *secretsWorld) putOtherSecrets() {
	send, admin := w.send, w.tenant.Root
	w.putReplaceableSecrets()
	send(admin, "POST", "/v1/admin/issuers:explain", `{"token":%q}`, w.mark("TokenExplain.token"))

	key := send(admin, "POST", "/v1/admin/tenants/"+w.tenant.ID+"/keys", `{"principal_id":"svc_one"}`)
	w.note(key.Str("key.secret"), "IssuedKey.secret")
	w.note(harness.NewSeller(w.T, admin, nil).Customer(w.T, "tnt_smith").Key, "CustomerAccess.secret")
	w.note(admin.Key, "ClusterInitAnswer.admin_key")

	invitation := send(admin, "POST", "/v1/federation/peerings", `{"ttl_seconds":600}`)
	w.note(invitation.Str("token"), "PeeringCreatedAnswer.token", "PeeringWish.token")

	token := send(admin, "POST", "/v1/admin/cluster/join-tokens", `{}`)
	w.note(token.Str("join_token.token"), "JoinTokenAnswer.join_token.token", "ClusterJoinRequest.token")

	secret := send(admin, "POST", "/v1/admin/cluster/join-secrets", `{"nodes":["stk_later"]}`)
	w.note(secret.Str("join_secret.secret"), "JoinSecret.secret", "ClusterJoinRequest.secret", "ClusterInitRequest.secret")

	sealKey, err := os.ReadFile(sealKeyPath(w.cluster.Nodes[0]))
	must(w.T, err)
	w.note(string(sealKey), "ClusterJoinAnswer.seal_key")
}

func sealKeyPath(n *harness.Node) string { return filepath.Join(n.DataDir, "trust", "seal.key") }

// call checks that a tool's server accepts a call that is made through a member.
func (w *secretsWorld) call(n *harness.Node, call string) {
	w.Helper()
	c := n.Client(w.tenant.Key)
	defer c.Close()

	events := c.Journal(w.T, createRun(w.T, c, "/call "+call, nil))
	accepted := func(e harness.Event) bool {
		return e.Type == "agentos.tool.call.completed" && strings.Contains(e.Raw, "accepted")
	}
	if !slices.ContainsFunc(events, accepted) {
		w.Fatalf("%s at %s: got %v, want an accepted call", call, n.Name, events)
	}
}

// pollingCall makes the leader poll the outside agent.
const pollingCall = `tool.travel {"text":"done accepted"}`

func (w *secretsWorld) callTools(n *harness.Node) {
	w.Helper()
	for _, call := range []string{"tool.hook {}", "tool.crm.find {}", "tool.shop.list {}", pollingCall} {
		w.call(n, call)
	}
}

// readable returns the fields whose markers are in data.
func (w *secretsWorld) readable(data []byte) (fields []string) {
	w.Helper()
	for _, field := range slices.Sorted(maps.Keys(w.markers)) {
		if slices.ContainsFunc(w.markers[field], func(marker string) bool { return harness.HasMarker(data, marker) }) {
			fields = append(fields, field)
		}
	}
	return fields
}

// inBackup returns the fields whose markers are in a new backup of a member.
func (w *secretsWorld) inBackup(n *harness.Node) []string {
	w.Helper()
	admin := n.Client(w.tenant.Root.Key)
	defer admin.Close()

	backup := n.DecryptedBackup(w.T, admin)
	if !harness.HasMarker(backup, w.visible) {
		w.Fatal("the search doesn't find an agent's instructions in the backup")
	}
	return w.readable(backup)
}

// awaitNone waits until a search finds no marker at any member.
func (w *secretsWorld) awaitNone(search func(*harness.Node) []string) {
	w.Helper()
	for _, n := range w.cluster.Nodes {
		var found []string
		clean := harness.Poll(3*time.Minute, 500*time.Millisecond, func() bool {
			found = search(n)
			return len(found) == 0
		})
		if !clean {
			w.Fatalf("%s: got readable secrets in %v, want none:\n%s", n.Name, found, n.Output())
		}
	}
}

// upgrade stops the members, and then starts them with today's binary.
func (w *secretsWorld) upgrade(members ...*harness.Node) {
	w.Helper()
	for _, n := range members {
		n.Stop(w.T)
	}
	for _, n := range members {
		n.Binary = suite.Binary(w.T)
		n.Launch(w.T)
	}
	for _, n := range members {
		n.AwaitReady(w.T)
	}

	w.cluster.AwaitVoters(w.T, len(w.cluster.Nodes))
	w.tenant.Close()
	w.tenant.Root.Close()
}

func (w *secretsWorld) wantText(a harness.Answer, text string, want bool) {
	w.Helper()
	if strings.Contains(string(a.Body), text) != want {
		w.Errorf("got %s, want %q in it: %t", a.Body, text, want)
	}
}
