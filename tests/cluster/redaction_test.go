package cluster_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	customerAddress = "ann.lee@example.com"
	customerPhone   = "+49 30 1234567"
)

// placeholder also matches the form in which a model reads that of an e-mail address.
var placeholder = regexp.MustCompile(`\[[A-Z]+_[a-z]{12}\]|[a-z]{12}@hidden\.example\.com`)

// crm is a tenant whose agent looks up customers, with its model and its tool.
type crm struct {
	*harness.Tenant
	cluster *harness.Cluster
	model   *vendors.Server
	tool    *httptest.Server
	// While stall is set, the model's next answer to a tool's result waits for resume.
	stall   atomic.Bool
	stalled chan struct{}
	resume  chan struct{}

	mu       sync.Mutex
	received []string // by the tool's server
}

// answer plays a model. The user's last message is "TOOL ARGUMENTS": the model makes that call, and
// then repeats the arguments and the result. To "again" it looks up the conversation's first value.
func (c *crm) answer(conversation []vendors.Message, _ []string) vendors.Reply {
	last := conversation[len(conversation)-1]
	name, arguments, _ := strings.Cut(last.Text, " ")
	switch {
	case last.Role == "tool":
		if c.stall.CompareAndSwap(true, false) {
			close(c.stalled)
			<-c.resume
		}
		asked, _ := conversation[len(conversation)-2].Calls[0].Arguments.(json.RawMessage)
		return vendors.Reply{Text: string(asked) + " " + last.Text}
	case name == "again":
		name, arguments = "crm", `{"email":"`+placeholder.FindString(conversation[0].Text)+`"}`
	case !json.Valid([]byte(arguments)):
		return vendors.Reply{Text: last.Text}
	}
	return vendors.Reply{Calls: []vendors.ToolCall{{Name: name, Arguments: json.RawMessage(arguments)}}}
}

func (c *crm) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.received = append(c.received, string(body))
	answer := `{}`
	if strings.Contains(string(body), customerAddress) {
		answer = `{"phone":"` + customerPhone + `"}`
	}
	_, _ = io.WriteString(w, answer)
}

// takeReceived returns what the tool's server has received since the last call.
func (c *crm) takeReceived() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	received := strings.Join(c.received, "\n")
	c.received = nil
	return received
}

func newCRM(t *testing.T) *crm {
	t.Helper()
	c := &crm{model: vendors.Start(t, "vllm"), stalled: make(chan struct{}), resume: make(chan struct{})}
	c.model.Play(c.answer)
	c.tool = httptest.NewServer(c)
	t.Cleanup(c.tool.Close)
	t.Cleanup(func() { close(c.resume) })
	c.cluster = harness.NewCluster(t, suite.Binary(t), &starter, 3, "--tool-networks="+c.tool.Listener.Addr().String())
	c.Tenant = harness.NewTenant(t, c.cluster.Admin(t, 0), nil)
	c.Root.Want(t, 201, "PUT", "/v1/admin/backends/vendor",
		harness.JSON(`{"backend":{"kind":"vllm","url":%q,"key":%q},"tenants":[%q]}`, c.model.URL, c.model.Key, c.ID))
	c.Want(t, 201, "PUT", "/v1/tools/tool.crm", harness.JSON(`{"tool":{"kind":"http","config":{"url":%q}}}`, c.tool.URL+"/crm"))
	c.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_open", `{"ruleset":{"redact":[]}}`)
	c.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_wary", `{"ruleset":{"trust_own_servers":false}}`)
	for name, members := range map[string]string{
		"careful": `"policy_id":"pol_wary","tool_ids":["tool.crm"]`,
		"open":    `"policy_id":"pol_open","tool_ids":["tool.crm"]`,
		"lookup":  `"only_tool":"tool.crm","tool_ids":["tool.crm"]`,
		"fetcher": `"only_tool":"tool.http.fetch","tool_ids":["tool.http.fetch"]`,
	} {
		c.Want(t, 201, "PUT", "/v1/agents/agt_"+name, harness.JSON(`{"agent":{"model_ref":%q,%s}}`, c.modelRef(), members))
		c.Want(t, 201, "PUT", "/v1/tools/tool."+name,
			harness.JSON(`{"tool":{"kind":"agent","input_schema":{"type":"object"},"config":{"agent_id":"agt_%s"}}}`, name))
	}
	c.Want(t, 200, "PUT", "/v1/agents/"+c.Agent, harness.JSON(`{"agent":{"model_ref":%q,"policy_id":"pol_wary",
		"tool_ids":["tool.crm","tool.http.fetch","tool.careful","tool.open","tool.lookup","tool.fetcher"]}}`, c.modelRef()))
	return c
}

func (c *crm) modelRef() string { return "vendor/" + c.model.Model }

// completed waits for a run to complete, and returns its journal and its answer.
func completed(t *testing.T, client *harness.Client, runID string) ([]harness.Event, string) {
	t.Helper()
	events, err := client.TryJournal(runID, 2*bound)
	if err != nil {
		t.Fatal(err)
	}
	last := events[len(events)-1]
	if last.Type != "agentos.run.completed" {
		t.Fatalf("the run ended with %v", last.Payload)
	}
	return events, last.Str("output.text")
}

