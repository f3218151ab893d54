package federation_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/collector"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// quotedKind says how a kind of tool is tested.
type quotedKind struct {
	// logins are the ways in which it authenticates, beside headers and a key in its URL.
	logins []string
	// forms are the responses with the status 200 whose text reaches the run.
	forms []string
	// without says why a kind has no stored credential.
	without string
}

var quotedKinds = map[string]quotedKind{
	"http": {logins: []string{"basic"}, forms: []string{"text", "escaped", "streamed", "utf-16"}},
	"rest": {logins: []string{"basic", "secret", "key"}, forms: []string{"text", "escaped", "streamed", "utf-16", "header"}},
	"mcp": {
		logins: []string{"basic", "secret", "key", "login", "personal"},
		forms:  []string{"text", "escaped", "structured", "streamed", "is-error", "question"},
	},
	"a2a": {
		logins: []string{"basic", "secret", "key"},
		forms:  []string{"text", "escaped", "structured", "streamed", "file", "is-error", "question"},
	},
	"builtin": {without: "it has no config"},
	"agent":   {without: "it starts a run"},
	"search":  {without: "it reads the tenant's memory"},
	"worker":  {without: "the worker has the credentials"},
}

// quotedStatuses are tried with each kind. Their body is an error.
var quotedStatuses = []string{
	"200", "201", "302", "304", "400", "401", "403", "404", "408", "409", "422", "429", "500", "502", "503", "504",
}

// statusesOf returns the statuses that are tried with a login. The short form has all of them only
// for one with a header and one with OAuth.
func statusesOf(login string) []string {
	if form.Long() || login == "basic" || login == "secret" {
		return quotedStatuses
	}
	return []string{"200", "400", "401", "500"}
}

// basicLogin is the value of the header with which a tool without OAuth logs in.
var basicLogin = base64.StdEncoding.EncodeToString([]byte("ann:" + markedKey("password")))

