package run

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/money"
)

// Progress is the current result of a journal. It is a fold: only Next changes it, and it depends on nothing but the events.
type Progress struct {
	Status   Status
	Sequence uint64 // of the last event
	Summary  Summary
	// Tokens and CostNUSD (nano-dollars) are sums over the model.completed events.
	InputTokens, OutputTokens, TotalTokens int64
	CostNUSD                               int64
	// Times are in Unix milliseconds, 0 for what has not happened.
	StartedMS, CompletedMS, CancelMS int64
}

// Next applies the journal's next event. If the event may not follow, Next returns an error and leaves p unchanged.
func (p *Progress) Next(t event.Type, body []byte, at time.Time) error {
	status, ok := transition(p.Status, t)
	if !ok {
		return fmt.Errorf("run: event %s is not allowed when the run is %s", t, orNew(p.Status))
	}
	next := *p
	next.Status = status
	next.Sequence++
	ms := at.UnixMilli()
	switch t {
	case event.RunStarted:
		if next.StartedMS == 0 {
			next.StartedMS = ms
		}
	case event.StepStarted:
		next.Summary.Steps++
	case event.ToolCallRequested:
		next.Summary.ToolCalls++
	case event.ModelRequested:
		next.Summary.ModelCalls++
	case event.ModelCompleted:
		more, err := UsageIn(body, "usage")
		if err != nil {
			return err
		}
		sum := next.Spend().Plus(more)
		next.InputTokens, next.OutputTokens, next.TotalTokens, next.CostNUSD = sum.InputTokens, sum.OutputTokens, sum.TotalTokens, sum.CostNUSD
	case event.CancelRequested:
		next.CancelMS = ms
	case event.RunCanceled:
		if next.CancelMS == 0 {
			next.CancelMS = ms
		}
	}
	if status.Final() {
		next.CompletedMS = ms
	}
	*p = next
	return nil
}

// transition is the complete state machine of a run: it returns the status that an event leads to, and whether the event is
// allowed in status s.
func transition(s Status, t event.Type) (next Status, ok bool) {
	switch s {
	case "":
		return Queued, t == event.RunCreated
	case Queued:
		switch t {
		case event.RunStarted:
			return Running, true
		case event.RunForwarded, event.RunExtended, event.CancelRequested:
			return Queued, true
		case event.RunFailed:
			return Failed, true
		case event.RunCanceled:
			return Canceled, true
		}
	case Running:
		switch t {
		case event.RunStarted, event.RunForwarded, event.RunExtended, event.CancelRequested, event.StepStarted, event.StepCompleted,
			event.ToolCallRequested, event.ToolCallDecided, event.ToolCallAnswered, event.ToolCallCompleted, event.ModelRequested, event.ModelCompleted, event.RunWaiting:
			return Running, true
		case event.RunCompleted:
			return Completed, true
		case event.RunFailed:
			return Failed, true
		case event.RunCanceled:
			return Canceled, true
		}
	}
	return s, !t.Known() && (s == Queued || s == Running)
}

func orNew(s Status) Status {
	if s == "" {
		return "not created"
	}
	return s
}

// maxCount limits the tokens and nano-dollars of one call, so that sums can't overflow.
const maxCount = 1e15

// UsageIn returns the usage in a member of a payload, which is zero if there is no such member.
func UsageIn(body []byte, member string) (Spend, error) {
	var u payload.Usage
	err := event.Members(body, func(key, value []byte) error {
		if string(key) != member {
			return nil
		}
		return json.Unmarshal(value, &u)
	})
	if err != nil {
		return Spend{}, fmt.Errorf("run: invalid token usage in event: %w", err)
	}
	if least, most := min(u.InputTokens, u.OutputTokens, u.TotalTokens), max(u.InputTokens, u.OutputTokens, u.TotalTokens); least < 0 || most > maxCount {
		return Spend{}, fmt.Errorf("run: the token counts in %s must be between 0 and %d", member, int64(maxCount))
	}
	cost := money.Round(float64(u.CostUSD))
	if cost < 0 || cost > maxCount {
		return Spend{}, fmt.Errorf("run: %s.cost_usd must be between 0 and %d", member, int(maxCount/money.Dollar))
	}
	return Spend{u.InputTokens, u.OutputTokens, u.TotalTokens, cost}, nil
}

// ChildRun is a run below another one.
type ChildRun struct {
	ID           string     `json:"run_id"`
	AgentID      string     `json:"agent_id"`
	Status       Status     `json:"status"`
	Organization string     `json:"organization"` // that executes it
	Usage        Usage      `json:"usage"`        // its own
	Waiting      *Waiting   `json:"waiting,omitempty"`
	Children     []ChildRun `json:"children"`
	CreatedAt    time.Time  `json:"created_at,omitzero"`
	CompletedAt  *time.Time `json:"completed_at,omitempty"`
}

// Spend is what runs have spent on models. The cost is in nano-dollars.
type Spend struct{ InputTokens, OutputTokens, TotalTokens, CostNUSD int64 }

// Spend returns what the run itself has spent.
func (p *Progress) Spend() Spend {
	return Spend{p.InputTokens, p.OutputTokens, p.TotalTokens, p.CostNUSD}
}

// Plus returns the sum.
func (s Spend) Plus(o Spend) Spend {
	return Spend{s.InputTokens + o.InputTokens, s.OutputTokens + o.OutputTokens, s.TotalTokens + o.TotalTokens, s.CostNUSD + o.CostNUSD}
}

// Minus returns the difference, without negative amounts.
func (s Spend) Minus(o Spend) Spend {
	return Spend{
		max(s.InputTokens-o.InputTokens, 0), max(s.OutputTokens-o.OutputTokens, 0),
		max(s.TotalTokens-o.TotalTokens, 0), max(s.CostNUSD-o.CostNUSD, 0),
	}
}

// Usage returns the amounts as the API shows them.
func (s Spend) Usage() Usage {
	return Usage{InputTokens: s.InputTokens, OutputTokens: s.OutputTokens, TotalTokens: s.TotalTokens, CostUSD: money.USD(s.CostNUSD)}
}
