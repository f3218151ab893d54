package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/form"
)

const (
	followerLag   = 120 * time.Millisecond
	privateEmail  = "ann@example.com"
	tenantPath    = "/v1/admin/tenants/" + tenant
	localRunsPath = "/v1/agents/agt_local/runs"
	emailRun      = `{"input":{"type":"text","text":"Write to ` + privateEmail + `"}}`
	newAdminKey   = `{"principal_id":"usr_next","roles":["tenant_admin"]}`
	sendMessage   = `{"jsonrpc":"2.0","id":1,"method":"message/send","params":{"message":` +
		`{"messageId":"m","role":"user","parts":[{"kind":"text","text":"hello"}]}}}`
)

// ordering is a cluster of three with a partner and a model provider. Changes go to the leader, and
// the requests that must obey them to a follower.
type ordering struct {
	acme, globex     *nodetest.Cluster
	leader, follower *nodetest.Node
	key              string // of an administrator of the tenant
	providerURL      string
	prompt           atomic.Value // the body of the provider's latest chat call
}

func standardTiming(o *node.Options) { o.Timing = "standard" }

func newOrdering(t *testing.T) *ordering {
	network := nodetest.NewNetwork(t)
	o := &ordering{acme: network.NewOrg("acme", 3, standardTiming), globex: network.NewOrg("globex", 1)}
	o.leader = o.acme.WaitLeader()
	o.follower = o.acme.WaitFollower()
	o.key = o.issue(t).Secret

	provider := httptest.NewServer(http.HandlerFunc(o.serveModel))
	t.Cleanup(provider.Close)
	o.providerURL = provider.URL

	liftRateLimits(t, o.leader.Client(), tenant)
	liftRateLimits(t, o.globex.Node(0).Client(), tenant)
	o.putAgent(t, "agt_local")
	o.putBackend(t, "first")
	befriend(t, o.acme, o.globex)
	awaitRun(t, o.leader.Client(), forwarded(t, o.follower, "hello", "").ID, ended)
	return o
}

func (o *ordering) serveModel(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Path != "/v1/chat/completions" {
		fmt.Fprint(w, `{"data":[{"id":"small"}]}`)
		return
	}

	body, _ := io.ReadAll(r.Body) // a body that is cut fails the check
	o.prompt.Store(string(body))
	fmt.Fprint(w, `{"choices":[{"message":{"role":"assistant","content":"Done."},"finish_reason":"stop"}]}`)
}

// change makes a request at the leader, and returns its index.
func (o *ordering) change(t *testing.T, method, path, format string, args ...any) uint64 {
	t.Helper()
	request := client.Request{Method: method, Path: path, Body: json.RawMessage(fmt.Appendf(nil, format, args...))}
	return result(o.leader.Client().Do(t.Context(), request))(t).Index()
}

func (o *ordering) putAgent(t *testing.T, agentID string) {
	o.change(t, "PUT", "/v1/agents/"+agentID, `{"agent":{"name":"Local","model_ref":"builtin/echo-1","a2a":"public"}}`)
}

func (o *ordering) putBackend(t *testing.T, name string) {
	o.change(t, "PUT", "/v1/admin/backends/"+name, `{"backend":{"kind":"vllm","url":"%s/v1"},"tenants":[%q]}`, o.providerURL, tenant)
}

func (o *ordering) putRoute(t *testing.T, ruleset string) uint64 {
	route := client.Route{
		Match: client.RouteMatch{AgentID: summarizer}, Targets: []client.RouteTarget{{Organization: "globex"}}, Redact: ruleset,
		Explicit: client.RouteFields{Redact: true},
	}
	return o.change(t, "PUT", "/v1/federation/routes/rte_globex", `{"route":%s}`, jsonOf(t, route))
}

func (o *ordering) putRuleset(t *testing.T, members string) {
	o.change(t, "PUT", "/v1/policy/rulesets/pol_own", `{"ruleset":{%s}}`, members)
}

func (o *ordering) updateTenant(t *testing.T, members string) {
	o.change(t, "PATCH", tenantPath, `{"tenant_update":{%s}}`, members)
}

