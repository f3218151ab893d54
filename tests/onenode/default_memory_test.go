package onenode_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// answerTo returns the results of a run's tools, and its failure.
func answerTo(t *testing.T, c *harness.Client, agentID, text string, members ...string) string {
	t.Helper()
	var results strings.Builder
	for _, e := range c.Journal(t, c.Ask(t, agentID, text, members...)) {
		if strings.HasSuffix(e.Type, "tool.call.completed") || strings.HasSuffix(e.Type, "run.failed") {
			results.WriteString(e.Raw)
		}
	}
	return results.String()
}

// TestMemory_DefaultOwner checks who reads an entry of an agent without memory_owner, and of one with "tenant".
func TestMemory_DefaultOwner(t *testing.T) {
	t.Parallel()
	const tools = `"tool_ids":["tool.kv.put","tool.kv.get","tool.find"]`
	tn := suite.Tenant(t, nil)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.find", `{"tool":{"kind":"search","description":"Finds."}}`)
	tn.Want(t, 201, "PUT", "/v1/agents/agt_plain", `{"agent":{`+tools+`}}`)

	put := tn.Want(t, 201, "PUT", "/v1/agents/agt_shared", `{"agent":{"memory_owner":"tenant",`+tools+`}}`)
	if got := put.Str("agent.memory_owner"); got != "tenant" {
		t.Errorf("got the owner %q, want it as it was written", got)
	}

	as := func(user string) string { return fmt.Sprintf(`"context":{"user_id":%q}`, user) }
	store := func(c *harness.Client, agentID, key, value string, members ...string) {
		answerTo(t, c, agentID, fmt.Sprintf(`/call tool.kv.put {"key":%q,"value":"note %s"}`, key, value), members...)
	}
	carl, dora := tn.Member(t, "usr_carl", "agt_plain"), tn.Member(t, "usr_dora", "agt_plain")

	service := tn.Issue(t, "svc_app", []string{"tenant_service"}, nil)
	erin := tn.As(tn.Root.Want(t, 201, "POST", "/v1/admin/tenants/"+tn.ID+"/keys",
		`{"principal_id":"usr_erin","principal_type":"user","roles":["tenant_user"]}`).Str("key.secret"))

	store(service, "agt_plain", "city", "everybodys")
	store(erin, "agt_plain", "city", "erins")
	store(tn.Client, "agt_plain", "city", "anns", as("ann"))
	store(tn.Client, "agt_shared", "motto", "bobs-for-all", as("bob"))
	store(carl.Client, "agt_plain", "city", "carls")

	const read = `/call tool.kv.get {"key":"city"}` + "\n" + `/call tool.kv.get {"key":"motto"}`
	for _, c := range []struct {
		name    string
		by      *harness.Client
		agentID string
		members []string
		want    string
	}{
		{"a service", service, "agt_plain", nil, "everybodys"},
		{"a person", erin, "agt_plain", nil, "erins"},
		{"another person", tn.Client, "agt_plain", nil, "everybodys"},
		{"a person for a user", erin, "agt_plain", []string{as("ann")}, "anns"},
		{"the writer", tn.Client, "agt_plain", []string{as("ann")}, "anns"},
		{"another user", tn.Client, "agt_plain", []string{as("bob")}, "everybodys"},
		{"an agent that shares", tn.Client, "agt_shared", []string{as("ann")}, "everybodys"},
		{"a member", carl.Client, "agt_plain", nil, "carls"},
		{"another member", dora.Client, "agt_plain", nil, "everybodys"},
	} {
		for _, text := range []string{read, `/call tool.find {"query":"note"}`} {
			got := answerTo(t, c.by, c.agentID, text, c.members...)
			for _, value := range []string{"everybodys", "anns", "carls", "erins", "bobs-for-all"} {
				if want := value == c.want || value == "bobs-for-all"; strings.Contains(got, value) != want {
					t.Errorf("%s, %s: got %s, want %q in it: %t", c.name, text, got, value, want)
				}
			}
		}
	}
}

