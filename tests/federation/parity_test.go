package federation_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// TestParity plays generated conversations with a local agent, under a grant, through an offer, as a
// customer and through a broker. The model, the tools and the user must receive the same on every path.
func TestParity(t *testing.T) {
	t.Parallel()
	w := newParityWorld(t, 1)

	// The short form plays each of the long conversations on one forwarded path.
	shortPaths := map[string][]*parityPath{
		"whole": w.forwardedPaths(), "chat": w.forwardedPaths(), "trimmed": {w.offered}, "summarised": {w.brokered},
	}

	for _, c := range []struct {
		name, members string
		turns         int
		viaChat       bool
		// remains says whether the last prompt has text. That shows that the case tests what it is for.
		text    string
		remains bool
	}{
		{"whole", `"model_ref":"` + largeModel + `"`, form.Pick(9, 30), false, "What about order 0?", true},
		{"chat", `"model_ref":"` + largeModel + `"`, form.Pick(4, 30), true, "What about order 0?", true},
		{"trimmed", `"model_ref":"` + smallModel + `"`, 30, false, "What about order 0?", false},
		{"summarised", `"model_ref":"` + smallModel + `","summarize_context":true`, form.Pick(12, 30), false, "A summary of", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w.publishDesk(t, "agt_"+c.name, c.members)
			turns := generateTurns(seed.Rand(t), c.turns, c.viaChat)

			paths := form.Pick(shortPaths[c.name], w.forwardedPaths())
			local := w.wantParityOn(t, paths, "agt_"+c.name, turns, c.viaChat)
			for i, played := range local {
				if outcome := played.user[len(played.user)-1]; strings.Contains(outcome, "The script has ended") {
					t.Errorf("turn %d: got %s, want the script's answer", i+1, outcome)
				}
			}

			if got := strings.Contains(local[len(local)-1].prompt(), c.text); got != c.remains {
				t.Errorf("got %t for whether the last prompt has %q, want %t", got, c.text, c.remains)
			}
		})
	}
}

// generateTurns returns a conversation. Every kind of turn comes once before any comes again. plain
// leaves out those that need more than a text from the user.
func generateTurns(random *rand.Rand, count int, plain bool) []scriptedTurn {
	kinds := []func(*scriptedTurn, int){withoutTools, withParallelCalls, withFailingCall, withLargeResult}
	if !plain {
		kinds = append(kinds, withAttachment, withSchema, withQuestion, withApproval)
	}

	turns := []scriptedTurn{lookupTurn(0, 40)}
	for len(turns) < count {
		for _, kind := range random.Perm(len(kinds)) {
			n := len(turns)
			turn := lookupTurn(n, 1+random.IntN(200))
			turn.steps[1].text = vendors.LongText(fmt.Sprint("answer", n), 10+random.IntN(600))
			if random.IntN(4) == 0 { // equal turns must not be mixed up
				turn.text = "Yes."
				turn.steps[1].text = "Done."
			}

			kinds[kind](&turn, n)
			turns = append(turns, turn)
		}
	}
	return turns[:count]
}

// lookupTurn returns turn n, in which the agent looks up so many rows.
func lookupTurn(n, rows int) scriptedTurn {
	return scriptedTurn{
		text: fmt.Sprintf("What about order %d? 注文はどこですか", n),
		steps: []scriptedStep{
			{text: []string{"", "Let me look."}[n%2], calls: []scriptedCall{lookupCall(n, rows)}},
			{text: fmt.Sprintf("Order %d is on its way.", n)},
		},
	}
}

func lookupCall(n, rows int) scriptedCall {
	var list []string
	for i := range rows {
		list = append(list, fmt.Sprintf(`{"note":"row %d of %d.","state":"<sent> & \"paid\""}`, i+1, n))
	}
	return scriptedCall{tool: "lookup", arguments: fmt.Sprintf(`{"order":%d}`, n), result: "[" + strings.Join(list, ",") + "]"}
}

func withoutTools(turn *scriptedTurn, _ int) { turn.steps = turn.steps[1:] }

func withParallelCalls(turn *scriptedTurn, n int) {
	empty := scriptedCall{tool: "lookup", arguments: `{}`}
	turn.steps[0].calls = append(turn.steps[0].calls, lookupCall(n+100, 3), empty)
}

func withFailingCall(turn *scriptedTurn, _ int) {
	failing := scriptedCall{tool: "lookup", arguments: `{"order":"none"}`, result: "There is no such order.", status: 404}
	turn.steps = append([]scriptedStep{{calls: []scriptedCall{failing}}}, turn.steps...)
}

// withLargeResult exceeds the limit of a tool's output.
func withLargeResult(turn *scriptedTurn, n int) { turn.steps[0].calls[0] = lookupCall(n, 6000) }

func withAttachment(turn *scriptedTurn, n int) {
	turn.file = vendors.LongText(fmt.Sprint("file", n), 200)
}

// withSchema lets the model correct its answer once.
func withSchema(turn *scriptedTurn, n int) {
	turn.members = []string{`"output_schema":{"type":"object","required":["total"],"properties":{"total":{"type":"integer"}}}`}
	turn.steps[1].text = `{"sum": 1}`
	turn.steps = append(turn.steps, scriptedStep{text: fmt.Sprintf("```json\n{ \"total\": %d }\n```", n)})
}

func withQuestion(turn *scriptedTurn, _ int) {
	question := scriptedCall{tool: "ask", arguments: `{"question":"Which one?"}`}
	turn.steps = append([]scriptedStep{{calls: []scriptedCall{question}}}, turn.steps...)
}

func withApproval(turn *scriptedTurn, _ int) { turn.steps[0].calls[0].tool = "book" }