// TestRedaction_Reversible checks that tools and callers get a customer's address and number, and
// that the model server gets neither, on whichever node a run continues.
//
// Requirements: B4.
func TestRedaction_Reversible(t *testing.T) {
	t.Parallel()
	c := newCRM(t)
	t.Run("fetch and children", c.destinations)
	t.Run("a client's tools", c.clientTools)
	t.Run("takeover", c.takeover)
	seen := map[string]bool{}
	for _, call := range c.model.Calls() {
		body := string(call.Body)
		if strings.Contains(body, "ann.lee") || strings.Contains(body, "1234567") {
			t.Errorf("the model server got %s", body)
		}
		for _, p := range placeholder.FindAllString(body, -1) {
			seen[p] = true
		}
	}
	if len(seen) != 2 {
		t.Errorf("two values had the placeholders %v", seen)
	}
}

func (c *crm) destinations(t *testing.T) {
	lookUp := `{"email":"` + customerAddress + `"}`
	delegate := string(harness.JSON(`{"text":%q}`, "crm "+lookUp))
	post := string(harness.JSON(`{"url":%q,"method":"POST","body":%q}`, c.tool.URL+"/page", customerAddress))
	for text, restored := range map[string]bool{
		"http_fetch " + post: false, "fetcher " + post: false, "open " + delegate: false,
		"careful " + delegate: true, "lookup " + lookUp: true,
	} {
		runID := c.Ask(t, c.Agent, text)
		events, answer := completed(t, c.Client, runID)
		if child := c.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.children.0.run_id"); child != "" {
			events = c.Journal(t, child)
		} else if !strings.HasPrefix(text, "http_fetch") {
			t.Fatalf("%s: no agent was called: %s", text, answer)
		}
		got := "" // from the journal, because tool.http.fetch refuses the addresses of this machine
		for _, e := range events {
			if e.Type == "agentos.tool.call.requested" {
				got += e.Str("input.email") + e.Str("input.body")
			}
		}
		if strings.Contains(got, customerAddress) != restored || placeholder.MatchString(got) == restored {
			t.Errorf("%s: the tool got %q, and the answer is %s", text, got, answer)
		}
	}
}

func (c *crm) clientTools(t *testing.T) {
	chat := func(text string, stream bool) harness.Answer {
		return c.Want(t, 200, "POST", "/v1/chat/completions", harness.JSON(`{"model":%q,"stream":%t,
			"messages":[{"role":"user","content":%q}],"tools":[{"type":"function","function":{"name":"write"}}]}`,
			c.modelRef(), stream, text))
	}
	const arguments = `{"content":"author = \"` + customerAddress + `\"\n"}`
	c.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+c.ID, `{"tenant_update":{"default_policy_id":"pol_default"}}`)
	marked := chat("write "+arguments, false)
	if !strings.Contains(marked.Str("choices.0.message.tool_calls.0.function.arguments"), "[REDACTED:email]") ||
		marked.Str("policy_outcome.reasons.1") != "tool_call_redacted" {
		t.Errorf("under pol_default: %s", marked.Body)
	}
	logged := func() bool { return strings.Contains(c.cluster.Nodes[0].Output(), "contains a redaction placeholder") }
	if !harness.Poll(bound, 10*time.Millisecond, logged) {
		t.Error("the log doesn't report the mark")
	}

	c.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+c.ID, `{"tenant_update":{"default_policy_id":"pol_wary"}}`)
	if got := chat("write "+arguments, false).Str("choices.0.message.tool_calls.0.function.arguments"); got != arguments {
		t.Errorf("the client got the arguments %s", got)
	}
	for text, path := range map[string]string{arguments: "tool_calls.0.function.arguments", "To " + customerAddress: "content"} {
		prompt, got := text, ""
		if path != "content" {
			prompt = "write " + text
		}
		for line := range strings.Lines(string(chat(prompt, true).Body)) {
			got += harness.Answer{Body: []byte(strings.TrimPrefix(line, "data: "))}.Str("choices.0.delta." + path)
		}
		if got != text {
			t.Errorf("the stream has %q, want %q", got, text)
		}
	}
}

func (c *crm) takeover(t *testing.T) {
	const turn = `"conversation":{"id":"cnv_ann"}`
	c.takeReceived()
	c.stall.Store(true)
	runID := c.Ask(t, c.Agent, `crm {"email":"`+customerAddress+`"}`, turn)
	select {
	case <-c.stalled:
	case <-time.After(bound):
		t.Fatal("the model got no result of the tool")
	}
	executor := c.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.placement.stack_id")
	at := slices.IndexFunc(c.cluster.Nodes, func(n *harness.Node) bool { return n.Name == executor })
	c.cluster.Nodes[at].Kill(t)
	client := c.cluster.Nodes[(at+1)%3].Client(c.Key)
	events, answer := completed(t, client, runID)
	if !slices.ContainsFunc(events, func(e harness.Event) bool { return e.Str("stack_id") != "" && e.Str("stack_id") != executor }) {
		t.Errorf("no other node took the run over: %v", harness.Types(events))
	}
	_, again := completed(t, client, client.Ask(t, c.Agent, "again", turn))
	for _, text := range []string{answer, again} {
		if !strings.Contains(text, customerAddress) || !strings.Contains(text, customerPhone) {
			t.Errorf("the answer is %s", text)
		}
	}
	if got := c.takeReceived(); strings.Count(got, customerAddress) != 2 {
		t.Errorf("the tool got %s", got)
	}
}