// issue returns an administrator's key that all members know.
func (o *ordering) issue(t *testing.T) *client.Key {
	create := client.KeyCreate{PrincipalID: "usr_admin", Roles: []string{"tenant_admin"}}
	key := result(o.leader.Client().IssueKey(t.Context(), tenant, create))(t)
	o.acme.WaitEqual()
	return key
}

// revoked returns a key that a member has just revoked.
func (o *ordering) revoked(t *testing.T, at *nodetest.Node) (secret string) {
	key := o.issue(t)
	result(0, at.Client().RevokeKey(t.Context(), tenant, key.ID))(t)
	return key.Secret
}

// want checks the status of a POST at the follower, and returns the response's body.
func (o *ordering) want(t *testing.T, status int, key, path, body string) string {
	t.Helper()
	r := result(http.NewRequestWithContext(t.Context(), "POST", o.follower.URL()+path, strings.NewReader(body)))(t)
	r.Close = true
	r.Header.Set("Authorization", "Bearer "+key)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept", "application/json, text/event-stream")

	response := result(http.DefaultClient.Do(r))(t)
	got := bodyOf(t, response)
	if response.StatusCode != status {
		t.Errorf("POST %s: got %d %.400s, want %d", path, response.StatusCode, got, status)
	}
	return got
}

func bodyOf(t *testing.T, response *http.Response) string {
	defer response.Body.Close()
	return string(result(io.ReadAll(response.Body))(t))
}

func wantPart(t *testing.T, got, part string) {
	t.Helper()
	if !strings.Contains(got, part) {
		t.Errorf("got %.600s, want %q in it", got, part)
	}
}

func wantRedacted(t *testing.T, got string) {
	t.Helper()
	if !strings.Contains(got, "Write to") || strings.Contains(got, privateEmail) {
		t.Errorf("got %s, want the text without its address", got)
	}
}

func (o *ordering) chat(t *testing.T, status int, backend string) string {
	t.Helper()
	const format = `{"model":"%s/small","max_tokens":100,"messages":[{"role":"user","content":"Write to %s"}]}`
	return o.want(t, status, o.key, "/v1/chat/completions", fmt.Sprintf(format, backend, privateEmail))
}

// forward creates a run with an address at the follower, and returns the partner's record of it.
func (o *ordering) forward(t *testing.T, minIndex uint64) string {
	at := o.follower.Client().With(client.Call{MinIndex: minIndex})
	r := result(at.CreateRun(t.Context(), summarizer, input("Write to "+privateEmail)))(t)
	awaitRun(t, o.leader.Client(), r.ID, ended)
	return string(result(o.globex.Node(0).Client().Do(t.Context(), client.Request{Method: "GET", Path: "/v1/runs/" + r.ID}))(t).Body)
}

func callTool(name string) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":%q,"arguments":{"text":"hello"}}}`, name)
}

