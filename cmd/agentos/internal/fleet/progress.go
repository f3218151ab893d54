package fleet

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// EventKind is the type of an Event.
type EventKind string

// The kinds of events. Each phase emits one Begin, any number of Steps, and one Done or Failed.
const (
	Begin  EventKind = "begin"
	Step   EventKind = "step"
	Done   EventKind = "done"
	Failed EventKind = "failed"
	// Notice is a step that is also shown in brief output, such as a failed check.
	Notice EventKind = "notice"
)

// Event reports progress.
type Event struct {
	Kind  EventKind
	Phase string
	Text  string
	// Done and Total count the steps of the phase; Total is 0 while it is unknown.
	Done, Total int
	// Took is the time since the phase began.
	Took time.Duration
}

// PhaseResult is the outcome of a phase.
type PhaseResult struct {
	Name       string   `json:"name"`
	Result     string   `json:"result"` // ok or failed
	Done       int      `json:"done"`
	Total      int      `json:"total"`
	DurationMS int64    `json:"duration_ms"`
	Steps      []string `json:"steps"`
	Error      string   `json:"error,omitempty"`
}

// phase is a running phase, which counts its steps. Its step and log may be called concurrently.
type phase struct {
	PhaseResult
	f     *Fleet
	r     *Report
	began time.Time
	mu    sync.Mutex
}

// step counts a completed step and reports it.
func (p *phase) step(format string, args ...any) { p.report(Step, 1, format, args...) }

// log reports something without counting it as a step.
func (p *phase) log(format string, args ...any) { p.report(Step, 0, format, args...) }

// notice is log for what the user has to see.
func (p *phase) notice(format string, args ...any) { p.report(Notice, 0, format, args...) }

func (p *phase) report(kind EventKind, steps int, format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.Done += steps
	p.Total = max(p.Total, p.Done)
	text := fmt.Sprintf(format, args...)
	p.Steps = append(p.Steps, text)
	p.emit(kind, text)
}

func (p *phase) emit(kind EventKind, text string) {
	p.f.o.Progress(Event{Kind: kind, Phase: p.Name, Text: text, Done: p.Done, Total: p.Total, Took: time.Since(p.began)})
}

// failed returns the error of a failed check. next is the command to try next.
func (p *phase) failed(check string, err error, next string) *FailedError {
	return &FailedError{Phase: p.Name, Check: check, Err: err, Next: next}
}

// FailedError reports a phase that failed, with what the user needs next.
type FailedError struct {
	Phase string
	Check string // what failed within the phase
	Err   error
	// Log holds the last relevant lines of the node's log.
	Log     []string
	LogFile string
	// Next is the command to try next.
	Next string
}

// Error implements error.
func (e *FailedError) Error() string { return fmt.Sprintf("%s: %s: %v", e.Phase, e.Check, e.Err) }

// Unwrap returns the cause.
func (e *FailedError) Unwrap() error { return e.Err }

// each calls do for all organisations concurrently, waits, and returns the errors joined.
func (f *Fleet) each(do func(planOrg) error) error {
	faults := make([]error, len(f.plan.Organizations))
	var wg sync.WaitGroup
	for i, org := range f.plan.Organizations {
		wg.Go(func() { faults[i] = do(org) })
	}
	wg.Wait()
	return errors.Join(faults...)
}

// step is one phase of an action.
type step struct {
	name string
	do   func(context.Context, *phase) error
}

// run runs phases until one fails, and adds their results to the report.
func (f *Fleet) run(ctx context.Context, r *Report, steps ...step) error {
	for _, s := range steps {
		p := &phase{f: f, r: r, began: time.Now(), PhaseResult: PhaseResult{Name: s.name, Result: "ok", Steps: []string{}}}
		p.emit(Begin, "")
		err := ctx.Err()
		if err == nil {
			err = s.do(ctx, p)
		}
		p.DurationMS = time.Since(p.began).Milliseconds()
		if err != nil {
			p.Result, p.Error = "failed", err.Error()
			p.emit(Failed, p.Error)
		} else {
			p.emit(Done, "")
		}
		r.Phases = append(r.Phases, p.PhaseResult)
		if err != nil {
			return err
		}
	}
	return nil
}
