package onenode_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

func boundedChat(t *testing.T, c *harness.Client, user string) harness.Answer {
	t.Helper()
	return c.Do(t, "POST", "/v1/chat/completions", chatBody("/tokens 20", map[string]any{"max_tokens": 20}), "X-AgentOS-User-Id", user)
}

func refusedByBudget(t *testing.T, a harness.Answer, budgetID string) {
	t.Helper()
	refused(t, a, 429, "quota_exceeded")
	if a.Str("error.details.budget_id") != budgetID || a.Str("error.details.resets_at") == "" || a.Header.Get("Retry-After") == "" {
		t.Errorf("got %s, want the budget %s and its reset", a.Body, budgetID)
	}
}

func TestBudgets_BadInputAndParallelPuts(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	if a := tn.PutBudget(t, "first", "agent", "agt_typo", 1); !strings.Contains(a.Str("warnings.0"), "agt_typo") {
		t.Errorf("got %s, want a warning", a.Body)
	}
	for body, field := range map[string]string{
		`"per":"user","window":"day","max_cost_usd":-1`:                   "budget.max_cost_usd",
		`"per":"user","window":"day"`:                                     "budget.max_cost_usd",
		`"per":"key","window":"day","max_cost_usd":1`:                     "budget.per",
		`"per":"user","window":"week","max_cost_usd":1`:                   "budget.window",
		`"per":"user","id":"a\n","window":"day","max_cost_usd":1`:         "budget.id",
		`"per":"agent","id":"agt_typo","window":"month","max_cost_usd":2`: "budget",
	} {
		if a := tn.Want(t, 400, "PUT", "/v1/budgets/bad", `{"budget":{`+body+`}}`); a.Str("error.details.field") != field {
			t.Errorf("%s: got %s, want the field %s", body, a.Body, field)
		}
	}
	statuses := map[int]int{}
	for i, a := range parallel(t, 100, func(i int) (harness.Answer, error) {
		return tn.Try(t.Context(), "PUT", fmt.Sprint("/v1/budgets/b", i),
			harness.JSON(`{"budget":{"per":"user","id":"u%d","window":"month","max_cost_usd":0}}`, i))
	}) {
		if statuses[a.Status]++; a.Status == 201 {
			refusedByBudget(t, boundedChat(t, tn.Client, fmt.Sprint("u", i)), fmt.Sprint("b", i))
		}
	}
	if statuses[201] != 99 || statuses[409] != 1 {
		t.Errorf("got the statuses %v, want 99 of 201 and one 409", statuses)
	}
}

