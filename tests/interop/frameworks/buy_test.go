package frameworks_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	// slowProgram makes the built-in model answer only after a stream has begun, and after a tool's call.
	slowProgram = "/wait 1s\n/call tool.echo {}\n/say " + slowAnswer
	slowAnswer  = "The lamp arrives tomorrow."
)

// TestBuy_ADK calls agents from RemoteA2aAgent of Google's Agent Development Kit.
//
// Requirements: P10.
func TestBuy_ADK(t *testing.T) {
	t.Parallel()
	callAgents(t, "adk")
}

// TestBuy_Strands calls agents from A2AAgent of Strands, which speaks version 0.3 of the protocol.
//
// Requirements: P10.
func TestBuy_Strands(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	callAgents(t, "strands")
}

// TestBuy_CrewAI calls agents by CrewAI's delegation.
//
// Requirements: P10.
func TestBuy_CrewAI(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	callAgents(t, "crewai")
}

// callAgents lets a framework's client call a bought agent at both its addresses, and acme's own agent
// at the address for frameworks. Each must give the exact answer, and each purchase costs one fee.
func callAgents(t *testing.T, framework string) {
	m := openMarket(t, framework)
	if m == nil {
		return
	}

	const definition = `{"agent":{"name":"Shop","model_ref":"tier:fast","tool_ids":["tool.echo"],"a2a":"tenant"}}`
	m.seller.Want(t, 201, "PUT", "/v1/agents/"+soldAgent, definition)
	m.sell(t, "--stream")
	m.buyer.Want(t, 201, "PUT", "/v1/agents/agt_own", definition)

	argv := m.program(t, framework+"_client.py", "AGENTOS_KEY="+m.buyer.Key, "MESSAGE="+slowProgram)
	addresses := []string{soldAgent, soldAgent + ":whole", "agt_own:whole"}
	for _, address := range addresses {
		argv = append(argv, m.buyer.Base+"/a2a/"+address+"/")
	}

	out := harness.Command(t, bound, t.TempDir(), nil, argv...)
	if got := strings.Count(out.Stdout, "answer: '"+slowAnswer+"'\n"); out.Code != 0 || got != len(addresses) {
		t.Fatalf("got the exit code %d and %d exact answers, want 0 and %d\n%s%s", out.Code, got, len(addresses), out.Stdout, out.Stderr)
	}

	runs := m.buyer.Want(t, 200, "GET", "/v1/runs?agent_id="+soldAgent, nil)
	if runs.At("runs.1") == nil || runs.At("runs.2") != nil {
		t.Fatalf("got %s, want two bought runs", runs.Body)
	}
	for i := range 2 {
		m.wantFee(t, runs.Str(fmt.Sprintf("runs.%d.run_id", i)), fee)
	}
}
