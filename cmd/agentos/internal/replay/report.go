package replay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/runcompare"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/tenancy/quota"
)

func (s *session) count(outcome string) (n int) {
	for i := range s.results {
		if s.results[i].Outcome == outcome {
			n++
		}
	}
	return n
}

// regressions counts the runs that diverged or failed.
func (s *session) regressions() int { return s.count(runcompare.Diverged) + s.count(runcompare.Failed) }

// totals sums up the runs that were repeated.
type totals struct {
	CostUSD    float64 `json:"cost_usd"`
	ModelMS    int64   `json:"model_ms"`
	DurationMS int64   `json:"duration_ms"`
}

func (t *totals) add(s *runcompare.Side) {
	t.CostUSD = quota.USD(quota.NUSD(t.CostUSD) + quota.NUSD(s.CostUSD))
	t.ModelMS, t.DurationMS = t.ModelMS+s.ModelMS, t.DurationMS+s.DurationMS
}

// report is the output as JSON.
type report struct {
	AgentID string              `json:"agent_id"`
	Runs    []runcompare.Result `json:"runs"`
	Counts  map[string]int      `json:"counts"`
	Before  totals              `json:"before"`
	After   totals              `json:"after"`
	// SpentUSD also includes the runs that were cut short, and so are missing from After.
	SpentUSD float64 `json:"spent_usd"`

	UntestedChanges []string `json:"untested_changes,omitempty"`
	UncalledTools   []string `json:"uncalled_tools,omitempty"`
}

func (s *session) print(agentID string) error {
	all := report{AgentID: agentID, Runs: s.results, Counts: make(map[string]int), SpentUSD: quota.USD(s.spentNUSD)}
	all.UntestedChanges, all.UncalledTools = s.untested, s.uncalled
	var counts []string
	outcomes := []string{runcompare.Same, runcompare.Changed, runcompare.Diverged, runcompare.Failed, runcompare.Skipped}
	for _, outcome := range outcomes {
		all.Counts[outcome] = s.count(outcome)
		counts = append(counts, fmt.Sprintf("%d %s", all.Counts[outcome], strings.ReplaceAll(outcome, "_", " ")))
	}
	for _, r := range s.results {
		if r.After != nil && r.Outcome != runcompare.Skipped {
			all.Before.add(r.Before)
			all.After.add(r.After)
		}
	}
	timeHead, took := "model time", func(modelMS, _ int64) time.Duration { return time.Duration(modelMS) * time.Millisecond }
	if s.offer != nil { // a partner may withhold its model calls
		timeHead, took = "time", func(_, durationMS int64) time.Duration { return time.Duration(durationMS) * time.Millisecond }
	}
	err := s.a.PrintResult(all, func(t *cli.Table) {
		t.Layout = cli.Layout{Optional: []string{timeHead, "cost usd"}, Below: []string{"replay", "detail"}, MaxLines: 3}
		for _, r := range s.results {
			cost, elapsed, detail := "", "", r.Reason
			if b, a := r.Before, r.After; a != nil {
				cost = formatCost(b.CostUSD) + " -> " + formatCost(a.CostUSD)
				elapsed = fmt.Sprintf("%v -> %v", took(b.ModelMS, b.DurationMS), took(a.ModelMS, a.DurationMS))
			}
			if r.Outcome == runcompare.Changed {
				detail = "now: " + terminal.Truncate(cli.ReadableJSON(r.After.Output.Text), 200)
			}
			t.Row(r.SourceID, strings.ReplaceAll(r.Outcome, "_", " "), cost, elapsed, r.RunID, detail)
		}
	}, "run", "outcome", "cost usd", timeHead, "replay", "detail")
	s.a.Say("%s; cost %s -> %s USD, %s %v -> %v", strings.Join(counts, ", "), formatCost(all.Before.CostUSD), formatCost(all.After.CostUSD),
		timeHead, took(all.Before.ModelMS, all.Before.DurationMS), took(all.After.ModelMS, all.After.DurationMS))
	if slices.ContainsFunc(s.results, func(r runcompare.Result) bool { return r.Reason == usedUp }) {
		s.a.Say("warning: --max-cost was reached after %s USD, so not all runs were replayed", formatCost(all.SpentUSD))
	}
	if len(s.uncalled) > 0 {
		s.a.Say("not tested, because no replay called them: %s", cli.Escape(strings.Join(s.uncalled, ", ")))
	}
	for _, toolID := range s.looseTools {
		if !slices.ContainsFunc(s.results, func(r runcompare.Result) bool { return called(r.Before, toolID) }) {
			s.a.Say("warning: --loose-tool %s was not called by any run", cli.Escape(toolID))
		}
	}
	return err
}

func formatCost(usd float64) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.6f", usd), "0"), ".")
}

// called reports whether a run, which may be nil, has called a tool or one that it offers.
func called(run *runcompare.Side, toolID string) bool {
	return run != nil && slices.ContainsFunc(run.ToolCalls, func(id string) bool { return strings.HasPrefix(id+".", toolID+".") })
}

// findUncalled notes the agent's tools that no replay has called.
func (s *session) findUncalled(ctx context.Context, agentID string) {
	if s.candidate != nil {
		s.uncalled = slices.Clone(s.candidate.Agent.ToolIDs)
	} else if stored, err := s.c.GetAgent(ctx, agentID); err == nil && s.offer == nil {
		s.uncalled = stored.ToolIDs
	}
	for _, r := range s.results {
		s.uncalled = slices.DeleteFunc(s.uncalled, func(toolID string) bool { return called(r.After, toolID) })
	}
}

// untested is the value of --fail-on for changed dependencies.
const untested = "untested"

// failures are the values of --fail-on.
var failures = []string{runcompare.Changed, runcompare.Diverged, runcompare.Failed, runcompare.Skipped, untested}

// verdict returns the error that sets the exit code. Each of the sources has a result.
func (s *session) verdict(sources []client.Run) error {
	var bad []string
	tested := false
	for i, r := range s.results {
		// A busy agent always has unfinished, canceled or interrupted runs, which have nothing to compare.
		if slices.Contains(s.failOn, r.Outcome) && runcompare.SkipReason(&sources[i]) == "" && r.Reason != runcompare.FailedEarly {
			bad = append(bad, strings.ReplaceAll(r.Outcome, "_", " "))
		}
		tested = tested || r.Outcome != runcompare.Skipped && (r.Outcome != runcompare.Same || r.After.Error == nil)
	}
	switch slices.Sort(bad); {
	case len(bad) > 0:
		return cli.Fail(cli.ExitFailed, fmt.Errorf("%d of %d runs did not pass: %s",
			len(bad), len(s.results), strings.Join(slices.Compact(bad), ", ")),
			"to see a run's steps, use agentos runs watch RUN")
	case s.errUntested() != nil:
		return s.errUntested()
	case s.count(runcompare.Skipped) == len(s.results):
		return cli.Fail(cli.ExitNotFound, errors.New("nothing was replayed: all runs were skipped"), s.hintAtRuns())
	case !tested:
		return cli.Fail(cli.ExitNotFound, errors.New("nothing was tested: each replay failed as its original did"), s.hintAtRuns())
	}
	return nil
}

// errUntested returns an error if there are untested changes, and --fail-on lists them.
func (s *session) errUntested() error {
	if len(s.untested) == 0 || !slices.Contains(s.failOn, untested) {
		return nil
	}
	return cli.Fail(cli.ExitFailed, fmt.Errorf("untested changes: %s", cli.Escape(strings.Join(s.untested, ", "))),
		"review them with agentos diff")
}
