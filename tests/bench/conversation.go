package main

import (
	"fmt"
	"strings"

	"github.com/nexixai/agentos/tests/harness"
)

// turnSpan is how many turns are averaged around turn 100 and turn 500. The context is trimmed in
// large steps, so the cost of a single turn depends on how long ago that was.
const turnSpan = 56

// conversation compares the node's CPU time for turn 500 of a conversation with that for turn 100.
// Each turn has 1,000 bytes and the model takes 16,000 tokens, so the context is full at both.
func (b *bench) conversation() {
	agent := harness.JSON(`{"agent":{"model_ref":"fake/%s"}}`, smallModel)
	for _, s := range b.subjects(1) {
		s.tenant.Want(b.stage, 201, "PUT", "/v1/agents/agt_talk", agent)
	}
	var early, late series
	for round := range b.rounds {
		for i, s := range b.subjects(1) {
			at100, at500 := b.converse(s, fmt.Sprint("cnv_", round))
			early[i], late[i] = append(early[i], at100), append(late[i], at500)
		}
	}
	b.addSeries("conversation: CPU of turn 100", "ms", early)
	b.table.add("conversation: CPU of turn 500", "ms", late[0], early[0], "turn 100")
}

// converse holds one conversation, and returns the CPU time of two of its turns in ms.
func (b *bench) converse(s *subject, conversationID string) (at100, at500 float64) {
	turn := 0
	// until takes turns up to last, and returns the CPU time of one.
	until := func(last int) float64 {
		first := turn
		before, err := harness.CPU(s.Nodes[0].Pid())
		b.check(err)
		for ; turn < last; turn++ {
			text := fmt.Sprint("Turn ", turn, strings.Repeat(" talk", 198))
			runID := s.tenant.Ask(b.stage, "agt_talk", text, fmt.Sprintf(`"conversation":{"id":%q}`, conversationID))
			if events := s.tenant.Journal(b.stage, runID); events[len(events)-1].Str("status") != "completed" {
				b.stage.Fatalf("turn %d ended with %s", turn, events[len(events)-1].Raw)
			}
		}
		after, err := harness.CPU(s.Nodes[0].Pid())
		b.check(err)
		return ms(after-before) / float64(last-first)
	}
	until(100 - turnSpan/2)
	at100 = until(100 + turnSpan/2)
	until(500 - turnSpan/2)
	return at100, until(500 + turnSpan/2)
}