// TestMemory_Person checks whose memory the runs use that derive from a person's run or from a person's trigger.
func TestMemory_Person(t *testing.T) {
	t.Parallel()
	const secret = "the-secret-of-the-sender"
	tn := suite.Tenant(t, nil)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.clerk", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, tn.Agent))
	tn.Want(t, 201, "PUT", "/v1/agents/agt_boss", `{"agent":{"tool_ids":["tool.clerk"]}}`)

	put := func(key string) string { return fmt.Sprintf(`/call tool.kv.put {"key":%q,"value":1}`, key) }
	post := func(by *harness.Client, path string, body any) string {
		t.Helper()
		created := by.Do(t, "POST", path, body)
		runID := created.Str("run.run_id") + created.Str("run_id")
		if runID == "" {
			t.Fatalf("%s: got %s, want a run", path, created.Body)
		}

		tn.Journal(t, runID)
		return runID
	}
	delegate := func(key string) string { return fmt.Sprintf(`/call tool.clerk {"text":%q}`, put(key)) }
	retry := func(by *harness.Client, agentID, runID, text string) {
		post(by, "/v1/agents/"+agentID+"/runs?confirm_repeat=true&retry_of="+runID, harness.Body(text, nil))
	}

	const schedule = `{"schedule":{%s,"run_request":{"agent_id":%q,"input":{"type":"text","text":%q}}}}`
	tn.Want(t, 201, "PUT", "/v1/schedules/sch_timed", harness.JSON(schedule, `"cron":"0 3 29 2 *"`, "agt_boss", delegate("timed")))
	tn.Want(t, 201, "PUT", "/v1/schedules/sch_hook",
		harness.JSON(schedule, `"event":{"verify":"bearer","secret":"`+secret+`"}`, tn.Agent, put("event")))

	timed := post(tn.Client, "/v1/schedules/sch_timed:trigger", nil)
	retry(tn.Client, "agt_boss", timed, delegate("timed-again"))
	post(tn.As(secret), "/hooks/"+tn.ID+"/sch_hook", `{}`)

	own := post(tn.Client, "/v1/agents/agt_boss/runs", harness.Body(delegate("child"), nil))
	retry(tn.Issue(t, "svc_app", []string{"tenant_service"}, nil), "agt_boss", own, delegate("child-again"))

	for key, isShared := range map[string]bool{"timed": true, "timed-again": true, "event": true, "child": false, "child-again": false} {
		shared := tn.Do(t, "GET", "/v1/memory/kv/"+key, nil).Status == 200
		personal := tn.Do(t, "GET", tn.OwnMemory()+"/"+key, nil).Status == 200
		if shared != isShared || personal == isShared {
			t.Errorf("%s: got it in the tenant's memory: %t, and in the person's: %t; want %t and %t", key, shared, personal, isShared, !isShared)
		}
	}
}

// Erasing a customer removes what its users have stored through an agent without memory_owner.
func TestMemory_DefaultOwnerErased(t *testing.T) {
	t.Parallel()
	seller := harness.NewSeller(t, suite.Shared(t).Admin(t), nil)
	seller.Want(t, 200, "PUT", "/v1/agents/"+seller.Agent, `{"agent":{"tool_ids":["tool.kv.put"]}}`)
	customer := seller.Customer(t, seller.ID+"_buyer", `"share_memory":true`)
	answerTo(t, customer.Client, customer.Agent, `/call tool.kv.put {"key":"k","value":"private"}`, `"context":{"user_id":"ann"}`)

	namespace := regexp.MustCompile(`kv\.user-\w+`).Find(seller.Want(t, 200, "GET", "/v1/admin/audit?action=memory.put", nil).Body)
	hasUsers := func() bool {
		return strings.Contains(string(seller.Want(t, 200, "GET", "/v1/memory/"+string(namespace), nil).Body), "private")
	}
	if !hasUsers() {
		t.Fatal("got no memory of a user, want one")
	}

	seller.Root.Want(t, 200, "POST", "/v1/admin/tenants/"+customer.ID+":disable", nil)
	seller.Root.Want(t, 202, "DELETE", "/v1/admin/tenants/"+customer.ID+"?erase=true", nil)
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool { return !hasUsers() }) {
		t.Error("the user's memory has outlasted the erasure")
	}
}

// TestMissingTool checks that a run fails and names a tool that doesn't exist, unless it couldn't call that anyway.
func TestMissingTool(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	tn.Want(t, 201, "PUT", "/v1/agents/agt_typo", `{"agent":{"tool_ids":["tool.echo","tool.pya"]}}`)

	for tooling, fails := range map[string]bool{
		`{}`: true, `{"tool_allowlist":["tool.pya"]}`: true, `{"tool_denymap":["tool.echo"]}`: true,
		`{"tool_allowlist":["tool.echo"]}`: false, `{"tool_denymap":["tool.pya"]}`: false,
	} {
		got := answerTo(t, tn.Client, "agt_typo", "hello", `"tooling":`+tooling)
		if strings.Contains(got, "There is no tool tool.pya") != fails {
			t.Errorf("%s: got %q, want a failure that names the tool: %t", tooling, got, fails)
		}
	}
}
