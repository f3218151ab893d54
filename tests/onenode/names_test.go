package onenode_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/issuer"
	"github.com/nexixai/agentos/tests/harness"
)

// commandOf returns a function that runs the command line with a credential, and fails unless it succeeds.
func commandOf(t *testing.T, apiURL, credential string) func(args ...string) harness.Outcome {
	dir := t.TempDir()
	keyFile := filepath.Join(dir, "key")
	if err := os.WriteFile(keyFile, []byte(credential), 0o600); err != nil {
		t.Fatal(err)
	}

	env := []string{"AGENTOS_API_URL=" + apiURL, "AGENTOS_KEY_FILE=" + keyFile}
	return func(args ...string) harness.Outcome {
		t.Helper()
		out := harness.Command(t, soon, dir, env, append([]string{suite.Binary(t)}, args...)...)
		if out.Code != 0 {
			t.Fatalf("%v: got the exit code %d, want 0\n%s%s", args, out.Code, out.Stdout, out.Stderr)
		}
		return out
	}
}

func wantText(t *testing.T, got string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			t.Errorf("got %s\nwant %q in it", got, want)
		}
	}
}

// Runs and approvals show the names of people who have signed in, beside their ids. The journal and the
// audit log have none, and a tenant member sees only its own.
//
// Requirements: T1.
func TestNames(t *testing.T) {
	t.Parallel()
	const annsName, bobsName = "Ann <b>Lee</b>", "Bob \u202eMüller"
	d := harness.Up(t, suite.Binary(t))
	i := issuer.Start(t)
	trustIssuer(t, d, i, "")

	annsToken := i.Token(map[string]any{"groups": []string{"staff"}, "name": annsName})
	bobsToken := i.Token(map[string]any{"sub": "bob", "groups": []string{"admins"}, "name": bobsName})
	ann := d.Client(annsToken)
	bob := &harness.Tenant{Client: d.Client(bobsToken), Root: d.Admin(t), ID: "tnt_demo"}
	asBob := commandOf(t, d.Node().APIURL, bobsToken)

	bob.Want(t, 201, "PUT", "/v1/agents/agt_bank", harness.JSON(`{"agent":{}}`))
	putRefund(t, bob, 201, "")
	bob.Want(t, 201, "PUT", "/v1/agents/agt_desk", harness.JSON(`{"agent":{"tool_ids":["tool.refund"]}}`))

	runID := ann.Ask(t, "agt_desk", refund500)
	_, path := awaitApproval(t, bob, runID)
	wantText(t, asBob("calls", "list").Stdout, "work.ann ("+annsName+")")
	wantText(t, asBob("runs", "list").Stdout, "work.ann", annsName)

	bob.Want(t, 200, "POST", path, approveWith(""))
	wantText(t, asBob("runs", "watch", runID).Stdout, "approve by work.bob (Bob Müller)")
	wantText(t, asBob("runs", "get", runID).Stdout, "work.ann ("+annsName+")", "work.bob (Bob Müller)")

	journal := asBob("runs", "watch", runID, "--output", "json").Stdout
	events := journal[:strings.LastIndex(strings.TrimSpace(journal), "\n")] // the last line is the run
	audit := asBob("audit", "list", "--all", "--output", "json").Stdout
	for _, text := range []string{events, audit} {
		if !strings.Contains(text, "work.bob") || strings.Contains(text, "Lee") || strings.Contains(text, "ller") {
			t.Errorf("got %s\nwant Bob's id and no name", text)
		}
	}

	member := bob.Member(t, "usr_carol", "agt_desk")
	runID = member.Ask(t, "agt_desk", refund500)
	_, path = awaitApproval(t, bob, runID)
	bob.Want(t, 200, "POST", path, approveWith(""))
	if got := member.Want(t, 200, "GET", "/v1/runs/"+runID, nil); strings.Contains(string(got.Body), "bob") {
		t.Errorf("a tenant member got %s, want no other principal", got.Body)
	}
}

// A customer learns neither the id nor the name of an employee who starts a run in its tenant.
func TestNames_Customer(t *testing.T) {
	t.Parallel()
	seller := harness.NewSeller(t, suite.Tenant(t, nil).Root, nil)
	seller.Want(t, 200, "PUT", "/v1/agents/"+seller.Agent, harness.JSON(`{"agent":{"tool_ids":["tool.ask"]}}`))
	customer := seller.Customer(t, seller.ID+"_customer")

	key := seller.Root.Want(t, 201, "POST", "/v1/admin/tenants/"+customer.ID+"/keys",
		harness.JSON(`{"principal_id":"usr_staff","display_name":"Staff Member","roles":["tenant_user"]}`))
	staff := customer.As(key.Str("key.secret"))
	staff.Ask(t, seller.Agent, `/call tool.ask {"question":"Why?"}`)

	var calls harness.Answer
	harness.Poll(soon, 20*time.Millisecond, func() bool {
		calls = customer.Want(t, 200, "GET", "/v1/calls", nil)
		return calls.At("calls.0") != nil
	})
	if calls.At("calls.0") == nil || calls.At("calls.0.requested_by") != nil {
		t.Errorf("got %s, want a call without its requester", calls.Body)
	}
	wantText(t, string(staff.Want(t, 200, "GET", "/v1/calls", nil).Body), "Staff Member")
}
