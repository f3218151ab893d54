package federation_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// behaviourProbe is for fields whose effect one ordinary turn doesn't show.
type behaviourProbe struct {
	fields string
	agent  string // members, as JSON
	// observe returns the effect on the conversation's path, which must be want on every path.
	observe func(*parityConversation, *testing.T) string
	want    string
}

const askingAgent = `"model_ref":"` + largeModel + `","tool_ids":["tool.lookup","tool.ask"],"pin_runs":true,` +
	`"run_defaults":{"max_wait_ms":3600000,"max_parallel_calls":2}`

func behaviourProbes() []behaviourProbe {
	type c = parityConversation
	return []behaviourProbe{
		{"agent.only_tool", `"only_tool":"tool.echo"`, (*c).outcomeOfJSON, `{"order":1}`},
		{"agent.input_schema", `"input_schema":{"type":"object","required":["item"]}`, (*c).outcomeOfJSON, "invalid_request"},
		{"agent.pin_runs", askingAgent, (*c).instructionsAfterChange, "First."},
		{"max_wait_ms", askingAgent, (*c).timeWhileWaiting, "1h3m0s"},
		{"max_parallel_calls", askingAgent, (*c).mostOpenCalls, "2"},
		{"conversation.if_busy", askingAgent, (*c).turnsWhileBusy, "conflict, conversation, canceled"},
		{"idempotency_key", askingAgent, (*c).repeatedRequest, "same run: true, model calls: 1"},
		{"policy_context.purpose policy_context.consent_tags", askingAgent, (*c).policyAtExecutor, "support [mail]"},
		{
			`input.messages.tool_calls.tool_call_id input.messages.tool_calls.name input.messages.tool_calls.arguments
				input.messages.tool_call_id`,
			askingAgent, (*c).clientStepsInTwoTurns, `call_7 paint {"hue":"red"} call_7 Painted.; call_7 paint {"hue":"red"} call_7 Painted.`,
		},
	}
}

// TestParity_Behaviour shows that these fields have the same effect on every path.
func TestParity_Behaviour(t *testing.T) {
	t.Parallel()
	w := newParityWorld(t, 1)
	w.putTool(t, "tool.lookup", `"description":"Looks up."`)

	published := map[string]string{}
	for i, probe := range behaviourProbes() {
		if published[probe.agent] == "" {
			published[probe.agent] = fmt.Sprint("agt_probe", i)
			w.publish(t, published[probe.agent], probe.agent)
		}

		for _, path := range append(w.forwardedPaths(), w.local) {
			t.Run(strings.Fields(probe.fields)[0]+"/"+path.name, func(t *testing.T) {
				if got := probe.observe(w.converse(path, published[probe.agent]), t); got != probe.want {
					t.Errorf("got %s, want %s", got, probe.want)
				}
			})
		}
	}
}

// create asks for a turn with further members, as JSON.
func (c *parityConversation) create(t *testing.T, text, ifBusy string, members ...string) harness.Answer {
	members = append(members, fmt.Sprintf(`"conversation":{"id":%q,"if_busy":%q}`, c.id, ifBusy))
	return c.path.Do(t, "POST", "/v1/agents/"+c.agentID+"/runs", harness.Question(text, members...))
}

// startWaiting returns a run that waits for the answer to a question, and a function that lets it complete.
func (c *parityConversation) startWaiting(t *testing.T) (run harness.Answer, finish func()) {
	var turn scriptedTurn
	withQuestion(&turn, 0)
	c.w.cast.begin(turn)

	const call = "run.waiting.calls.0.tool_call_id"
	runID := c.create(t, "Ask me.", "reject").Str("run.run_id")
	run = await(t, c.path.Client, runID, func(a harness.Answer) bool { return a.Str(call) != "" })

	return run, func() {
		c.resolve(t, run, run.Str(call))
		await(t, c.path.Client, runID, status("completed"))
	}
}

func (c *parityConversation) lastPrompt() harness.Answer {
	calls := c.w.model.Calls()
	return harness.Answer{Body: calls[len(calls)-1].Body}
}

// outcomeOfJSON returns the output, or the code with which the request is refused or its run fails.
func (c *parityConversation) outcomeOfJSON(t *testing.T) string {
	created := c.create(t, `{"order":1}`, "reject")
	if created.Status != 201 {
		return created.Str("error.code")
	}

	run := await(t, c.path.Client, created.Str("run.run_id"), final)
	return cmp.Or(run.Str("run.error.code"), run.Str("run.output.text"))
}