// A new kind of tool needs a row in quotedKinds.
func TestCredentials_EveryKind(t *testing.T) {
	t.Parallel()
	document, err := os.ReadFile("../../docs/api/stack-a/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}

	var kinds []string
	for _, enum := range regexp.MustCompile(`kind: \{type: string, enum: \[([^]]*\bmcp\b[^]]*)]`).FindAllSubmatch(document, -1) {
		kinds = append(kinds, strings.Split(string(enum[1]), ", ")...)
	}
	slices.Sort(kinds)

	if got, want := slices.Sorted(maps.Keys(quotedKinds)), slices.Compact(kinds); !slices.Equal(got, want) {
		t.Errorf("got rows for the kinds %v, want one for each of %v", got, want)
	}
	for name, kind := range quotedKinds {
		if tested := len(kind.logins) > 0 && len(kind.forms) > 0; !tested && kind.without == "" {
			t.Errorf("the kind %s has neither tests nor a reason", name)
		}
	}
}

// credentialWorld has a seller at acme, whose tools' servers quote their credentials, and a buyer at
// globex, who reads the whole journal.
type credentialWorld struct {
	*couple
	seller, buyer *harness.Tenant

	mu   sync.Mutex
	seen evidence
}

// quotingTool is a tool of the seller, with the agent that calls it.
type quotingTool struct {
	kind, login string
	server      *quoter
	// runs has the id of the run for each form and status.
	runs map[string]string
}

func (q *quotingTool) name() string    { return q.kind + "_" + q.login }
func (q *quotingTool) agentID() string { return "agt_" + q.name() }

// Whatever a server does with its credentials, they reach no event, model, export, log, trace or peer.
//
// Requirements: P5.
func TestCredentials_Quoted(t *testing.T) {
	t.Parallel()
	traces := collector.New()
	t.Cleanup(traces.Close)

	// With the fast timing, a busy machine makes the node lose its leases, which interrupts calls.
	c := pairUp(t, 1, "--otlp-endpoint="+traces.URL, "--otlp-content", "--tool-networks=127.0.0.1/32", "--timing=standard")
	w := &credentialWorld{couple: c, seller: c.here, buyer: c.there, seen: evidence{}}
	w.connectModel(t)
	w.putWebhook(t)

	var tools []*quotingTool
	for _, kind := range slices.Sorted(maps.Keys(quotedKinds)) {
		for _, login := range quotedKinds[kind].logins {
			tools = append(tools, w.putTool(t, kind, login))
		}
	}

	if !harness.Poll(bound, 200*time.Millisecond, func() bool { // a new cluster doesn't send traces at once
		w.seller.Ask(t, w.seller.Agent, "hello")
		return len(traces.Spans("")) > 0
	}) {
		t.Fatal("acme sends no traces")
	}

	w.buy(t, tools)
	for _, tool := range tools {
		for _, form := range slices.Concat(quotedKinds[tool.kind].forms, statusesOf(tool.login), []string{"plain"}) {
			tool.runs[form] = w.callerOf(tool).Ask(t, tool.agentID(), "form:"+form)
		}
		w.checkRuns(t, tool)
	}
	w.checkSoldTool(t)
	lastRunID := w.checkBackend(t)

	if !harness.Poll(bound, 50*time.Millisecond, func() bool { return strings.Contains(fmt.Sprint(traces.Spans("")), lastRunID) }) {
		t.Fatalf("the collector has no span of %s", lastRunID)
	}
	w.add("traces", fmt.Append(nil, traces.Spans("")))
	w.checkEvidence(t)
}

func (w *credentialWorld) add(place string, data []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seen.add(place, data)
}

// connectModel gives the seller a model that passes its input to its tool, and then returns the result.
func (w *credentialWorld) connectModel(t *testing.T) {
	server := vendors.Start(t, "openai")
	server.Play(func(conversation []vendors.Message, tools []string) vendors.Reply {
		last := conversation[len(conversation)-1]
		if last.Role == "tool" {
			return vendors.Reply{Text: "The tool says " + last.Text}
		}
		return vendors.Reply{Calls: []vendors.ToolCall{{Name: tools[0], Arguments: map[string]string{"text": last.Text}}}}
	})

	target, _ := url.Parse(server.URL)
	recorder := httptest.NewServer(harness.ReverseProxy(func(r *httputil.ProxyRequest) {
		body, _ := io.ReadAll(r.In.Body)
		w.add("model requests", body)
		r.Out.URL.Scheme, r.Out.URL.Host = target.Scheme, target.Host
		r.Out.Body = io.NopCloser(bytes.NewReader(body))
	}))
	t.Cleanup(recorder.Close)

	w.seller.Root.Want(t, 200, "PUT", "/v1/admin/prices", harness.JSON(`{"prices":{"default":{"input_usd_per_million":1,"output_usd_per_million":1}}}`))
	w.seller.Root.Want(t, 201, "PUT", "/v1/admin/backends/played",
		harness.JSON(`{"backend":{"kind":"openai","url":%q,"key":%q},"tenants":[%q]}`, recorder.URL+target.Path, server.Key, w.seller.ID))
}

// putWebhook adds a receiver that refuses each event, and quotes the secret that has signed it.
func (w *credentialWorld) putWebhook(t *testing.T) {
	var secret atomic.Value
	receiver := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		w.add("receiver", []byte("called"))
		http.Error(rw, fmt.Sprint(keyMarker, secret.Load()), http.StatusBadRequest)
	}))
	t.Cleanup(receiver.Close)

	created := w.seller.Want(t, 201, "PUT", "/v1/webhooks/whk_a", harness.JSON(`{"webhook":{"url":%q}}`, receiver.URL))
	secret.Store(created.Str("webhook.secret"))
}

// loginOf returns the members of a config with which a tool logs in, and what its server learns by that.
func loginOf(t *testing.T, login, tokenURL string) (authorization, oauth string, known []string) {
	const machine = `"oauth":{"grant":"client_credentials","client_id":"a","token_url":%q,%q:%q},`

	switch login {
	case "basic":
		return fmt.Sprintf(`"Authorization":"Basic %s",`, basicLogin), "", []string{markedKey("password")}
	case "secret":
		return "", fmt.Sprintf(machine, tokenURL, "client_secret", markedKey("client")), []string{markedKey("client")}
	case "key":
		key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			t.Fatal(err)
		}
		return "", fmt.Sprintf(machine, tokenURL, "private_key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), nil
	case "login":
		return "", `"oauth":{},`, []string{markedKey("refresh"), mcpserver.ClientSecret}
	}
	return "", `"oauth":{"grant":"personal"},`, []string{markedKey("refresh"), mcpserver.ClientSecret}
}

