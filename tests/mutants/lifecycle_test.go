package mutants_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const lifecyclePackage = "./node/internal/lifecycle"

// edit is a local name, so that the table of bugs can omit the names of its fields.
type edit harness.Edit

// lifecycleBugs are errors that show only where features meet. Each reverts a fix.
var lifecycleBugs = []struct {
	name string
	// violates matches the invariants that may report the bug.
	violates string
	// features are those that meet in the bug. The search is limited to them, because among all
	// features it can take longer than ten minutes.
	features string
	edits    []edit
}{
	{"deadlines that come together share one command", "deadline|progress|leader task|log no errors", "limits,approvals,webhooks", []edit{{
		"agent/run/reconcile/deadline.go", "answer.Outcome = leader.Batch(tx, ",
		`answer.Outcome = func(n int, do func(int) error) leader.Outcome {
			for i := range n {
				_ = do(i)
			}
			return leader.Outcome{Tried: n}
		}(`,
	}, {
		"agent/run/reconcile/reconciler.go", "const deadlinesPerTenant = 8", "const deadlinesPerTenant = state.BatchSize",
	}}},
	{"a member acts on its outdated copy", "acknowledged change", "lag,forwarding,triggers,revocation,faults", []edit{
		{"node/store.go", "s.serviceStore.AwaitCurrent(ctx, paced)", "ctx.Err()"},
	}},
	{"a turn is not bound like its history", "data class|region", "forwarding,conversations,policy", []edit{
		{"agent/run/service/create.go", "conversationID, &meta.Constraints)", "conversationID, new(run.Constraints))"},
		{"agent/run/service/conversation.go", "c.Policy != nil && !a.PolicyContext.Covers(*c.Policy)", "false"},
		{"agent/run/history/history.go", " || !policy.Covers(t.policy)", ""},
	}},
	{"a denial counts only while the tool needs approvals", "denial", "approvals", []edit{
		{"agent/loop/outside.go", "needsApproval := c.decided != nil || ", "needsApproval := "},
	}},
	{"rights are not looked up after the wait for a turn", "revocation", "conversations,revocation", []edit{
		{"agent/run/service/rights.go", "return st.HasWaited || st.HasCalls", "return st.HasCalls"},
		{"agent/run/service/rights.go", "st.StartedMS == 0 && now.Sub(", "false && now.Sub("},
	}},
	{"the origin does not look up rights after a wait", "revocation", "forwarding,questions,revocation", []edit{
		{"agent/run/outbound/service.go", "err == nil && f.Waited && !f.Ended", "false && !f.Ended"},
	}},
	{"a run of a revoked peering goes on", "revocation|revoked peering", "forwarding,timers,revocation", []edit{
		{"node/agents.go", "forward.Grants{},", "nil,"},
	}},
	{"each delivery copies the labels of its run", "deadline|progress|leader task|log no errors|understood", "limits,webhooks", []edit{
		{"agent/webhook/labels.go", "deliveries*len(raw) <= maxCopies", "len(raw) > 0"},
		{"agent/webhook/commands.go", "storage.Encode(d)", "json.Marshal(d)"},
	}},
	{"a grant does not count children", "grant limits", "forwarding,children", []edit{
		{"agent/run/internal/state/grant.go", "return int64(len(children)) < free, err", "return free > 0 || len(children) > 0, err"},
	}},
	{"reservations count as spent", "only reservations", "reservations", []edit{
		{"tenancy/internal/spending/check.go", "case p == ForReservations", "case false && p == ForReservations"},
		{"tenancy/internal/spending/check.go", "case p == UntilSpent", "case false && p == UntilSpent"},
	}},
	{"guessed tokens are billed", "received tokens", "forwarding,offers,questions", []edit{
		{"agent/loop/turn.go", "if s.plan.ForPartner {", "if false {"},
	}},
	{"the buyer's time limit waives the fee", "no work is free", "forwarding,offers,questions", []edit{
		{"agent/bill/bill.go", "return limitOf(b.Time || j.waiting &&", "return limitOf(false &&"},
	}},
	{"a broker's customers share a memory", "party it is meant for", "forwarding,notes", []edit{{
		"agent/tool/kv.go", `if u.FirstOrigin != "" {`, `if false {`,
	}}},
	{"an answer names its customer", "never reaches a supplier", "pseudonyms", []edit{
		{"peer/forward/outcome.go", "it.Pseudonyms.Principal(o.By)", "o.By"},
	}},
	{"consent to share memory covers any namespace", "party it is meant for", "forwarding,offers,documents", []edit{{
		"agent/loop/plan.go", `slices.Contains(w.work.SharedNamespaces, tool.SharedNamespace(a, t))`,
		`len(w.work.SharedNamespaces) > 0`,
	}}},
	{"an erasure misses the children of expired runs", "erased customer", "erasure,faults", []edit{
		{"agent/run/internal/state/buyer.go", "return recorded, err", "return nobody, err"},
	}},
	{"a tenant gets another's model account", "party it is meant for", "accounts", []edit{{
		"model/prepare.go", `l.backendsFor(caller.Tenant, ref)`, `l.backends`,
	}}},
	{"a successor may cost any price", "price cap", "accounts,forwarding,retirements", []edit{{
		"model/exchange.go", "price > maxPriceFactor*before", "price < 0 && before < 0",
	}}},
	{"embedding ignores the run's ruleset", "party it is meant for", "accounts,rulesets", []edit{{
		"agent/memory/screen.go", `if s != nil {`, `if false {`,
	}}},
	{"a refused credential is the buyer's failure", "seller's failure costs no fee", "forwarding,offers,seller_failures", []edit{
		{"agent/tool/webhook.go", "case http.StatusBadRequest,", "case http.StatusBadRequest, http.StatusUnauthorized,"},
	}},
	{"time without a worker is the buyer's", "seller's failure costs no fee", "forwarding,offers,seller_failures", []edit{
		{"agent/run/internal/state/cause.go", `c.Needs == run.NeedsResult && c.WorkerID == "" || `, ""},
	}},
	{"time without an outside agent is the buyer's", "seller's failure costs no fee", "forwarding,offers,seller_failures", []edit{
		{"agent/tool/a2a_task.go", "return agent.TaskStatus{Unreachable: true}", "return agent.TaskStatus{}"},
	}},
	{"the input of a broken stream is billed", "received tokens", "forwarding,offers,seller_failures", []edit{
		{"model/account.go", "r.Guessed.plus(Usage{InputTokens: used.InputTokens})", "r.Guessed"},
	}},
	{"a lost run stays in the buyer's usage", "usage, sales and the statement", "forwarding,offers,questions", []edit{
		{"agent/run/internal/state/slice.go", "case f.Target().Settlement:", `case f.Target().Settlement && f.Ending != "void":`},
	}},
	{"a run that its buyer ends is disputed", "never dispute", "forwarding,offers,questions", []edit{
		{"agent/run/outbound/journal.go", "f.Ending = run.EndedByBuyer", `f.Ending = ""`},
	}},
	// The seal's purpose still names the owner, so the other principals' logins fail instead of leaking.
	{"a login's key lacks its owner", "login of its run's principal|understood", "logins", []edit{keyWithoutOwner}},
	{"a login's key and seal lack their owner", "login of its run's principal|party it is meant for", "logins", []edit{
		keyWithoutOwner,
		{"agent/toolauth/personal.go", `one.owned("tokens")`, `"tokens"`},
	}},
}