// orderingCases each make a change, and at once a request at the follower.
var orderingCases = map[string]func(*ordering, *testing.T){
	"a route gets a ruleset": func(o *ordering, t *testing.T) {
		o.putRoute(t, "pol_default")
		wantRedacted(t, o.forward(t, 0))
	},
	"the run names the route's index": func(o *ordering, t *testing.T) {
		wantRedacted(t, o.forward(t, o.putRoute(t, "pol_default")))
	},
	"a deny rule": func(o *ordering, t *testing.T) {
		o.putRuleset(t, `"deny":[{"name":"letters","pattern":"Write to"}]`)
		r := result(o.follower.Client().CreateRun(t.Context(), summarizer, input("Write to "+privateEmail)))(t)
		wantPart(t, jsonOf(t, awaitRun(t, o.leader.Client(), r.ID, ended).Error), "policy_blocked")

		if _, err := o.globex.Node(0).Client().GetRun(t.Context(), r.ID); !fault.Is(err, fault.NotFound) {
			t.Errorf("got the error %v from the partner, want that it has no such run", err)
		}
	},
	"the tenant's ruleset redacts": func(o *ordering, t *testing.T) {
		o.putRuleset(t, `"redact":["email"]`)
		o.chat(t, 200, "first")
		wantRedacted(t, fmt.Sprint(o.prompt.Load()))
	},
	"another default ruleset": func(o *ordering, t *testing.T) {
		o.updateTenant(t, `"default_policy_id":"pol_default"`)
		o.chat(t, 200, "first")
		wantRedacted(t, fmt.Sprint(o.prompt.Load()))
	},
	"a forbidden backend": func(o *ordering, t *testing.T) {
		o.updateTenant(t, `"entitlements":{"model_backends_allowed":["builtin"]}`)
		wantPart(t, o.chat(t, 404, "first"), "that this tenant may use")
	},
	"a lower quota": func(o *ordering, t *testing.T) {
		o.updateTenant(t, `"quotas":{"models":{"max_tokens_per_request":1}}`)
		wantPart(t, o.chat(t, 400, "first"), "max_tokens_per_request")
	},
	"a revoked key": func(o *ordering, t *testing.T) {
		for path, body := range map[string]string{
			localRunsPath: emailRun, tenantPath + "/keys": newAdminKey,
			"/mcp": callTool("agt_local"), "/a2a/agt_local": sendMessage,
		} {
			o.want(t, 401, o.revoked(t, o.leader), path, body)
		}
	},
	"a key that the follower has revoked": func(o *ordering, t *testing.T) {
		o.want(t, 401, o.revoked(t, o.follower), localRunsPath, emailRun)
	},
	"a new backend": func(o *ordering, t *testing.T) {
		o.putBackend(t, "second")
		o.chat(t, 200, "second")
	},
	"a new trigger": func(o *ordering, t *testing.T) {
		secret := strings.Repeat("s3", 16)
		o.change(t, "PUT", "/v1/schedules/sch_new", `{"schedule":{"event":{"verify":"bearer","secret":%q},
			"run_request":{"agent_id":"agt_local","input":{"type":"text","text":"Look."}}}}`, secret)
		o.want(t, 202, secret, "/hooks/"+tenant+"/sch_new", `{}`)
	},
	"a new route": func(o *ordering, t *testing.T) {
		result(0, o.leader.Client().DeleteRoute(t.Context(), "rte_globex"))(t)
		o.acme.WaitEqual()
		o.putRoute(t, "")
		wantPart(t, o.forward(t, 0), privateEmail)
	},
	"a new agent": func(o *ordering, t *testing.T) {
		o.putAgent(t, "agt_mcp")
		wantPart(t, o.want(t, 200, o.key, "/mcp", callTool("agt_mcp")), "echo: hello")
		o.putAgent(t, "agt_a2a")
		wantPart(t, o.want(t, 200, o.key, "/a2a/agt_a2a", sendMessage), `"kind":"task"`)
	},
	"an answer to a new question": (*ordering).answerAtOnce,
	"a form of the console":       (*ordering).submitForm,
}

// answerAtOnce answers at the follower a question that only the leader has shown.
func (o *ordering) answerAtOnce(t *testing.T) {
	o.change(t, "PUT", "/v1/agents/agt_asks", `{"agent":{"name":"Asks","model_ref":"builtin/echo-1","a2a":"public","tool_ids":["tool.ask"]}}`)
	waiting := o.leader.Client().With(client.Call{Wait: time.Minute})

	for path, format := range map[string]string{
		"/mcp": `"tools/call","params":{"name":"answer_question","arguments":{"run_id":%q,"question_id":%q,"answer":"Red"}}`,
		"/a2a/agt_asks": `"message/send","params":{"configuration":{"blocking":true},` +
			`"message":{"taskId":%q,"messageId":%q,"role":"user","parts":[{"kind":"text","text":"Red"}]}}`,
	} {
		program := input("/wait 300ms\n" + `/call tool.ask {"question":"Which?"}` + "\n/say Answered.")
		r := result(waiting.CreateRun(t.Context(), "agt_asks", program))(t)
		if r.Waiting == nil || len(r.Waiting.Calls) != 1 {
			t.Fatalf("got %s, want a run with a question", jsonOf(t, r))
		}

		body := fmt.Sprintf(`{"jsonrpc":"2.0","id":1,"method":`+format+`}`, r.ID, r.Waiting.Calls[0].ID)
		wantPart(t, o.want(t, 200, o.key, path, body), `"Answered."`)
	}
}

