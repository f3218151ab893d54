package federation_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// recordedAgent is the file NAME-agent.json beside recorded episodes.
type recordedAgent struct {
	Instructions string
	Tools        []struct {
		Name, Description string
		Parameters        json.RawMessage
	}
}

// episode is a line of the file NAME.jsonl: a conversation in the format of chat completions.
type episode struct {
	ID       string
	Messages []struct {
		Role, Content string
		ToolCalls     []struct {
			Function struct{ Name, Arguments string }
		} `json:"tool_calls"`
	}
}

// TestParity_Episodes is TestParity for the recorded conversations in the directory EPISODES.
func TestParity_Episodes(t *testing.T) {
	dir := os.Getenv("EPISODES")
	if dir == "" {
		t.Skip("needs recorded conversations: EPISODES=DIR")
	}
	if !filepath.IsAbs(dir) {
		dir = filepath.Join("..", "..", dir) // from the root of the repository
	}

	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	if err != nil || len(files) == 0 {
		t.Fatalf("got %v and the error %v, want files of episodes in EPISODES", files, err)
	}

	for _, file := range files {
		w := newParityWorld(t, 1)
		w.publishRecorded(t, strings.TrimSuffix(file, ".jsonl")+"-agent.json")

		lines, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range bytes.Lines(lines) {
			var e episode
			if err := json.Unmarshal(line, &e); err != nil {
				t.Fatal(err)
			}

			t.Run(e.ID, func(t *testing.T) { w.replay(t, e.turns()) })
		}
	}
}

func (w *parityWorld) replay(t *testing.T, turns []scriptedTurn) {
	for i, played := range w.wantParity(t, "agt_recorded", turns, false) {
		if len(played.model) != len(turns[i].steps) || !strings.HasPrefix(played.user[0], "completed") {
			t.Errorf("turn %d: got %d model calls and %s, want the recorded %d", i+1, len(played.model), played.user, len(turns[i].steps))
		}
	}
}

func (w *parityWorld) publishRecorded(t *testing.T, file string) {
	var a recordedAgent
	raw, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(raw, &a)
	}
	if err != nil {
		t.Fatal(err)
	}

	var toolIDs []string
	for _, tool := range a.Tools {
		toolIDs = append(toolIDs, "tool."+tool.Name)
		w.putTool(t, "tool."+tool.Name, fmt.Sprintf(`"description":%s,"input_schema":%s`, jsonText(tool.Description), tool.Parameters))
	}

	// By default, the model would read the values in a local run, but never those of a buyer.
	w.seller.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_wary", `{"ruleset":{"trust_own_servers":false}}`)
	w.publish(t, "agt_recorded", fmt.Sprintf(`"model_ref":%q,"instructions":%s,"tool_ids":%s,"run_defaults":{"max_steps":100},
		"policy_id":"pol_wary"`, largeModel, jsonText(a.Instructions), jsonText(toolIDs)))
}

func (e *episode) turns() (turns []scriptedTurn) {
	var open []scriptedCall // of the latest answer, without results
	for _, m := range e.Messages {
		switch m.Role {
		case "user":
			turns = append(turns, scriptedTurn{text: m.Content})

		case "assistant":
			open = nil
			for _, c := range m.ToolCalls {
				open = append(open, scriptedCall{tool: c.Function.Name, arguments: c.Function.Arguments})
			}

			turn := &turns[len(turns)-1]
			turn.steps = append(turn.steps, scriptedStep{text: m.Content, calls: open})

		case "tool":
			open[0].result = m.Content
			open = open[1:]
		}
	}
	return turns
}
