package browser_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// mailboxHost is another site than the console's 127.0.0.1. Another port would be the same site.
const mailboxHost = "127.0.0.2"

// office is a production cluster, whose agent agt_mail calls mailbox.mjs with personal logins.
type office struct {
	cluster *harness.ProductionCluster
	// nodes are the two followers. They outlive the leader.
	nodes   []*harness.Node
	tenant  *harness.Tenant
	mailbox *harness.Client
	model   *vendors.Server
	// keys has the API key of each person, by the name of the person's account.
	keys map[string]string
	// shown collects the journals, pages and output of commands, none of which may have a token.
	shown strings.Builder
}

// mailboxLog is what the MCP server and its provider have seen.
type mailboxLog struct {
	Requests  int                 // to the MCP server, with or without a token
	Accounts  map[string][]string // of the calls, by label
	Rotations map[string]int      // of refresh tokens, by account
	Redirects []string            // of the registered clients
	Tokens    []string
	Errors    []string // of the token endpoint
	Held      int      // responses to refreshes that are being held back
}

func newOffice(t *testing.T, modules string) *office {
	t.Helper()
	o := &office{mailbox: startMailbox(t, modules), model: vendors.Start(t, "vllm")}
	o.model.Play(askMailbox)
	o.cluster = harness.NewProductionCluster(t, suite.Binary(t), new(harness.Starter), 3, "--tool-networks="+mailboxHost+"/32")
	leader := o.cluster.Leader(t)
	o.nodes = slices.DeleteFunc(slices.Clone(o.cluster.Nodes), func(n *harness.Node) bool { return n == leader })

	root := o.nodes[0].Client(o.cluster.AdminKey(t))
	root.Want(t, 201, "PUT", "/v1/admin/backends/office",
		harness.JSON(`{"backend":{"kind":"vllm","url":%q,"key":%q}}`, o.model.URL, o.model.Key))
	o.tenant = harness.NewTenant(t, root, nil)
	o.keys = map[string]string{"admin": o.tenant.Key}

	o.cli(t, "admin", "tools", "add", "mail", "--mcp", o.mailbox.Base+"/mcp", "--oauth", "personal", "--oauth-prompt", "consent")
	o.loginByCLI(t, "admin")
	o.tenant.Want(t, 201, "PUT", "/v1/agents/agt_mail", `{"agent":{"tool_ids":["tool.mail"]}}`)

	for _, member := range []string{"ann", "bob", "cat"} {
		o.keys[member] = o.tenant.Member(t, "usr_"+member, "agt_mail").Key
	}
	o.keys["app"] = o.tenant.Issue(t, "usr_app", []string{"tenant_user"}, nil).Key
	return o
}

// startMailbox runs mailbox.mjs in a directory that has the npm packages.
func startMailbox(t *testing.T, dir string) *harness.Client {
	t.Helper()
	for _, file := range []string{"mailbox.mjs", "../clients/oidc.mjs"} {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(file)), source, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	address := fmt.Sprint(mailboxHost, ":", port)
	argv := []string{"env", "-i", "PATH=" + os.Getenv("PATH"), "node", "mailbox.mjs", address}
	awaitOutput(t, new(harness.Starter).Launch(t, dir, nil, argv), "listening")
	return harness.NewClient("http://"+address, "")
}

// awaitOutput returns the first match of a pattern in the output of a process.
func awaitOutput(t *testing.T, p *harness.Process, pattern string) string {
	t.Helper()
	want := regexp.MustCompile(pattern)
	if !harness.Poll(soon, 50*time.Millisecond, func() bool { return want.MatchString(p.Output()) }) {
		t.Fatalf("got the output %s, want a match of %s", p.Output(), pattern)
	}
	return want.FindString(p.Output())
}

// askMailbox is a model that calls its tool with the prompt as the label, and answers with the result.
func askMailbox(messages []vendors.Message, tools []string) vendors.Reply {
	last := messages[len(messages)-1]
	if last.Role == "tool" || len(tools) == 0 {
		return vendors.Reply{Text: last.Text}
	}
	return vendors.Reply{Calls: []vendors.ToolCall{{Name: tools[0], Arguments: map[string]string{"label": last.Text}}}}
}

