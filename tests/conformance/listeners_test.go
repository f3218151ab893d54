package conformance_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/conformance"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/harness"
)

// listenerClient is a client for one of a node's listeners for other nodes. It can present a node's certificate.
type listenerClient struct {
	*world
	base string
	cert *tls.Certificate // nil to present none
	http *http.Client
}

func (w *world) listener(t *testing.T, base string, cert *tls.Certificate, protocols ...string) *listenerClient {
	t.Helper()
	conf := &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13, NextProtos: protocols} // the server's identity doesn't matter
	if cert != nil {
		conf.Certificates = []tls.Certificate{*cert}
	}
	transport := &http.Transport{TLSClientConfig: conf, DisableKeepAlives: true, ExpectContinueTimeout: soon}
	if len(protocols) > 0 && protocols[0] != "http/1.1" { // net/http refuses this protocol, which is plain HTTP
		transport = &http.Transport{DisableKeepAlives: true, ExpectContinueTimeout: soon, DialTLSContext: (&tls.Dialer{Config: conf}).DialContext}
	}
	t.Cleanup(transport.CloseIdleConnections)
	return &listenerClient{world: w, base: base, cert: cert, http: &http.Client{Transport: transport, Timeout: soon}}
}

// named returns the operation with the given method and path template, whichever listener serves it.
func (w *world) named(t *testing.T, name string) *conformance.Operation {
	t.Helper()
	for _, o := range conformance.All(w.judge.Docs) {
		if key(o) == name {
			return o
		}
	}
	t.Fatalf("no document has %s", name)
	return nil
}