// A member must not escape its budget by stopping a stream or rotating its key, nor see another's.
//
// Requirements: B6.
func TestBudgets_Member(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	tn.PutBudget(t, "each", "principal", "", 1)
	tn.PutBudget(t, "users", "user", "", 0.5)
	keys := "/v1/admin/tenants/" + tn.ID + "/keys"
	key := tn.Root.Want(t, 201, "POST", keys, harness.JSON(
		`{"principal_id":"usr_ann","roles":["tenant_member"],"agent_ids":[%q]}`, tn.Agent))
	ann := tn.As(key.Str("key.secret"))
	req, _ := http.NewRequestWithContext(t.Context(), "POST", tn.Base+"/v1/chat/completions", strings.NewReader(
		`{"model":"builtin/echo-1","stream":true,"max_tokens":4000,"messages":[{"role":"user","content":"/tokens 4000"}]}`))
	req.Header = http.Header{"Authorization": {"Bearer " + ann.Key}, "Content-Type": {"application/json"}}
	stream, err := http.DefaultClient.Do(req)
	if err != nil || stream.StatusCode != 200 {
		t.Fatalf("got %v, %v, want a stream", stream, err)
	}
	stream.Body.Close()
	var spent, reserved int64
	if !harness.Poll(soon, 10*time.Millisecond, func() bool {
		spent, reserved = tn.BudgetCounter(t, "user", "usr_ann")
		return spent > 0 && reserved == 0
	}) {
		t.Fatalf("got %d spent and %d reserved, want the stopped stream settled", spent, reserved)
	}

	tn.PutBudget(t, "ann", "principal", "usr_ann", float64(spent)/1e9+0.00003) // room for one call
	if a := boundedChat(t, ann, ""); a.Status != 200 {
		t.Errorf("got %s, want an answer", a.Body)
	}
	ann = tn.As(tn.Root.Do(t, "POST", keys+"/"+key.Str("key.key_id")+":rotate", nil).Str("key.secret"))
	refusedByBudget(t, boundedChat(t, ann, ""), "ann")
	if a := boundedChat(t, tn.Client, "bob"); a.Status != 200 {
		t.Errorf("another principal got %s, want an answer", a.Body)
	}
	tn.CheckCountersEqualUsage(t, "principal")
	me := ann.Want(t, 200, "GET", "/v1/whoami", nil)
	if me.Str("budgets.0.budget_id") != "ann" || me.Str("budgets.1.id") != "usr_ann" || me.At("budgets.2") != nil {
		t.Errorf("got %s, want the member's two budgets", me.Body)
	}
	ann.Want(t, 403, "GET", "/v1/usage/budgets", nil)
	ann.Want(t, 403, "DELETE", "/v1/budgets/ann", nil)
}

// Requirements: B6.
func TestBudgets_ChildRuns(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	tn.PutBudget(t, "users", "user", "", 0.02)
	tn.PutBudget(t, "principals", "principal", "", 9)
	tn.PutBudget(t, "agents", "agent", "", 9)
	tn.Want(t, 201, "PUT", "/v1/tools/tool.child", harness.JSON(`{"tool":{"kind":"agent","config":{"agent_id":%q}}}`, tn.Agent))
	tn.Want(t, 201, "PUT", "/v1/agents/agt_parent", `{"agent":{"tool_ids":["tool.child"]}}`)
	ask := func(user string) string {
		return tn.Ask(t, "agt_parent", `/call tool.child {"text":"/tokens 1000"}`+"\n/say done", fmt.Sprintf(`"context":{"user_id":%q}`, user))
	}
	end := func(runID string) harness.Event { events := tn.Journal(t, runID); return events[len(events)-1] }
	var runs []string
	for range 64 {
		runs = append(runs, ask("ann"))
	}
	failures := map[string]int{}
	for _, runID := range runs {
		failures[end(runID).Str("error.details.budget_id")]++
	}
	if last := end(ask("bob")); last.Type != "agentos.run.completed" || failures["users"] == 0 {
		t.Errorf("got %v for ann and %s for bob, want only ann refused", failures, last.Raw)
	}
	ann, reserved := tn.BudgetCounter(t, "user", "ann")
	bob, _ := tn.BudgetCounter(t, "user", "bob")
	if all, _ := tn.BudgetCounter(t, "principal", ""); ann > 0.02e9 || reserved != 0 || ann+bob != all {
		t.Errorf("got %d (%d reserved) and %d, want at most 0.02e9 each, and %d together", ann, reserved, bob, all)
	}
	tn.CheckCountersEqualUsage(t, "principal")
	tn.CheckCountersEqualUsage(t, "agent")
}

// A busy tenant's calls reserve in blocks, which must not outlast the put of a budget.
func TestBudgets_SetWhileBusy(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	var calls atomic.Int64
	var set atomic.Bool
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for late := false; !late; calls.Add(1) {
				late = set.Load()
				a, err := tn.Try(t.Context(), "POST", "/v1/chat/completions", chatBody("x", nil))
				if late && a.Status != 429 {
					t.Errorf("a call after the put: got %d, %v, want 429", a.Status, err)
				}
			}
		})
	}
	defer wg.Wait()
	defer set.Store(true)
	harness.Poll(soon, 5*time.Millisecond, func() bool { return calls.Load() > 1000 })
	tn.PutBudget(t, "nothing", "principal", "", 0)
}