// submitForm starts a run in the console, before and after the session's key is revoked.
func (o *ordering) submitForm(t *testing.T) {
	browser := &http.Client{Jar: result(cookiejar.New(nil))(t), Transport: &http.Transport{DisableKeepAlives: true}}
	submit := func(path string, fields url.Values) (landedAt, page string) {
		response := result(browser.PostForm(o.follower.URL()+"/console/"+path, fields))(t)
		return response.Request.URL.Path, bodyOf(t, response)
	}

	key := o.issue(t)
	_, page := submit("sign-in", url.Values{"key": {key.Secret}})
	token := regexp.MustCompile(`name="token" value="(\w+)"`).FindStringSubmatch(page)
	if token == nil {
		t.Fatalf("got %s, want a page with a form", page)
	}

	fields := url.Values{"token": {token[1]}, "agent": {"agt_local"}, "text": {"hello"}}
	landedAt, _ := submit("runs/new", fields)
	wantPart(t, landedAt, "/runs/run_")

	before := len(listRunIDs(t, o.leader.Client(), client.RunFilter{AgentID: "agt_local"}, 100))
	result(0, o.leader.Client().RevokeKey(t.Context(), tenant, key.ID))(t)
	submit("runs/new", fields)
	if got := len(listRunIDs(t, o.leader.Client(), client.RunFilter{AgentID: "agt_local"}, 100)); got != before {
		t.Errorf("got %d runs after a form with a revoked key, want %d", got, before)
	}
}

// TestOrdering_LaggingFollower checks that a member obeys changes that haven't reached it yet.
func TestOrdering_LaggingFollower(t *testing.T) {
	t.Parallel()
	o := newOrdering(t)

	for name, check := range orderingCases {
		t.Run(name, func(t *testing.T) {
			o.putRoute(t, "")
			o.putRuleset(t, `"redact":[]`)
			o.updateTenant(t, `"default_policy_id":"pol_own","quotas":{"models":{"max_tokens_per_request":null}},
				"entitlements":{"model_backends_allowed":["builtin","first"]}`)
			o.acme.WaitEqual()

			o.follower.Lag(followerLag)
			defer o.acme.Heal()
			check(o, t)
		})
	}
}

// leaveCluster cuts a member off from the others, and waits until it has lost its leader.
func leaveCluster(t *testing.T, c *nodetest.Cluster, member *nodetest.Node) {
	for _, other := range c.Nodes() {
		if other != member {
			member.Reject(other)
		}
	}

	eventually(t, time.Minute, func(context.Context) error {
		if leader := member.Node().Status().Leader; leader != "" {
			return fmt.Errorf("%s still follows %s", member.Name, leader)
		}
		return nil
	})
}

// TestOrdering_ReturningMember makes changes while a member is away.
func TestOrdering_ReturningMember(t *testing.T) {
	t.Parallel()
	o := newOrdering(t)

	t.Run("requests while it is cut off", func(t *testing.T) {
		key := o.issue(t)
		r := result(o.leader.Client().CreateRun(t.Context(), "agt_local", input("hello")))(t)
		awaitRun(t, o.leader.Client(), r.ID, ended)
		o.acme.WaitEqual()
		leaveCluster(t, o.acme, o.follower)

		const rpc = `{"jsonrpc":"2.0","id":1,"method":%q,"params":{"id":%q}}`
		wantPart(t, o.want(t, 200, o.key, "/mcp", fmt.Sprintf(rpc, "tools/list", "")), "agt_local")
		wantPart(t, o.want(t, 200, o.key, "/a2a/agt_local", fmt.Sprintf(rpc, "tasks/get", r.ID)), `"kind":"task"`)
		o.want(t, 200, o.key, "/v1/memory/notes:search", `{"query":"hello"}`)

		result(0, o.leader.Client().RevokeKey(t.Context(), tenant, key.ID))(t)
		time.AfterFunc(300*time.Millisecond, o.acme.Heal)
		o.want(t, 401, key.Secret, tenantPath+"/keys", newAdminKey)
	})

	t.Run("its traffic is rejected", func(t *testing.T) {
		o.checkReturn(t, form.Pick(0, 32*time.Second), func() { leaveCluster(t, o.acme, o.follower) }, o.acme.Heal)
	})
	t.Run("it is stopped", func(t *testing.T) {
		o.checkReturn(t, form.Pick(0, 22*time.Second), o.follower.Stop, o.follower.Restart)
	})
}

