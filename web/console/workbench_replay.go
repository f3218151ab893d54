package console

import (
	"math"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/runcompare"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/money"
)

const (
	// maxReplays is how many runs the workbench replays at once, and replaySearch among how many of
	// the newest it looks for them.
	maxReplays   = 20
	replaySearch = 2000
)

// replayView is the part of the workbench with the replays that its form has started.
type replayView struct {
	Once    string // the idempotency key of the next replays
	Rows    []replayRow
	Problem string
}

// replayRow is the view of the template comparison. It has no outcome while the replay runs.
type replayRow struct {
	runcompare.Result
	Input string
}

// State is the outcome as a badge.
func (c replayRow) State() string {
	if c.Outcome == "" {
		return "running"
	}
	return strings.ReplaceAll(c.Outcome, "_", " ")
}

// startReplays replays the agent's newest runs with the draft. Each gets an equal share of the cost limit.
func (q *request) startReplays(v *workbenchView) error {
	ctx := q.r.Context()
	last, err := strconv.Atoi(q.form("last"))
	if err != nil || last < 1 || last > maxReplays {
		return fault.New(fault.InvalidRequest, "The number of runs to replay must be between 1 and %d.", maxReplays)
	}
	limit, err := strconv.ParseFloat(q.form("max_cost"), 64)
	if err != nil || limit < 0 || math.IsNaN(limit) || math.IsInf(limit, 0) {
		return fault.New(fault.InvalidRequest, "The cost limit must be an amount in US dollars, such as 0.50.")
	}
	candidate, err := v.candidate()
	if err != nil {
		return err
	}
	if v.New {
		return fault.New(fault.Conflict, "There are no runs to replay yet. Save the agent and run it first.")
	}
	selection := runcompare.Selection{AgentID: v.ID, Last: last, Within: replaySearch, Candidates: true}
	sources, _, err := selection.Runs(ctx, q.api)
	if err != nil {
		return err
	}
	if len(sources) == 0 {
		return fault.New(fault.Conflict,
			"This agent has no recent runs to replay. Runs forwarded by peers are excluded from replays.")
	}
	req := client.Replay{Agent: candidate, MaxCostUSD: new(money.USD(money.Floor(limit) / int64(len(sources))))}
	for i := range sources {
		row := runcompare.Result{SourceID: sources[i].ID, Outcome: runcompare.Skipped}
		if row.Reason = runcompare.SkipReason(&sources[i]); row.Reason == "" {
			api := q.api.With(client.Call{IdempotencyKey: q.form("replay_once") + "-" + row.SourceID})
			switch made, err := api.ReplayRun(ctx, row.SourceID, req); {
			case err == nil:
				row.RunID, row.Outcome = made.ID, ""
			case runcompare.ConcernsOneRun(fault.Of(err)):
				row.Reason = fault.Of(err).Message
			default:
				q.noteOutcome(err)
				return err
			}
		}
		v.Replay.Rows = append(v.Replay.Rows, replayRow{Result: row})
	}
	return nil
}

// showComparison compares a replay with its source.
func (q *request) showComparison() error {
	ctx := q.r.Context()
	replay, err := q.api.GetRun(ctx, q.r.PathValue("run_id"))
	if err != nil {
		return err
	}
	if replay.ReplayOf == "" {
		return errNoPage
	}
	c := replayRow{Result: runcompare.Result{SourceID: replay.ReplayOf, RunID: replay.ID}, Input: replay.Input.LastText()}
	if replay.Final() {
		read := func(runID string) (*runcompare.Side, error) {
			return runcompare.Read(q.api.Follow(ctx, runID, 0), func() (*client.Run, error) { return q.api.GetRun(ctx, runID) })
		}
		if c.Before, err = read(c.SourceID); err != nil {
			return err
		}
		if c.After, err = read(c.RunID); err != nil {
			return err
		}
		c.Compare(true)
	}
	return q.show("comparison.html", "Replay of "+short(c.SourceID), c)
}
