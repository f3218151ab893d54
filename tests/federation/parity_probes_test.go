package federation_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// fieldProbe sets fields in the agent, the request or its input, as JSON members.
type fieldProbe struct {
	fields                string
	agent, request, input []string
	// effects are texts that the model or the user receives because of the fields.
	effects []string
}

func fieldProbes() []fieldProbe {
	steps, tokens := []string{"step_limit"}, []string{"quota_exceeded"}
	now := time.Now().UTC()
	noon := fmt.Sprintf("Etc/GMT%+d", now.Hour()-12) // so that the date doesn't change between the paths

	return []fieldProbe{
		{
			// All but the first are labels, which must change nothing on any path.
			fields:  "agent.timezone agent.name agent.description agent.version agent.managed_by",
			agent:   []string{`"timezone":"` + noon + `","name":"Desk","description":"Helps.","version":"2","managed_by":"shop"`},
			effects: []string{now.Format("2006")},
		},
		{
			fields:  "agent.instructions agent.temperature agent.reasoning_effort",
			agent:   []string{`"instructions":"Be brief.","temperature":0.25,"reasoning_effort":"low"`},
			effects: []string{"Be brief.", `"temperature":0.25`, `"low"`},
		},
		{
			fields:  "agent.output_schema",
			agent:   []string{`"output_schema":{"type":"object","required":["total"]}`},
			effects: []string{`"value":{"total":1}`},
		},
		{fields: "max_steps", agent: []string{`"run_defaults":{"max_steps":2}`}, effects: steps},
		{fields: "max_steps", request: []string{`"run_options":{"max_steps":2}`}, effects: steps},
		{fields: "max_tokens", agent: []string{`"run_defaults":{"max_tokens":100}`}, effects: tokens},
		{fields: "max_tokens", request: []string{`"run_options":{"max_tokens":100}`}, effects: tokens},
		{
			fields: `input.parameters.temperature input.parameters.top_p input.parameters.max_output_tokens
				input.parameters.stop input.parameters.seed input.parameters.parallel_tool_calls`,
			input: []string{`"parameters":{"temperature":0.75,"top_p":0.5,"max_output_tokens":777,"stop":["HALT"],
				"seed":42,"parallel_tool_calls":false}`},
			effects: []string{":0.75", `"top_p":0.5`, ":777", "HALT", `"seed":42`, `"parallel_tool_calls":false`},
		},
		{
			fields: "input.tools.name input.tools.description input.tools.input_schema input.tools.strict",
			input: []string{`"tools":[{"name":"paint","description":"Paints.","strict":true,
				"input_schema":{"type":"object","properties":{"hue":{"type":"string"}},"required":["hue"],
				"additionalProperties":false}}]`},
			effects: []string{"paint", "Paints.", "hue", `"strict":true`},
		},
	}
}

// TestParity_Probes shows that fields take effect locally, and have the same effect on every other path.
func TestParity_Probes(t *testing.T) {
	t.Parallel()
	w := newParityWorld(t, 1)
	w.putTool(t, "tool.lookup", `"description":"Looks up."`)
	const plain = `"model_ref":"` + largeModel + `","tool_ids":["tool.lookup"]`
	w.publish(t, "agt_plain", plain)

	for i, probe := range fieldProbes() {
		t.Run(strings.Fields(probe.fields)[0], func(t *testing.T) {
			agentID := "agt_plain"
			if probe.agent != nil {
				agentID = fmt.Sprint("agt_probe", i)
				w.publish(t, agentID, plain+","+strings.Join(probe.agent, ","))
			}

			turn := lookupTurn(0, 3)
			turn.steps[1].text = `{"total":1}`
			turn.members = probe.request
			turn.inputMembers = probe.input
			local := w.wantParity(t, agentID, []scriptedTurn{turn}, false)[0]

			received := strings.Join(slices.Concat(local.user, local.model), "\n")
			for _, effect := range probe.effects {
				if !strings.Contains(received, effect) {
					t.Errorf("want %s, got %s", effect, received)
				}
			}
		})
	}

	// The world's broker is set up as the reference describes. TestParity sends it schemas and files.
	t.Run("a broker keeps a chat's messages", func(t *testing.T) {
		chat := w.converse(w.brokered, "agt_plain")
		chat.viaChat = true
		chat.chat = []string{`{"role":"system","content":"Be polite."}`}
		chat.play(t, lookupTurn(0, 1))

		second := chat.play(t, lookupTurn(1, 1))
		if got, want := second.user[0], "Order 1 is on its way."; !strings.HasSuffix(got, want) {
			t.Errorf("got the answer %q, want %q", got, want)
		}
		for _, want := range []string{"Be polite.", "Order 0 is on its way."} {
			if !strings.Contains(second.prompt(), want) {
				t.Errorf("got the prompt %s, want %q in it", second.prompt(), want)
			}
		}
	})
}