func (o *office) seen(t *testing.T) (seen mailboxLog) {
	t.Helper()
	if err := json.Unmarshal(o.mailbox.Want(t, 200, "GET", "/test/seen", nil).Body, &seen); err != nil {
		t.Fatal(err)
	}
	return seen
}

// startCLI starts a command with a person's key.
func (o *office) startCLI(t *testing.T, person string, args ...string) *harness.Process {
	t.Helper()
	env := o.cluster.Env(t, o.nodes[0].URL(), o.keys[person])
	return new(harness.Starter).Launch(t, t.TempDir(), env, append([]string{suite.Binary(t)}, args...))
}

// finishCLI returns the output of a command that must succeed.
func (o *office) finishCLI(t *testing.T, p *harness.Process) string {
	t.Helper()
	if code := p.Wait(t, soon); code != 0 {
		t.Fatalf("%q: got the exit code %d, want 0\n%s", p.Cmd.Args, code, p.Output())
	}
	o.shown.WriteString(p.Output())
	return p.Output()
}

func (o *office) cli(t *testing.T, person string, args ...string) string {
	t.Helper()
	return o.finishCLI(t, o.startCLI(t, person, args...))
}

func (o *office) loginByCLI(t *testing.T, person string) {
	t.Helper()
	login := o.startCLI(t, person, "tools", "login", "mail", "--no-browser")
	address := strings.TrimSpace(awaitOutput(t, login, `http://\S+\n`))
	o.mailbox.Want(t, 200, "POST", "/test/consent", harness.JSON(`{"url":%q,"account":%q}`, address, person))
	o.finishCLI(t, login)
}

// mailRun is a run of agt_mail. The MCP server records its call under its label.
type mailRun struct {
	id, person, label string
	client            *harness.Client
}

// ask starts a person's run at a node. fields are further members of the request, as JSON.
func (o *office) ask(t *testing.T, node *harness.Node, person, label string, fields ...string) mailRun {
	t.Helper()
	client := node.Client(o.keys[person])
	t.Cleanup(client.Close)
	return mailRun{id: client.Ask(t, "agt_mail", label, fields...), person: person, label: label, client: client}
}

// result waits for the end of a run, and returns the event that ends its call, and the run's answer.
func (o *office) result(t *testing.T, run mailRun) (call, answer string) {
	t.Helper()
	for _, event := range run.client.As(o.keys["admin"]).Journal(t, run.id) {
		o.shown.WriteString(event.Raw)
		if event.Type == "agentos.tool.call.completed" {
			call = event.Raw
		}
	}

	got := run.client.Want(t, 200, "GET", "/v1/runs/"+run.id, nil)
	if got.Str("run.status") != "completed" {
		t.Fatalf("%s: got %s, want a completed run", run.label, got.Body)
	}
	return call, got.Str("run.output.text")
}

// wantOwnAccount checks that a run has made one call, with the account of the person who started it.
func (o *office) wantOwnAccount(t *testing.T, run mailRun) {
	t.Helper()
	call, answer := o.result(t, run)
	if want := "mailbox of " + run.person; !strings.Contains(answer, want) {
		t.Errorf("%s: got the call %s and the answer %s, want %q", run.label, call, answer, want)
	}
	if got := o.seen(t).Accounts[run.label]; !slices.Equal(got, []string{run.person}) {
		t.Errorf("%s: the server got calls of the accounts %q, want one call of %s", run.label, got, run.person)
	}
}

// wantLoginRequired checks on both nodes that a person's call fails unsent, and returns the last answer.
func (o *office) wantLoginRequired(t *testing.T, person string, fields ...string) (answer string) {
	t.Helper()
	before := o.seen(t).Requests
	for _, node := range o.nodes {
		var call string
		call, answer = o.result(t, o.ask(t, node, person, "no login", fields...))
		if !strings.Contains(call, `"reason":"login_required"`) {
			t.Errorf("%s at %s: got the call %s, want the reason login_required", person, node.Name, call)
		}
	}

	if got := o.seen(t).Requests - before; got != 0 {
		t.Errorf("%s: the server got %d requests, want none", person, got)
	}
	return answer
}
