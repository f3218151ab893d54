package loop

import (
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model"
)

// maxCorrection limits the copy of a schema correction in the journal, in bytes of JSON.
const maxCorrection = 8 << 10

// contextState tracks what the model gets of the run's messages. The gateway does the trimming,
// because only it knows the model. The loop passes each call the cut of the one before.
type contextState struct {
	// Window is as the journal had it when the run was loaded, and then as this worker's calls left it.
	history.Window
	start int // the index in State.messages at which the history begins

	// Derived from the journal.
	summarizing bool // the latest model call is for a summary
	summarized  bool // a summary was made or has failed since the model's last answer
	// summaryFailed says that a summary has failed for a reason that may pass. The run tries no other.
	summaryFailed bool

	// State of this worker.
	purpose string // of the call that was prepared
	covers  int    // the index up to which the prepared summary goes
	// memo has the gateway's work on the texts of the latest two requests.
	memo memo.Memo
}

// planContext adds the messages before the run's task to the plan. input has those of the run's
// own input. If the model has more room than that of the latest call, it gets what that left out.
func (w *worker) planContext(p *Plan, a *agent.Agent, input []model.Message) error {
	h, err := w.history(p, input, false)
	if err != nil {
		return err
	}

	if h.Cut != (model.Cut{}) || h.Dropped > 0 {
		// If there is no route, the first call reports it.
		if room, err := w.r.o.Gateway.Room(w.r.ctx, w.caller, p.ModelRef); err == nil && !h.Cut.Fits(room) {
			if h, err = w.history(p, input, true); err != nil {
				return err
			}
		}
	}

	p.History, p.Window = h.Messages, h.Window
	p.Summarize = a.SummarizeContext
	return nil
}

// history returns all messages before the run's task. whole includes what earlier calls have left out.
func (w *worker) history(p *Plan, input []model.Message, whole bool) (h history.History, err error) {
	if w.work.PartnerTurn {
		sent := history.Sent{Messages: input, ClientTools: p.Client.Names}
		return w.r.o.History.PartnerHistory(w.r.ctx, &w.work.Assignment, sent, whole)
	}

	h = w.work.History
	if whole {
		h, err = w.r.o.History.WholeHistory(w.r.ctx, &w.work.Assignment)
	}
	h.Messages = slices.Concat(h.Messages, input)
	return h, err
}

// plannedCut returns what a prepared call is going to leave out.
func plannedCut(call model.Call) model.Cut {
	if t, ok := call.(model.Trimmed); ok {
		return t.Cut()
	}
	return model.Cut{}
}

// addMessages sets the messages of the next model turn, and returns their description.
func (s *State) addMessages(request *model.ChatRequest) *model.History {
	c := &s.context
	c.purpose = ""
	summary := c.SummaryMessages()
	request.Messages = slices.Concat(s.messages[:c.start], summary, s.messages[c.start:])
	c.ReplaceSuspects(request.Messages[c.start+len(summary):])
	request.Messages = append(request.Messages, s.reminder()...)
	memo.Sweep(&c.memo)
	request.Memo = &c.memo
	return &model.History{
		Pinned: len(summary), Earlier: c.Earlier(), Task: len(s.plan.History), Cut: c.Cut, Repeats: true, Filled: s.filled,
		Remembered: c.Remembered,
	}
}

// recordCut remembers what an answered call has left out, and returns it for the journal.
func (s *State) recordCut(r *model.ChatResult) *payload.Context {
	if c := &s.context; c.summarizing {
		c.Summarized = c.covers
	} else {
		c.Cut = r.Cut
	}
	return s.context.Context(s.plan.Summarize)
}

// correction returns the schema correction that the next call ends with, or "".
func (s *State) correction() payload.Text {
	last := len(s.messages) - 1
	if last == s.context.start+len(s.plan.History) || s.messages[last].Role != "user" {
		return ""
	}
	text, _ := tool.CutText(s.messages[last].Content, maxCorrection)
	return payload.Text(text)
}

// withdrawSuspects reports whether a refused call is worth repeating without the files and the
// unanswered messages of earlier turns, and if so withdraws them. Another agent's model may have
// taken those files, and a turn that was canceled may never have been checked.
func (s *State) withdrawSuspects(failed *payload.ModelCompleted) bool {
	c := &s.context
	refused := history.RefusesContent(failed.Error) && failed.Usage.OutputTokens == 0
	if !refused || c.summarizing || !c.HasSuspects(s.messages[c.start:]) {
		return false
	}
	c.Suspects = c.Earlier()
	return true
}
