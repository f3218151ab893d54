package loop

import (
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
)

// answerCheck gives a run of run.CheckAgent its answer in advance, so that the run calls neither a
// model nor a tool. It only pauses if it was asked to.
func (s *State) answerCheck(a *run.Assignment) {
	s.answer = &payload.Output{Type: "text", Text: "OK"}
	if a.Request.Input.Text == run.CheckWait {
		s.waitUntil, s.waits = a.CreatedAt.Add(run.CheckPause), run.ForCall
	}
}
