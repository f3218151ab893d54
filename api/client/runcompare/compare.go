// Package runcompare selects the runs on which a change of an agent is tested, and compares each
// run with its repetition. The command line and the console share the package. It uses only the
// public API.
package runcompare

import (
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/tenancy/quota"
)

// The outcomes of a repeated run.
const (
	Same     = "same"
	Changed  = "answer_changed"
	Diverged = "diverged"
	Failed   = "failed"
	Skipped  = "skipped"
)

// FailedEarly is the reason for skipping a run whose replay got further than the run did.
const FailedEarly = "it failed before its next call had a result"

// Result compares a run with its repetition.
type Result struct {
	SourceID string `json:"source_run_id"`
	RunID    string `json:"run_id,omitempty"`
	Outcome  string `json:"outcome"`
	Reason   string `json:"reason,omitempty"`
	Before   *Side  `json:"before,omitempty"`
	After    *Side  `json:"after,omitempty"`
}

// Side is what one of the two runs did.
type Side struct {
	Output *client.Text     `json:"output"`
	Error  *client.RunError `json:"error"`
	// CostUSD is the cost of the run's own model calls.
	CostUSD    float64 `json:"cost_usd"`
	ModelMS    int64   `json:"model_ms"`
	DurationMS int64   `json:"duration_ms"`
	// ToolCalls are the ids of the tools that the run called, once for each call.
	ToolCalls []string `json:"tool_calls,omitempty"`

	Run *client.Run `json:"-"`
}

// Read consumes a run's journal to its end, then gets the run, and returns what the run did.
func Read(journal iter.Seq2[client.Frame, error], get func() (*client.Run, error)) (*Side, error) {
	side := new(Side)
	var journalUSD float64
	for f, err := range journal {
		if err != nil {
			return nil, err
		}
		if f.Event == nil {
			continue
		}
		var p struct {
			LatencyMS int64        `json:"latency_ms"`
			Usage     client.Spent `json:"usage"`
			ToolID    string       `json:"tool_id"`
		}
		_ = json.Unmarshal(f.Event.Payload, &p) // a partner may withhold fields
		switch f.Event.Type {
		case "agentos.model.completed":
			side.ModelMS += p.LatencyMS
			journalUSD += p.Usage.CostUSD
		case "agentos.tool.call.completed":
			side.ToolCalls = append(side.ToolCalls, p.ToolID)
		}
	}
	r, err := get()
	if err != nil {
		return nil, err
	}
	side.Run, side.Output, side.Error = r, r.Output, r.Error
	side.CostUSD = quota.USD(quota.NUSD(journalUSD))
	if r.CompletedAt != nil {
		side.DurationMS = r.CompletedAt.Sub(r.CreatedAt).Milliseconds()
	}
	return side, nil
}

// Compare sets the outcome. recorded says that the repetition was a replay, whose calls are comparable.
func (r *Result) Compare(recorded bool) {
	before, after := r.Before, r.After
	left := slices.Clone(before.ToolCalls)
	for _, toolID := range after.ToolCalls {
		if i := slices.Index(left, toolID); i >= 0 {
			left = slices.Delete(left, i, i+1)
		}
	}
	switch e := after.Error; {
	case e != nil && e.Details["reason"] == "replay_diverged" && e.Details["refusal"] != nil:
		r.Outcome = Diverged
		r.Reason = fmt.Sprintf("the definition doesn't allow %s: %v",
			describeCall(e.Details["call"]), e.Details["refusal"])
	case e != nil && e.Details["reason"] == "replay_diverged" && before.Error != nil && e.Details["recorded"] == nil:
		r.Outcome, r.Reason = Skipped, FailedEarly
	case e != nil && e.Details["reason"] == "replay_diverged":
		call, instead := describeCall(e.Details["call"]), describeCall(e.Details["recorded"])
		r.Outcome, r.Reason = Diverged, call+" instead of "+instead
		if call == instead {
			r.Reason = "the definition doesn't allow " + call
		}
	case e != nil && before.Error != nil && e.Code == before.Error.Code && recorded:
		r.Outcome, r.Reason = Same, "both failed with "+string(e.Code)
	case e != nil:
		r.Outcome, r.Reason = Failed, string(e.Code)+": "+e.Message
	case after.Output == nil:
		r.Outcome, r.Reason = Failed, "it was "+after.Run.Status
	case recorded && len(left) > 0:
		r.Outcome, r.Reason = Diverged, "it answered without calling "+strings.Join(left, ", ")
	case before.Output != nil && sameAnswer(before.Output, after.Output):
		r.Outcome = Same
	default:
		r.Outcome = Changed
	}
}

// describeCall describes a call in the details of a divergence.
func describeCall(details any) string {
	var c struct {
		ToolID    string          `json:"tool_id"`
		Arguments json.RawMessage `json:"arguments"`
	}
	if raw, err := json.Marshal(details); err != nil || json.Unmarshal(raw, &c) != nil || c.ToolID == "" {
		return "no further call"
	}
	return strings.TrimSpace(c.ToolID + " " + string(strictjson.Readable(c.Arguments)))
}

func sameAnswer(a, b *client.Text) bool {
	sameCall := func(x, y client.ClientCall) bool {
		return x.Name == y.Name && approval.SameInput(x.Arguments, y.Arguments)
	}
	sameValue := len(a.Value) > 0 && approval.SameInput(a.Value, b.Value)
	sameOutput := a.Text == b.Text || sameValue
	return sameOutput && slices.EqualFunc(a.ToolCalls, b.ToolCalls, sameCall)
}
