package replay

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/approval"
	"github.com/nexixai/agentos/tenancy/quota"
)

// The outcomes of a repeated run.
const (
	same     = "same"
	changed  = "answer_changed"
	diverged = "diverged"
	failed   = "failed"
	skipped  = "skipped"
)

// result compares a run with its repetition.
type result struct {
	SourceID string `json:"source_run_id"`
	RunID    string `json:"run_id,omitempty"`
	Outcome  string `json:"outcome"`
	Reason   string `json:"reason,omitempty"`
	Before   *side  `json:"before,omitempty"`
	After    *side  `json:"after,omitempty"`
}

// side is what one of the two runs did.
type side struct {
	Output *client.Text     `json:"output"`
	Error  *client.RunError `json:"error"`
	// CostUSD is that of the run's own model calls; with --against it includes child runs and charges.
	CostUSD    float64 `json:"cost_usd"`
	ModelMS    int64   `json:"model_ms"`
	DurationMS int64   `json:"duration_ms"`
	// ToolCalls are the ids of the tools that it called, once for each call.
	ToolCalls []string `json:"tool_calls,omitempty"`

	run *client.Run
}

// compare sets the outcome. recorded says that the repetition was a replay, whose calls are comparable.
func (r *result) compare(recorded bool) {
	before, after := r.Before, r.After
	left := slices.Clone(before.ToolCalls)
	for _, toolID := range after.ToolCalls {
		if i := slices.Index(left, toolID); i >= 0 {
			left = slices.Delete(left, i, i+1)
		}
	}
	switch e := after.Error; {
	case e != nil && e.Details["reason"] == "replay_diverged" && before.Error != nil && e.Details["recorded"] == nil:
		r.Outcome, r.Reason = skipped, "it failed before its next call had a result"
	case e != nil && e.Details["reason"] == "replay_diverged":
		call, instead := describeCall(e.Details["call"]), describeCall(e.Details["recorded"])
		if r.Outcome, r.Reason = diverged, call+" instead of "+instead; call == instead {
			r.Reason = "the definition doesn't allow " + call
		}
	case e != nil && before.Error != nil && e.Code == before.Error.Code && recorded:
		r.Outcome, r.Reason = same, "both failed with "+string(e.Code)
	case e != nil:
		r.Outcome, r.Reason = failed, string(e.Code)+": "+e.Message
	case after.Output == nil:
		r.Outcome, r.Reason = failed, "it was "+after.run.Status
	case recorded && len(left) > 0:
		r.Outcome, r.Reason = diverged, "it answered without calling "+strings.Join(left, ", ")
	case before.Output != nil && sameAnswer(before.Output, after.Output):
		r.Outcome = same
	default:
		r.Outcome = changed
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
	return strings.TrimSpace(c.ToolID + " " + cli.ReadableJSON(string(c.Arguments)))
}

func sameAnswer(a, b *client.Text) bool {
	sameCall := func(x, y client.ClientCall) bool {
		return x.Name == y.Name && approval.SameInput(x.Arguments, y.Arguments)
	}
	sameValue := len(a.Value) > 0 && approval.SameInput(a.Value, b.Value)
	return (a.Text == b.Text || sameValue) && slices.EqualFunc(a.ToolCalls, b.ToolCalls, sameCall)
}

func (s *session) count(outcome string) (n int) {
	for i := range s.results {
		if s.results[i].Outcome == outcome {
			n++
		}
	}
	return n
}

// totals sums up the runs that were repeated.
type totals struct {
	CostUSD    float64 `json:"cost_usd"`
	ModelMS    int64   `json:"model_ms"`
	DurationMS int64   `json:"duration_ms"`
}

func (t *totals) add(s *side) {
	t.CostUSD = quota.USD(quota.NUSD(t.CostUSD) + quota.NUSD(s.CostUSD))
	t.ModelMS, t.DurationMS = t.ModelMS+s.ModelMS, t.DurationMS+s.DurationMS
}

// report is the output as JSON.
type report struct {
	AgentID string         `json:"agent_id"`
	Runs    []result       `json:"runs"`
	Counts  map[string]int `json:"counts"`
	Before  totals         `json:"before"`
	After   totals         `json:"after"`
	// SpentUSD also includes the runs that were cut short, and so are missing from After.
	SpentUSD float64 `json:"spent_usd"`
}

func (s *session) print(agentID string) error {
	all := report{AgentID: agentID, Runs: s.results, Counts: make(map[string]int), SpentUSD: quota.USD(s.spentNUSD)}
	var counts []string
	for _, outcome := range []string{same, changed, diverged, failed, skipped} {
		all.Counts[outcome] = s.count(outcome)
		counts = append(counts, fmt.Sprintf("%d %s", all.Counts[outcome], strings.ReplaceAll(outcome, "_", " ")))
	}
	for _, r := range s.results {
		if r.After != nil && r.Outcome != skipped {
			all.Before.add(r.Before)
			all.After.add(r.After)
		}
	}
	timeHead, took := "model time", func(modelMS, _ int64) time.Duration { return time.Duration(modelMS) * time.Millisecond }
	if s.offer != nil { // a partner may withhold its model calls
		timeHead, took = "time", func(_, durationMS int64) time.Duration { return time.Duration(durationMS) * time.Millisecond }
	}
	err := s.a.PrintResult(all, func(t *cli.Table) {
		t.Layout = cli.Layout{Optional: []string{timeHead, "cost usd"}, Below: []string{"repeated as", "detail"}, MaxLines: 3}
		for _, r := range s.results {
			cost, elapsed, detail := "", "", r.Reason
			if b, a := r.Before, r.After; a != nil {
				cost = formatCost(b.CostUSD) + " -> " + formatCost(a.CostUSD)
				elapsed = fmt.Sprintf("%v -> %v", took(b.ModelMS, b.DurationMS), took(a.ModelMS, a.DurationMS))
			}
			if r.Outcome == changed {
				detail = "now: " + cli.Truncate(cli.ReadableJSON(r.After.Output.Text), 200)
			}
			t.Row(r.SourceID, strings.ReplaceAll(r.Outcome, "_", " "), cost, elapsed, r.RunID, detail)
		}
	}, "run", "outcome", "cost usd", timeHead, "repeated as", "detail")
	s.a.Say("%s; cost %s -> %s USD, %s %v -> %v", strings.Join(counts, ", "), formatCost(all.Before.CostUSD), formatCost(all.After.CostUSD),
		timeHead, took(all.Before.ModelMS, all.Before.DurationMS), took(all.After.ModelMS, all.After.DurationMS))
	if slices.ContainsFunc(s.results, func(r result) bool { return r.Reason == usedUp }) {
		s.a.Say("warning: --max-cost was reached after %s USD, so not all runs were repeated", formatCost(all.SpentUSD))
	}
	for _, toolID := range s.looseTools {
		matches := func(called string) bool { return called == toolID || strings.HasPrefix(called, toolID+".") }
		if !slices.ContainsFunc(s.results, func(r result) bool { return r.Before != nil && slices.ContainsFunc(r.Before.ToolCalls, matches) }) {
			s.a.Say("warning: none of the runs has called %s, which --loose-tool names", cli.Escape(toolID))
		}
	}
	return err
}

func formatCost(usd float64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.6f", usd), "0"), ".")
}

// verdict returns the error that sets the exit code.
func (s *session) verdict() error {
	switch bad := s.count(diverged) + s.count(failed); {
	case bad > 0:
		return cli.Fail(cli.ExitFailed, fmt.Errorf("%d of %d runs diverged or failed", bad, len(s.results)), "agentos runs watch RUN shows the steps of one")
	case s.count(skipped) == len(s.results):
		return cli.Fail(cli.ExitNotFound, errors.New("all runs were skipped"), s.hintAtRuns())
	}
	return nil
}