func TestBudgets_UserIDsAndPages(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	tn.PutBudget(t, "monthly", "user", "", 1)
	tn.Want(t, 201, "PUT", "/v1/budgets/daily", `{"budget":{"per":"user","window":"day","max_cost_usd":1}}`)
	var got, want []string
	for _, user := range []string{"a", "a/b", "a%2Fb", "a b@1", "..", `Zoë "李"`, strings.Repeat("/", 256)} {
		boundedChat(t, tn.Client, user)
		want = append(want, user+" day", user+" month")
	}
	for cursor, more := "", true; more; more = cursor != "" {
		a := tn.Want(t, 200, "GET", "/v1/usage/budgets?limit=1&cursor="+cursor, nil)
		got, cursor = append(got, a.Str("counters.0.id")+" "+a.Str("counters.0.window")), a.Str("next_cursor")
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Requirements: B6.
func TestBudgets_CommandsAndPricedA2ACalls(t *testing.T) {
	v := newTravel(t, "--per-call", "0.02")
	const ann = `"context":{"user_id":"ann@example.com"}`
	v.contains(v.cli(0, "budgets", "put", "--per", "user", "--budget", "0.03/month"), "user-month", "Counting starts")
	v.run("say a", ann, `"completed"`)
	v.run("say b", ann, `"quota_exceeded"`, "user-month")
	v.run("say c", "", `"completed"`)
	if got := len(v.remote.Messages()); got != 2 {
		t.Errorf("got %d messages, want 2", got)
	}
	v.contains(v.cli(0, "whoami"), "0.01 of 0.03 USD left")
	for _, amount := range []string{"0/month", "0.05/month"} {
		v.cli(0, "budgets", "put", "--per", "user", "--id", "ann@example.com", "--budget", amount)
	}
	v.run("say d", ann, `"completed"`)
	v.contains(v.cli(0, "usage", "--budgets"), "ann@example.com", "0.05/month", "0.04")
	v.contains(v.cli(0, "budgets", "list"), "(each)", "ann@example.com")
	v.contains(v.cli(2, "budgets", "put", "--per", "user", "--id", "", "--budget", "0/day"), "--id must not be empty")
	v.cli(0, "budgets", "delete", "user-month")
	v.run("say e", "", `"completed"`)
	v.contains(string(v.Want(t, 200, "GET", "/v1/admin/audit", nil).Body), "budget.put", "budget.delete")
}

// An amount and a limit on runs can be put separately, and neither put drops the other.
func TestBudgets_RunLimitCommands(t *testing.T) {
	v := newTravel(t)
	put := func(exit int, flags string) string {
		return v.cli(exit, strings.Fields("budgets put --per "+flags)...)
	}

	v.contains(put(0, "principal --max-runs 5"), "principal-runs", "concurrent runs")
	v.run("say a", "", `"completed"`)

	put(0, "buyer both --budget 2/day --lower-cap=false --max-runs 3")
	v.contains(put(0, "buyer --max-runs 47"), "both", "2 USD per day", "not lowered", "47")
	v.contains(v.cli(0, "budgets", "list"), "none", "47", "LOWER-CAP", " no\n")
	v.contains(put(0, "buyer --budget 4/day"), "4 USD per day", "47")

	// Each limit goes to the same budget, whichever budgets exist already.
	for _, window := range []string{"day", "day", "month"} {
		v.contains(put(0, "principal --max-runs 6 --budget 5/"+window), "principal-"+window, "principal-runs now limits")
	}
	v.contains(put(0, "principal --max-runs 0"), "principal-runs", "lets no run start")

	v.contains(put(2, "buyer"), "--budget or --max-runs")
	v.contains(put(2, "buyer --max-runs 1 --lower-cap"), "must be used with --budget")
}