func (c *parityConversation) instructionsAfterChange(t *testing.T) string {
	instruct := func(text string) {
		c.w.seller.Want(t, 200, "PUT", "/v1/agents/"+c.agentID, harness.JSON(`{"agent":{%s,"instructions":%q}}`, askingAgent, text))
	}

	instruct("First.")
	_, finish := c.startWaiting(t)
	instruct("Second.")
	finish()
	return c.lastPrompt().Str("messages.0.content")
}

func (c *parityConversation) timeWhileWaiting(t *testing.T) string {
	run, finish := c.startWaiting(t)
	defer finish()

	calls := c.path.Want(t, 200, "GET", "/v1/calls?run_id="+run.Str("run.run_id"), nil)
	deadline, err := time.Parse(time.RFC3339, calls.Str("calls.0.deadline"))
	if err != nil {
		t.Fatal(err)
	}
	return time.Until(deadline).Round(time.Minute).String()
}

func (c *parityConversation) mostOpenCalls(t *testing.T) string {
	turn := lookupTurn(0, 1)
	withParallelCalls(&turn, 0)

	events, err := c.path.TryJournal(c.play(t, turn).runID, bound)
	if err != nil {
		t.Fatal(err)
	}

	open, most := 0, 0
	for _, e := range events {
		switch e.Type {
		case "agentos.tool.call.requested":
			open++
		case "agentos.tool.call.completed":
			open--
		}
		most = max(most, open)
	}
	return fmt.Sprint(most)
}

func (c *parityConversation) turnsWhileBusy(t *testing.T) string {
	first, _ := c.startWaiting(t)
	rejected := c.create(t, "Now.", "reject")
	queued := c.create(t, "Later.", "enqueue")
	replacing := c.create(t, "Instead.", "cancel")

	for _, later := range []harness.Answer{queued, replacing} {
		await(t, c.path.Client, later.Str("run.run_id"), final)
	}
	first = await(t, c.path.Client, first.Str("run.run_id"), final)
	return rejected.Str("error.code") + ", " + queued.Str("run.waiting.for") + ", " + first.Str("run.status")
}

func (c *parityConversation) repeatedRequest(t *testing.T) string {
	before := len(c.w.model.Calls())

	var runIDs [2]string
	for i := range runIDs {
		runIDs[i] = c.create(t, "Once.", "enqueue", `"idempotency_key":"once"`).Str("run.run_id")
		await(t, c.path.Client, runIDs[i], final)
	}
	return fmt.Sprintf("same run: %t, model calls: %d", runIDs[0] == runIDs[1], len(c.w.model.Calls())-before)
}

func (c *parityConversation) policyAtExecutor(t *testing.T) string {
	turn := lookupTurn(0, 1)
	turn.members = []string{`"policy_context":{"purpose":"support","consent_tags":["mail"]}`}

	run := c.w.seller.Want(t, 200, "GET", "/v1/runs/"+c.play(t, turn).runID, nil)
	return fmt.Sprint(run.Str("run.policy_context.purpose"), " ", run.At("run.policy_context.consent_tags"))
}

// clientStepsInTwoTurns returns what the model gets of a client's call in the input, and in the next turn.
func (c *parityConversation) clientStepsInTwoTurns(t *testing.T) string {
	const (
		question = `{"role":"user","content":[{"type":"text","text":"Paint it."}]}`
		steps    = `,{"role":"assistant","tool_calls":[{"tool_call_id":"call_7","name":"paint","arguments":{"hue":"red"}}]},` +
			`{"role":"tool","tool_call_id":"call_7","content":[{"type":"text","text":"Painted."}]}`
	)

	var turns []string
	for _, messages := range []string{question + steps, question} {
		created := c.path.Want(t, 201, "POST", "/v1/agents/"+c.agentID+"/runs", harness.JSON(
			`{"conversation":{"id":%q},"input":{"type":"messages","tools":[{"name":"paint"}],"messages":[%s]}}`, c.id, messages))
		await(t, c.path.Client, created.Str("run.run_id"), final)

		var got []string
		for _, m := range c.lastPrompt().At("messages").([]any) {
			for _, member := range []string{"tool_calls.0.id", "tool_calls.0.function.name", "tool_calls.0.function.arguments"} {
				if text, ok := harness.At(m, member).(string); ok {
					got = append(got, text)
				}
			}
			if harness.At(m, "role") == "tool" {
				got = append(got, fmt.Sprint(harness.At(m, "tool_call_id"), " ", harness.At(m, "content")))
			}
		}
		turns = append(turns, strings.Join(got, " "))
	}
	return strings.Join(turns, "; ")
}