func (o *ordering) checkReturn(t *testing.T, outage time.Duration, leave, comeBack func()) {
	o.putRoute(t, "")
	key := o.issue(t)

	leave()
	o.putRoute(t, "pol_default")
	result(0, o.leader.Client().RevokeKey(t.Context(), tenant, key.ID))(t)
	wait(t.Context(), outage)

	returned := time.Now()
	comeBack()
	eventually(t, time.Minute, func(ctx context.Context) error {
		ready := result(o.follower.Client().Ready(ctx))(t).Ready()
		answer, err := o.follower.Client().Do(ctx, client.Request{Method: "GET", Path: "/v1/federation/routes/rte_globex"})
		if err != nil {
			return err
		}

		stale := answer.Header.Get("X-AgentOS-Stale") != ""
		if ready || !stale {
			wantPart(t, string(answer.Body), "pol_default")
		}
		if stale {
			return fmt.Errorf("%s is marked as stale", o.follower.Name)
		}
		return nil
	})

	took := time.Since(returned)
	t.Logf("current after %v", took)
	if form.Long() && took > time.Second {
		t.Errorf("the member was current after %v, want at most a second", took)
	}

	o.want(t, 401, key.Secret, tenantPath+"/keys", newAdminKey)
	forwarded(t, o.follower, "as soon as it has reached globex", "")
	wantRedacted(t, o.forward(t, 0))
}

// TestOrdering_OutdatedSeller lets a seller's member report a grant that the others have since widened.
func TestOrdering_OutdatedSeller(t *testing.T) {
	t.Parallel()
	network := nodetest.NewNetwork(t)
	acme, globex := network.NewOrg("acme", 1), network.NewOrg("globex", 3, standardTiming)
	befriend(t, acme, globex)

	buyer := acme.Node(0)
	seller := globex.WaitLeader().Client()
	outdated := globex.WaitFollower()
	awaitPoll(t, buyer, outdated)

	peeringID := result(buyer.Client().GetPeer(t.Context(), outdated.Name))(t).PeeringID
	grant := func(agents []string) {
		grants := []client.Grant{{TenantID: tenant, LocalTenantID: tenant, Scopes: grantScopes, Agents: agents}}
		result(seller.PutExports(t.Context(), peeringID, grants))(t)
	}

	outdated.Reject(buyer)
	grant([]string{"agt_other"})
	globex.WaitEqual()
	leaveCluster(t, globex, outdated)

	grant([]string{"*"})
	for _, n := range globex.Nodes() {
		if n != outdated {
			awaitPoll(t, buyer, n)
		}
	}
	forwarded(t, buyer, "as soon as it knows the wider grant", "")

	outdated.Reconnect(buyer)
	awaitPoll(t, buyer, outdated)

	r := result(buyer.Client().CreateRun(t.Context(), summarizer, input("hello")))(t)
	if got := awaitRun(t, buyer.Client(), r.ID, ended); got.Status != "completed" {
		t.Errorf("got %s with %+v, want a completed run", got.Status, got.Error)
	}
}

// awaitPoll waits for the next exchange of a node with a peer's node.
func awaitPoll(t *testing.T, from, to *nodetest.Node) {
	t.Helper()
	since := time.Now()
	eventually(t, time.Minute, sees(from, to.Name, func(p *client.KnownPeer) bool {
		return p.Reachable && p.LastExchangeAt.After(since)
	}))
}
