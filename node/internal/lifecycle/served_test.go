//go:build simulation

package lifecycle_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/builtin"
)

// This file has the logs of the fake servers, from which the invariants about money take what a run
// may cost. Journals only say which run a model call belongs to, and how a run has ended.

// modelAnswer is an entry in the log of a model.
type modelAnswer struct {
	org   *org
	began time.Time
	named []*request // in its messages
	// input and output are the tokens that the model has reported, or the words that it has streamed
	// before it was stopped.
	input, output int64
	// failed says that the model was unavailable, broke off or was silent, and complete that it has answered.
	failed, complete bool
}

// served is what the fake servers have done.
type served struct {
	answers []modelAnswer
	// calls has the calls that tools and workers have received, by id.
	calls map[string]bool
	// sold has what the server of a sold tool has done with a request.
	sold   map[*request]verdict
	soldAt map[*request]time.Time
	// asked has the periods in which each run has waited for its model.
	asked map[string][]modelPeriod
}

type modelPeriod struct {
	org      *org
	from, to time.Time
	summary  bool
}

// verdict is how a server has treated a call.
type verdict int

const (
	notReceived verdict = iota
	atWork              // or done
	rejectedInput
	refusedCall // for a reason of the seller
	serverFailed
	died // after it has taken a task
)

// loggingModel is the built-in model with a log. An answer that breaks off has no usage.
type loggingModel struct {
	*builtin.Provider
	org  *org
	busy *atomic.Int32 // calls in progress
	// refused has the prompts that the limit on tokens has refused.
	refused *sync.Map
}

func (o *org) models() []model.Provider {
	return []model.Provider{loggingModel{builtin.New(), o, new(atomic.Int32), new(sync.Map)}}
}

func (m loggingModel) Chat(
	ctx context.Context, name string, req *model.ChatRequest, sink func(model.Delta) error,
) (*model.ChatResponse, error) {
	req, reminded := withoutReminder(req)
	m.org.w.checkReminder(req.Messages, reminded)

	if err := m.limitTokens(name, req); err != nil { // not logged: the node repeats it within the same call
		return nil, err
	}

	a, counting := modelAnswer{org: m.org, began: time.Now()}, sink
	if sink != nil {
		counting = func(d model.Delta) error {
			a.output += int64(len(strings.Fields(d.Text)))
			return sink(d)
		}
	}

	var err error
	resp := emptyAnswer(req.Messages, reminded)
	silent := resp != nil
	if !silent {
		resp, err = m.limitedChat(ctx, name, req, counting)
	}

	a.complete, a.failed = err == nil, fault.Is(err, fault.Unavailable) || fault.Is(err, fault.RateLimited)
	if silent {
		a.failed = true
		a.input = resp.Usage.InputTokens
	} else if resp != nil && a.failed {
		resp.Usage, resp.FinishReason, a.output = nil, "", 0
	} else if reachedReducedLimit(req, resp) {
		a.failed = true
		a.output = 0
	} else if resp != nil {
		a.input, a.output = resp.Usage.InputTokens, max(a.output, resp.Usage.OutputTokens)
	}
	var prompt []byte
	for i := range req.Messages {
		prompt = append(prompt, req.Messages[i].Content...)
	}
	m.org.w.logAnswer(a, prompt)
	return resp, err
}

// logAnswer adds to the log of the models. Any goroutine may call it.
func (w *world) logAnswer(a modelAnswer, prompt []byte) {
	w.observe(func(moment) {
		a.named = w.requestsIn(prompt)
		stateOf[served](w).answers = append(stateOf[served](w).answers, a)
	})
}

func recordModelPeriod(w *world, r *modelRun, e *journalEvent) {
	s := stateOf[served](w)
	periods := s.asked[r.id]
	switch last := len(periods) - 1; {
	case r.forwarded:
	case e.Type == event.ModelRequested:
		put(&s.asked, r.id, append(periods, modelPeriod{org: r.org, from: e.time, summary: e.Payload.Purpose != ""}))
	case e.Type == event.ModelCompleted && last >= 0:
		periods[last].to = e.time
	}
}

// modelWork is what the models' log has for one run.
type modelWork struct {
	calls         int
	input, output int64
	// failed says that a call has failed, and lastFailed that the last one has.
	failed, lastFailed bool
	// exact says that the log has one entry for each call of the run. Otherwise some never arrived, or
	// the sums include those of another run of its request at the same time.
	exact, complete bool
}

// mayAnswer reports whether the entry may be that of a call of the run.
func (s *served) mayAnswer(a *modelAnswer, r *modelRun) bool {
	return slices.ContainsFunc(s.asked[r.id], func(p modelPeriod) bool {
		return p.org == a.org && !a.began.Before(p.from) && (p.to.IsZero() || !a.began.After(p.to)) &&
			(p.summary || slices.Contains(a.named, r.marked))
	})
}

func (w *world) modelWork(r *modelRun) modelWork {
	s, work := stateOf[served](w), modelWork{exact: true, complete: true}
	for _, a := range s.answers {
		if !s.mayAnswer(&a, r) {
			continue
		}
		work.calls, work.input, work.output = work.calls+1, work.input+a.input, work.output+a.output
		work.failed, work.lastFailed, work.complete = work.failed || a.failed, a.failed, work.complete && a.complete
		shared := slices.ContainsFunc(w.runs, func(other *modelRun) bool { return other.id != r.id && s.mayAnswer(&a, other) })
		work.exact = work.exact && !shared
	}
	work.exact = work.exact && work.calls == len(s.asked[r.id])
	return work
}