func (w *credentialWorld) putTool(t *testing.T, kind, login string) *quotingTool {
	tool := &quotingTool{kind: kind, login: login, server: startQuoter(t), runs: make(map[string]string)}
	authorization, oauth, known := loginOf(t, login, tool.server.Issuer+"/token")
	known = append(known, markedKey("header"), markedKey("cookie"))

	address := strings.TrimSuffix(tool.server.URL, "mcp") + kind
	if login == "basic" {
		address += "?api_key=" + urlMarker + "0123456789abcdef"
	}

	config := fmt.Sprintf(`%s"url":%q,"headers":{%s"X-Api-Key":%q,"Cookie":"a=b; session=%s","X-Project-Id":%q}`,
		oauth, address, authorization, markedKey("header"), markedKey("cookie"), projectID)
	switch kind {
	case "http":
		config += fmt.Sprintf(`,"signing_secret":%q`, markedKey("signing"))
		known = append(known, markedKey("signing"))
	case "rest":
		config += `,"response_headers":["X-Note"],"operations":[{"name":"call","description":"Calls.","method":"POST",` +
			`"path":"/call{?text}","input_schema":{"type":"object","properties":{"text":{"type":"string"}}}}]`
	case "a2a":
		config += `,"max_data_classification":"restricted","failed_is_crash":false` // so that a buyer gets the text
	}
	tool.server.learn(known)

	path := "/v1/tools/tool." + tool.name()
	w.add("API", w.seller.Want(t, 201, "PUT", path, harness.JSON(`{"tool":{"kind":%q,"config":{%s}}}`, kind, config)).Body)

	if login == "login" || login == "personal" {
		begun := w.seller.Want(t, 200, "POST", path+":login", harness.JSON(`{"login":{"redirect_uri":"http://127.0.0.1:1/back"}}`))
		back := mcpserver.Consent(t, begun.Str("login.authorization_url"))
		w.add("API", w.seller.Want(t, 200, "POST", path+":complete-login", harness.JSON(`{"login":{"attempt":%q,"code":%q,"state":%q,"iss":%q}}`,
			begun.Str("login.attempt"), back.Get("code"), back.Get("state"), back.Get("iss"))).Body)
	}

	w.seller.Want(t, 201, "PUT", "/v1/agents/"+tool.agentID(),
		harness.JSON(`{"agent":{"name":"A","model_ref":"played/gpt-4o","tool_ids":["tool.%s"]}}`, tool.name()))
	return tool
}

// callerOf returns who runs a tool's agent. A partner's run gets no personal login.
func (w *credentialWorld) callerOf(tool *quotingTool) *harness.Tenant {
	if tool.login == "personal" {
		return w.seller
	}
	return w.buyer
}

// buy gives the buyer the agents of the tools, and a REST tool itself.
func (w *credentialWorld) buy(t *testing.T, tools []*quotingTool) {
	offer := func(what ...string) {
		commandAs(t, w.acme, w.acme.AdminKey(t), true, slices.Concat([]string{"offers", "put"}, what,
			[]string{"--tenant", w.seller.ID, "--to", "globex/" + w.buyer.ID, "--journal", "full", "--budget", "100/day"})...)
	}

	agentIDs := []string{"agt_tool_rest_basic_call"}
	offer("--tool", "tool.rest_basic.call")
	for _, tool := range tools {
		if w.callerOf(tool) == w.buyer {
			offer(tool.agentID())
			agentIDs = append(agentIDs, tool.agentID())
		}
	}

	for _, agentID := range agentIDs {
		commandAs(t, w.globex, w.buyer.Key, true, "offers", "use", "acme/"+agentID)
	}
}

// journalOf returns the events of a run. One that asks a question is canceled.
func journalOf(t *testing.T, c *harness.Tenant, runID string) []harness.Event {
	t.Helper()
	asks := func(a harness.Answer) bool { return a.Str("run.waiting.calls.0.needs") == "answer" }
	if run := await(t, c.Client, runID, func(a harness.Answer) bool { return final(a) || asks(a) }); !final(run) {
		c.Do(t, "POST", "/v1/runs/"+runID+":cancel", nil)
	}
	return c.Journal(t, runID)
}