var keyWithoutOwner = edit{"agent/toolauth/personal_store.go", "url.PathEscape(owner)", `url.PathEscape("anybody")`}

// TestSeededBugs_Lifecycle checks that each edit still applies and, in the part `mutants`, that the short
// form of the lifecycle test finds each bug. If that misses one, it searches for a case to pin.
//
// Requirements: Q3.
func TestSeededBugs_Lifecycle(t *testing.T) {
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range lifecycleBugs {
		t.Run(b.name, func(t *testing.T) {
			edited := harness.Overlay(t, b.edits)
			form.RequireMutants(t)
			violation := regexp.MustCompile(`violated: .*(?:` + b.violates + `).*\n.*\n *seed: (\d+)`)
			binary := compileLifecycle(t, root, edited)
			find := func(cases string, env ...string) (report []string, output string) {
				env = append(env, "AGENTOS_FAULTS=", "AGENTOS_TEST_SEED=1", "AGENTOS_LIFECYCLE_SHRINK=0")
				out := harness.Command(t, 20*time.Minute, filepath.Join(root, lifecyclePackage), env,
					binary, "-test.run", "^TestLifecycle$/^"+cases+"$")
				return violation.FindStringSubmatch(out.Stdout), out.Stdout + out.Stderr
			}

			// The pinned cases with the bug's own features are the most likely to find it.
			for _, cases := range []string{"pinned$/^" + b.features + ",.*", "pinned"} {
				if report, _ := find(cases); report != nil {
					t.Log(strings.Join(strings.Fields(report[0]), " "))
					return
				}
			}

			report, output := find("random", "AGENTOS_LIFECYCLE_TIME=10m", "AGENTOS_LIFECYCLE_FEATURES="+b.features)
			if report == nil {
				t.Fatalf("neither the pinned cases nor random ones find the bug:\n%s", output)
			}
			t.Fatalf("no pinned case finds the bug; add {%q, %s} to pinnedCases in %s", b.features, report[1], lifecyclePackage)
		})
	}
}

// compileLifecycle builds the lifecycle test with an overlay, and returns the path of its binary.
// Compiling takes far longer than a case, so this module's packages are not optimised.
func compileLifecycle(t *testing.T, root, overlay string) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "lifecycle.test")

	built := harness.Command(t, 20*time.Minute, root, []string{"GOGC=400"}, "go", "test", "-c", "-o", binary,
		"-overlay", overlay, "-vet=off", "-tags=simulation", "-gcflags=./...=-N -l -dwarf=false", "-ldflags=-s -w",
		lifecyclePackage)
	if built.Code != 0 {
		t.Fatalf("build the lifecycle test: %s%s", built.Stdout, built.Stderr)
	}

	return binary
}