// want sends a request, checks the response against the documents, and fails the test unless it has the given status.
func (d *listenerClient) want(t *testing.T, status int, name string, r request, token string) harness.Answer {
	t.Helper()
	o := d.named(t, name)
	var body io.Reader
	switch b := r.body.(type) {
	case nil:
	case string:
		body = strings.NewReader(b)
	default:
		raw, err := json.Marshal(b)
		if err != nil {
			t.Fatal(err)
		}
		body = bytes.NewReader(raw)
	}
	req, err := http.NewRequestWithContext(context.Background(), o.Method, d.base+r.path(o), body)
	if err != nil {
		t.Fatal(err)
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Expect", "100-continue") // so that no oversized body is sent to a connection that the server closes
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	for i := 0; i+1 < len(r.headers); i += 2 {
		req.Header.Set(r.headers[i], r.headers[i+1])
	}
	resp, err := d.http.Do(req)
	if err != nil {
		t.Fatalf("%s: %v", o.Place(), err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("%s: %v", o.Place(), err)
	}
	a := d.judged(t, o, harness.Answer{Status: resp.StatusCode, Header: resp.Header, Body: raw})
	if a.Status != status {
		t.Errorf("%s: %d, want %d: %.300s", o.Place(), a.Status, status, a.Body)
	}
	return a
}

// token creates the token that globex's node sends with requests for the demo tenant. It follows the wire contract only,
// and uses none of the node's code.
func (d *listenerClient) token(t *testing.T, from, to harness.Answer, scope string) string {
	t.Helper()
	sum := sha256.Sum256(d.cert.Certificate[0])
	name := "spiffe://" + from.Str("peer.trust_domain") + "/node/" + from.Str("peer.stack_id")
	part := func(v any) string {
		raw, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return base64.RawURLEncoding.EncodeToString(raw)
	}
	signed := part(object{"alg": "ES256", "typ": "JWT"}) + "." + part(object{
		"iss": from.Str("peer.trust_domain"), "sub": "usr_ann", "aud": to.Str("peer.cluster_id"), "iat": time.Now().Unix(), "exp": time.Now().Unix() + 50,
		"jti": fresh("jti"), "tenant_id": "tnt_demo", "caller_tenant_id": "tnt_demo", "scope": scope, "policy_context": object{}, "hops": 2,
		"cnf": object{"x5t#S256": base64.RawURLEncoding.EncodeToString(sum[:])}, "act": object{"sub": name, "cluster_id": from.Str("peer.cluster_id")},
	})
	digest := sha256.Sum256([]byte(signed))
	r, s, err := ecdsa.Sign(rand.Reader, d.cert.PrivateKey.(*ecdsa.PrivateKey), digest[:])
	if err != nil {
		t.Fatal(err)
	}
	return signed + "." + base64.RawURLEncoding.EncodeToString(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
}

// forwardedRun returns the request body with which a peer forwards a run of the demo tenant.
func forwardedRun(from harness.Answer, id string) object {
	return object{"forward": object{
		"target_selector": object{}, "run_request": object{"agent_id": "agt_sample_echo_v1", "input": object{"type": "text", "text": "/say from afar"}},
		"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
		"origin": object{
			"cluster_id": from.Str("peer.cluster_id"), "stack_id": from.Str("peer.stack_id"), "tenant_id": "tnt_demo", "run_id": id, "attempt": 1, "remaining_ms": 60_000,
			"journal": []any{object{"event": object{
				"event_id": fresh("evt"), "sequence": 1, "time": "2026-11-25T08:00:00Z", "type": "agentos.run.created", "tenant_id": "tnt_demo", "agent_id": "agt_sample_echo_v1",
				"run_id": id, "step_id": nil, "trace": object{"traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "span_id": "b7ad6b7169203331"},
				"payload": object{"status": "queued"},
			}}},
		},
	}}
}

// TestAnswers_FederationListener sends requests for every operation of the federation listener as another organisation's
// node, and checks the responses against the documents, like those of the API.
//
// Requirements: Q1.
func TestAnswers_FederationListener(t *testing.T) {
	w := newWorld(t)
	d := suite.Shared(t)
	globex := d.Org(t, "globex")
	from := harness.NewClient(globex.Nodes[0].APIURL, globex.Key(t, "", "platform_admin")).Want(t, 200, "GET", "/v1/peer/info", nil)
	to := w.Root.Want(t, 200, "GET", "/v1/peer/info", nil)
	at := w.listener(t, d.Node().FederationURL, globex.Nodes[0].Certificate(t), "http/1.1")
	stranger := w.listener(t, d.Node().FederationURL, nil, "http/1.1")
	all := "runs:create runs:read runs:cancel events:read events:ingest"

	peering := "/v1/federation/peerings/" + w.peering
	exports := w.Root.Want(t, 200, "GET", peering, nil).At("peering.exports")
	t.Cleanup(func() { w.Root.Want(t, 200, "PUT", peering+"/exports", object{"exports": exports}) })
	w.Root.Want(t, 200, "PUT", peering+"/exports", object{"exports": []object{
		{"tenant_id": "tnt_demo", "local_tenant_id": "tnt_demo", "scopes": strings.Fields(all + " agents:read tools:invoke")},
	}})

	for _, name := range []string{"GET /v1/peer/info", "GET /v1/federation/peer", "GET /v1/peer/capabilities", "GET /v1/federation/peer/capabilities"} {
		tag := at.want(t, 200, name, request{}, "").Header.Get("ETag")
		at.want(t, 304, name, request{headers: []string{"If-None-Match", tag}}, "")
		stranger.want(t, 401, name, request{}, "")
	}
	at.want(t, 200, "GET /v1/federation/health", request{}, "")
	at.want(t, 200, "GET /v1/peer/offers", request{query: "tenant_id=tnt_demo"}, "")
	at.want(t, 400, "GET /v1/peer/offers", request{}, "")
	stranger.want(t, 401, "GET /v1/peer/offers", request{}, "")
	stranger.want(t, 401, "GET /v1/peer/cards", request{}, "")
	w.delivers(t, at, stranger, from)

	const forward = "POST /v1/federation/runs:forward"
	id := fresh("run")
	body := forwardedRun(from, id)
	stranger.want(t, 401, forward, request{body: body}, "")
	at.want(t, 401, forward, request{body: body}, "")
	at.want(t, 401, forward, request{body: body}, "no.token.atall")
	at.want(t, 403, forward, request{body: body}, at.token(t, from, to, "runs:read"))
	at.want(t, 400, forward, request{body: `{"forward":{`}, at.token(t, from, to, all))
	at.want(t, 415, forward, request{body: "{}", headers: []string{"Content-Type", "text/plain"}}, at.token(t, from, to, all))
	at.want(t, 413, forward, request{body: `{"pad":"` + strings.Repeat("a", 2<<20) + `"}`}, at.token(t, from, to, all))
	at.want(t, 200, forward, request{body: body}, at.token(t, from, to, all))
	run := map[string]string{"run_id": id}
	at.want(t, 200, "GET /v1/federation/runs/{run_id}/events", request{params: run}, at.token(t, from, to, all))
	at.want(t, 200, "GET /v1/federation/runs/{run_id}", request{params: run}, at.token(t, from, to, all))
	at.want(t, 404, "GET /v1/federation/runs/{run_id}", request{params: foreign(run)}, at.token(t, from, to, all))
	at.want(t, 404, "GET /v1/federation/runs/{run_id}/events", request{params: foreign(run)}, at.token(t, from, to, all))
	at.want(t, 200, "POST /v1/federation/runs/{run_id}:cancel", request{params: run}, at.token(t, from, to, all))
	at.want(t, 403, "POST /v1/federation/runs/{run_id}:cancel", request{params: run}, at.token(t, from, to, "runs:read"))
	const conclude = "POST /v1/federation/runs/{run_id}:conclude"
	final := request{params: run, body: object{"final": object{"sequence": 1000, "event_id": fresh("evt")}}}
	at.want(t, 200, conclude, final, at.token(t, from, to, all))
	along := object{"run_id": fresh("run"), "sequence": 3, "event_id": fresh("evt")}
	at.want(t, 200, conclude, request{params: run, body: object{"final": final.body.(object)["final"], "also": []any{along}}}, at.token(t, from, to, all))
	at.want(t, 400, conclude, request{params: run, body: object{"final": final.body.(object)["final"], "also": []any{object{"run_id": fresh("run")}}}}, at.token(t, from, to, all))
	at.want(t, 403, conclude, final, at.token(t, from, to, "runs:create"))
	at.want(t, 400, conclude, request{params: run, body: object{"final": object{"sequence": "1", "event_id": "evt_x"}}}, at.token(t, from, to, all))
	at.want(t, 415, conclude, request{params: run, body: "{}", headers: []string{"Content-Type", "text/plain"}}, at.token(t, from, to, all))
	const notify = "POST /v1/federation/runs:notify"
	news := object{"tenant_id": "tnt_demo", "run_id": id, "sequence": 3}
	at.want(t, 200, notify, request{body: object{"runs": []any{news}}}, "")
	at.want(t, 400, notify, request{body: object{"runs": []any{}}}, "")
	at.want(t, 415, notify, request{body: "{}", headers: []string{"Content-Type", "text/plain"}}, "")
	stranger.want(t, 401, notify, request{body: object{"runs": []any{news}}}, "")
	const deleteRuns = "POST /v1/federation/runs:delete"
	deletion := object{"tenant_id": "tnt_demo", "caller_tenant_id": "tnt_demo", "user_id": "nobody", "created_until": "2020-01-01T00:00:00Z"}
	at.want(t, 200, deleteRuns, request{body: deletion}, "")
	at.want(t, 400, deleteRuns, request{body: object{"tenant_id": "tnt_demo", "caller_tenant_id": "tnt_demo"}}, "")
	stranger.want(t, 401, deleteRuns, request{body: deletion}, "")
	at.syncsLedger(t, stranger, w, from, to)
	at.sendsFile(t, from, func(scope string) string { return at.token(t, from, to, scope) })
	at.fetchesResult(t, from, func(scope string) string { return at.token(t, from, to, scope) })
	at.want(t, 200, "POST /v1/federation/peerings:probe", request{}, "")
	stranger.want(t, 401, "POST /v1/federation/peerings:probe", request{}, "")
	at.answers(t, from, func(scope string) string { return at.token(t, from, to, scope) })
	events := samples()["POST /v1/federation/events:ingest"](w)
	events.body.(object)["ingest"] = object{"source_stack_id": from.Str("peer.stack_id"), "dedupe": object{"mode": "event_id"}}
	at.want(t, 200, "POST /v1/federation/events:ingest", events, at.token(t, from, to, all))
	at.want(t, 400, "POST /v1/federation/events:ingest", request{body: "[]"}, at.token(t, from, to, all))
	at.want(t, 403, "POST /v1/federation/events:ingest", events, at.token(t, from, to, "runs:read"))
	w.succeeded(t, func(o *conformance.Operation) bool {
		names, _ := o.Schemes()
		return slices.Contains(names, "peer")
	})
}

// sendsFile forwards a run with a file. token returns a new token with these scopes.
func (d *listenerClient) sendsFile(t *testing.T, from harness.Answer, token func(scope string) string) {
	t.Helper()
	const forward, put, text = "POST /v1/federation/runs:forward", "PUT /v1/federation/runs/{run_id}/files/{file_id}", "Two lamps."
	params := map[string]string{"run_id": fresh("run"), "file_id": "file_notes"}
	body := forwardedRun(from, params["run_id"])
	run := body["forward"].(object)
	run["run_request"].(object)["input"] = harness.JSON(`{"type":"messages","text":"","messages":[{"role":"user","content":[{"type":"file","file_id":"file_notes"}]}]}`)
	run["origin"].(object)["files"] = harness.JSON(`[{"file_id":"file_notes","name":"notes.txt","media_type":"text/plain","bytes":%d,"sha256":"%x"}]`,
		len(text), sha256.Sum256([]byte(text)))
	piece := request{params: params, query: "offset=0", body: text, headers: []string{"Content-Type", "-", "Content-Type", "application/octet-stream"}}
	d.want(t, 404, put, piece, token("runs:create"))
	d.want(t, 409, forward, request{body: body}, token("runs:create"))
	d.want(t, 403, put, piece, token("runs:read"))
	d.want(t, 200, put, piece, token("runs:create"))
	d.want(t, 200, forward, request{body: body}, token("runs:create"))
}

// fetchesResult forwards a run whose outside agent returns a file. token returns a new token with these scopes.
func (d *listenerClient) fetchesResult(t *testing.T, from harness.Answer, token func(scope string) string) {
	t.Helper()
	d.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/tnt_demo", `{"tenant_update":{"entitlements":{"tool_ids_allowed":null}}}`)
	admin := d.As(suite.Shared(t).Org(t, "acme").Key(t, "tnt_demo", "tenant_admin"))
	agent, toolID, params := fresh("agt"), "tool."+fresh("a"), map[string]string{"run_id": fresh("run")}
	admin.Want(t, 201, "PUT", "/v1/tools/"+toolID, harness.JSON(
		`{"tool":{"kind":"a2a","config":{"url":%q,"max_data_classification":"restricted"}}}`, a2aserver.Start(t).URL))
	admin.Want(t, 201, "PUT", "/v1/agents/"+agent, harness.JSON(`{"agent":{"only_tool":%q}}`, toolID))
	body := forwardedRun(from, params["run_id"])
	run := body["forward"].(object)
	run["run_request"] = harness.JSON(`{"agent_id":%q,"input":{"type":"text","text":"files"}}`, agent)
	run["origin"].(object)["run_waiting"] = true
	run["origin"].(object)["journal"].([]any)[0].(object)["event"].(object)["agent_id"] = agent
	d.want(t, 200, "POST /v1/federation/runs:forward", request{body: body}, token("runs:create runs:read tools:invoke"))
	if !harness.Poll(soon, 20*time.Millisecond, func() bool {
		params["file_id"] = admin.Want(t, 200, "GET", "/v1/runs/"+params["run_id"], nil).Str("run.output.artifacts.0.file_id")
		return params["file_id"] != ""
	}) {
		t.Fatal("the run never has a file")
	}
	const get = "GET /v1/federation/runs/{run_id}/files/{file_id}"
	d.want(t, 200, get, request{params: params}, token("runs:read"))
	d.want(t, 403, get, request{params: params}, token("runs:create"))
	params["file_id"] = admin.Want(t, 201, "POST", "/v1/files?name=own.txt", "The host's own.").Str("file.file_id")
	d.want(t, 404, get, request{params: params}, token("runs:read"))
}

// answers forwards a run that asks a question, and answers it. token returns a new token with these scopes.
func (d *listenerClient) answers(t *testing.T, from harness.Answer, token func(scope string) string) {
	t.Helper()
	acme := suite.Shared(t).Org(t, "acme")
	d.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/tnt_demo", object{"tenant_update": object{"entitlements": object{"tool_ids_allowed": nil}}})
	admin, agent, id := d.As(acme.Key(t, "tnt_demo", "tenant_admin")), fresh("agt"), fresh("run")
	admin.Want(t, 201, "PUT", "/v1/agents/"+agent, object{"agent": object{"name": "asks", "model_ref": "tier:fast", "tool_ids": []string{"tool.ask"}}})
	body := forwardedRun(from, id)
	run := body["forward"].(object)
	run["run_request"] = object{"agent_id": agent, "input": object{"type": "text", "text": `/call tool.ask {"question":"Well?"}`}}
	run["origin"].(object)["run_waiting"] = true
	run["origin"].(object)["journal"].([]any)[0].(object)["event"].(object)["agent_id"] = agent
	const all = "runs:create runs:read tools:invoke models:invoke"
	d.want(t, 200, "POST /v1/federation/runs:forward", request{body: body}, token(all))
	params := map[string]string{"run_id": id}
	if !harness.Poll(soon, 20*time.Millisecond, func() bool {
		params["tool_call_id"] = admin.Want(t, 200, "GET", "/v1/runs/"+id, nil).Str("run.waiting.calls.0.tool_call_id")
		return params["tool_call_id"] != ""
	}) {
		t.Fatal("the run never waits")
	}
	const resolve = "POST /v1/federation/runs/{run_id}/calls/{tool_call_id}:resolve"
	answer := request{params: params, body: object{"resolve": object{"output": "yes"}}}
	d.want(t, 403, resolve, answer, token("runs:read"))
	d.want(t, 400, resolve, request{params: params, body: object{"resolve": object{}}}, token(all))
	d.want(t, 404, resolve, request{params: foreign(params), body: answer.body}, token(all))
	d.want(t, 200, resolve, answer, token(all))
	d.want(t, 409, resolve, request{params: params, body: object{"resolve": object{"output": "no"}}}, token(all))
}

// publicKey generates a key pair and returns its public key in PKIX format as PEM.
func publicKey(tb testing.TB) string {
	tb.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		tb.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		tb.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

// TestAnswers_Joining checks the responses to the two requests that need no certificate: pairing, and joining a cluster.
//
// Requirements: Q1.
func TestAnswers_Joining(t *testing.T) {
	w := newWorld(t)
	const pairing, joining = "POST /v1/federation/peerings:join", "POST /v1/cluster:join"
	c := harness.NewCluster(t, suite.Binary(t), new(harness.Starter), 1)
	root := c.Admin(t, 0)
	at := w.listener(t, "https://"+c.Nodes[0].FederationAddr(), nil, "http/1.1")
	at.want(t, 400, pairing, request{body: "{"}, "")
	at.want(t, 415, pairing, request{body: "{}", headers: []string{"Content-Type", "text/plain"}}, "")
	at.want(t, 413, pairing, request{body: `{"pad":"` + strings.Repeat("a", 64<<10) + `"}`}, "")
	invited := root.Want(t, 201, "POST", "/v1/federation/peerings", object{"ttl_seconds": 600})
	body := acceptance(t, invited.Str("token"))
	forged := object{}
	for name, v := range body {
		forged[name] = v
	}
	forged["nonce"] = "another"
	at.want(t, 403, pairing, request{body: forged}, "")
	at.want(t, 200, pairing, request{body: body}, "")
	of := request{as: root, params: map[string]string{"peering_id": invited.Str("peering.peering_id")}}
	w.want(t, 200, w.at(t, "GET /v1/federation/peerings/{peering_id}"), of)
	w.want(t, 200, w.at(t, "GET /v1/federation/peers"), request{as: root}) // with an entry for a peer that was never reached

	joins := w.listener(t, "https://"+c.Nodes[0].ClusterAddr(), nil, "agentos-join/1")
	wish := func(token, name string) object {
		return object{"token": token, "public_key": publicKey(t), "hosts": []string{"127.0.0.1"}, "member": object{
			"stack_id": name, "server_id": name + ".1", "region": "local", "version": "1.02.0-dev", "store_version": 1 << 20, "cluster_addr": "127.0.0.1:1",
		}}
	}
	joins.want(t, 400, joining, request{body: "[]"}, "")
	joins.want(t, 415, joining, request{body: "{}", headers: []string{"Content-Type", "text/plain"}}, "")
	joins.want(t, 413, joining, request{body: `{"pad":"` + strings.Repeat("a", 64<<10) + `"}`}, "")
	joins.want(t, 400, joining, request{body: wish("agjt_"+strings.Repeat("A", 60), "stk_new")}, "")
	token := c.Token(t)
	joins.want(t, 200, joining, request{body: wish(token, "stk_new")}, "")
	joins.want(t, 401, joining, request{body: wish(token, "stk_newer")}, "") // the token has been used

	const founding = "POST /v1/cluster:init"
	nobodys := object{"secret": object{"secret_id": "jsc_none", "proof": "00"}}
	joins.want(t, 400, founding, request{body: object{}}, "")
	joins.want(t, 415, founding, request{body: "{}", headers: []string{"Content-Type", "text/plain"}}, "")
	joins.want(t, 409, founding, request{body: nobodys}, "")
	waiting := harness.NewSecretCluster(t, suite.Binary(t), new(harness.Starter), "stk_first")
	waiting.Nodes[0].Launch(t)
	waiting.Nodes[0].AwaitWaiting(t)
	w.listener(t, "https://"+waiting.Nodes[0].ClusterAddr(), nil, "agentos-join/1").want(t, 401, founding, request{body: nobodys}, "")
	w.initiate(t, founding, waiting.Nodes[0].ClusterAddr(), waiting.Secret(t))

	const recovering = "POST /v1/admin:recover"
	owner := w.listener(t, "http://localhost", nil)
	owner.http.Transport.(*http.Transport).DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(c.Nodes[0].DataDir, "admin.sock"))
	}
	owner.want(t, 400, recovering, request{body: "[]"}, "")
	owner.want(t, 415, recovering, request{body: "{}", headers: []string{"Content-Type", "text/plain"}}, "")
	owner.want(t, 201, recovering, request{}, "")
	w.setUp(t, owner, joins, c.Nodes[0].ClusterAddr())
	announceSealKey(t, owner)

	of = request{as: root, params: map[string]string{"stack_id": "stk_new"}}
	w.want(t, 200, w.at(t, "POST /v1/admin/cluster/members/{stack_id}:drain"), of)
	w.want(t, 200, w.at(t, "GET /v1/admin/cluster"), request{as: root})
	w.want(t, 200, w.at(t, "POST /v1/admin/cluster/members/{stack_id}:undrain"), of)
	w.want(t, 204, w.at(t, "DELETE /v1/admin/cluster/members/{stack_id}"), of)
	w.succeeded(t, func(o *conformance.Operation) bool {
		names, _ := o.Schemes()
		return o.Ext("x-agentos-door") != "" && len(names) == 0
	})
}

// succeeded fails the test unless each of the selected operations has returned a success.
func (w *world) succeeded(t *testing.T, of func(*conformance.Operation) bool) {
	t.Helper()
	for _, o := range conformance.All(w.judge.Docs) {
		if o.Planned() || !of(o) {
			continue
		}
		seen := w.seen[key(o)]
		if !seen[200] && !seen[201] && !seen[204] {
			t.Errorf("%s: no success was seen at this listener", o.Place())
		}
	}
}