// checkRuns makes sure that each response was given, and that all but its credentials has arrived.
func (w *credentialWorld) checkRuns(t *testing.T, tool *quotingTool) {
	for form, runID := range tool.runs {
		var journal, answer string
		for _, e := range journalOf(t, w.callerOf(tool), runID) {
			journal += e.Raw + "\n"
			answer = e.Str("output.text")
		}

		if leaked := regexp.MustCompile(`.{0,200}(` + keyMarker + `|` + urlMarker + `)`).FindString(journal); leaked != "" {
			t.Errorf("%s, %s: the journal has %s", tool.name(), form, leaked)
		}
		if !tool.server.hasServed(tool.kind, form) {
			t.Errorf("%s, %s: the server wasn't called:\n%s", tool.name(), form, journal)
			continue
		}

		shown := slices.Contains(quotedKinds[tool.kind].forms, form) || form == "200"
		if shown && !regexp.MustCompile(`quoted \w+ \*{8}`).MatchString(journal) {
			t.Errorf("%s, %s: got %s, want the server's text with asterisks", tool.name(), form, journal)
		}
		if form == "text" && !strings.Contains(answer, projectID) {
			t.Errorf("%s: got %q, want it with the project's id", tool.name(), answer)
		}

		unchanged := strings.Contains(answer, plainResult) || strings.Contains(answer, jsonString(plainResult))
		if form == "plain" && !unchanged {
			t.Errorf("%s: got %q, want it with %s", tool.name(), answer, plainResult)
		}
	}
}

// checkSoldTool calls a tool whose result is the run's output.
func (w *credentialWorld) checkSoldTool(t *testing.T) {
	run := await(t, w.buyer.Client, w.buyer.Ask(t, "agt_tool_rest_basic_call", `{"text":"form:200"}`), status("completed"))
	mentions(t, string(run.Body), "quoted Basic ******** api_key=********")
}

// checkBackend has a model's server quote its key in errors. It returns the id of the last run.
func (w *credentialWorld) checkBackend(t *testing.T) (runID string) {
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			fmt.Fprint(rw, `{"data":[{"id":"m"}]}`)
			return
		}

		body, _ := io.ReadAll(r.Body)
		failure := escaped(fmt.Sprintf(`{"error":{"code":400,"message":"quoted %s"}}`, r.Header.Get("Authorization")))
		rw.Header().Set("Content-Type", "application/json")

		switch {
		case bytes.Contains(body, []byte("form:400")):
			rw.WriteHeader(http.StatusBadRequest)
		case bytes.Contains(body, []byte("form:streamed")):
			rw.Header().Set("Content-Type", "text/event-stream")
			failure = "data: " + failure + "\n\n"
		}
		fmt.Fprint(rw, failure)
	}))
	t.Cleanup(server.Close)

	w.seller.Root.Want(t, 201, "PUT", "/v1/admin/backends/quoting",
		harness.JSON(`{"backend":{"kind":"openai","url":%q,"key":%q},"tenants":[%q]}`, server.URL, markedKey("model"), w.seller.ID))
	w.seller.Want(t, 201, "PUT", "/v1/agents/agt_model", harness.JSON(`{"agent":{"name":"A","model_ref":"quoting/m"}}`))

	for _, form := range []string{"400", "200", "streamed"} {
		runID = w.seller.Ask(t, "agt_model", "form:"+form)
		mentions(t, await(t, w.seller.Client, runID, final).Str("run.error.message"), "quoted Bearer …")
	}
	return runID
}

// checkEvidence searches all that both organisations have.
func (w *credentialWorld) checkEvidence(t *testing.T) {
	export := filepath.Join(t.TempDir(), "export")
	commandAs(t, w.acme, w.acme.AdminKey(t), true, "tenants", "export", w.seller.ID, "--out", export)

	err := filepath.WalkDir(export, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var data []byte
			data, err = os.ReadFile(path)
			w.add("export: "+entry.Name(), data)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	for organization, collected := range map[string]evidence{
		"seller": evidence{}.collect(t, w.acme.Nodes[0], w.seller), "buyer": evidence{}.collect(t, w.globex.Nodes[0], w.buyer),
	} {
		for place, data := range collected {
			w.add(organization+": "+place, data)
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	for _, marker := range []string{keyMarker, urlMarker, basicLogin, mcpserver.SecretPrefix} {
		if places := w.seen.places(marker); len(places) > 0 {
			t.Errorf("%s is in %q, want it nowhere", marker, places)
		}
	}

	// The search finds what the servers have said beside their credentials.
	for _, place := range []string{"model requests", "traces", "export: events.jsonl", "buyer: API", "buyer: data directory"} {
		if !slices.Contains(w.seen.places("quoted Bearer ********"), place) {
			t.Errorf("%s lacks the masked text", place)
		}
	}
	if w.seen["receiver"] == nil {
		t.Error("the webhook's receiver wasn't called")
	}
}
