package replay

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/runcompare"
	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy/quota"
)

// session is one run of the command.
type session struct {
	a *cli.App
	c *cli.Conn
	options
	candidate *apply.Candidate     // nil without --file
	offer     *client.CatalogEntry // nil without --against

	fromPartners int // how many of the newest runs were left out because partners have sent them
	results      []runcompare.Result
	untested     []string // the changed objects that the candidate depends on
	uncalled     []string // the agent's tools that no replay has called
	spentNUSD    int64
	exhausted    bool // --max-cost leaves no room for another run
}

// usedUp is why the runs are skipped for which --max-cost has no room.
const usedUp = "--max-cost was reached"

func (s *session) repeatAll(ctx context.Context, sources []client.Run) error {
	bar := s.a.NewProgress(len(sources))
	defer bar.Clear()
	for i := range sources {
		bar.Show(i, fmt.Sprintf("%s USD spent, %d diverged or failed", formatCost(quota.USD(s.spentNUSD)), s.regressions()))
		r := runcompare.Result{SourceID: sources[i].ID, Outcome: runcompare.Skipped}
		if err := s.repeat(ctx, &sources[i], &r); err != nil {
			return err
		}
		s.results = append(s.results, r)
	}
	return nil
}

// repeat repeats one run, and fills in r. An error ends the command.
func (s *session) repeat(ctx context.Context, source *client.Run, r *runcompare.Result) (err error) {
	limit := s.remaining()
	switch r.Reason = runcompare.SkipReason(source); {
	case s.exhausted:
		r.Reason = usedUp
	case r.Reason != "":
	case s.offer != nil && source.Status != "completed": // its agent's ruleset may have refused the input
		r.Reason = "the original run failed"
	default:
		r.Before, err = s.read(ctx, source.ID)
	}
	if r.Before != nil && err == nil {
		call := client.Call{IdempotencyKey: id.New(id.Idempotency)}
		err = s.c.Persist(ctx, func() (err error) {
			r.RunID, err = s.start(ctx, s.c.With(call), r.Before.Run, limit)
			return err
		})
	}
	if r.RunID == "" {
		return s.refused(r, err)
	}
	if r.After, err = s.read(ctx, r.RunID); err != nil {
		s.abandon(ctx, r.RunID)
		return err
	}
	s.spentNUSD += quota.NUSD(r.After.CostUSD)
	if s.exhausted = exceeds(r.After.Error, limit); s.exhausted {
		r.Reason = usedUp
	} else {
		r.Compare(s.offer == nil)
	}
	return nil
}

// remaining returns what --max-cost leaves for the next run, or nil without it.
func (s *session) remaining() *float64 {
	if s.maxCostUSD == nil {
		return nil
	}
	left, fee := quota.NUSD(*s.maxCostUSD)-s.spentNUSD, int64(0)
	if s.offer != nil {
		fee = quota.NUSD(s.offer.Terms.PerRunUSD)
	}
	s.exhausted = s.exhausted || left < fee || left <= 0 && s.spentNUSD > 0
	return new(quota.USD(max(left, 0)))
}

// exceeds reports whether a run has failed because of limit, and not because of a lower one of its own.
func exceeds(e *client.RunError, limit *float64) bool {
	if e == nil || limit == nil || e.Code != fault.QuotaExceeded || e.Details["quota"] != "max_cost_usd" {
		return false
	}
	own, known := e.Details["limit"].(float64)
	return !known || own >= *limit
}

// start creates the run that repeats source.
func (s *session) start(ctx context.Context, c *client.Client, source *client.Run, limit *float64) (runID string, err error) {
	if s.offer != nil {
		return s.forward(ctx, c, source, limit)
	}
	req := client.Replay{LooseTools: s.looseTools, MaxCostUSD: limit}
	if s.candidate != nil {
		req.Agent = &s.candidate.Agent
	}
	r, err := c.ReplayRun(ctx, source.ID, req)
	if err != nil {
		return "", s.candidate.Locate(err)
	}
	return r.ID, nil
}

// refused notes in r why a run wasn't repeated, or returns the error if the others would fare no better.
func (s *session) refused(r *runcompare.Result, err error) error {
	if err == nil {
		return nil
	}
	switch f := fault.Of(err); {
	case runcompare.ConcernsOneRun(f):
	case f.Code == fault.InvalidRequest && s.offer != nil: // the offer takes other inputs
		r.Outcome = runcompare.Failed
	default:
		return err
	}
	r.Reason = fault.Of(err).Message
	return nil
}

// abandon cancels a run whose end nobody waits for any more.
func (s *session) abandon(ctx context.Context, runID string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	_, _ = s.c.CancelRun(ctx, runID) // otherwise its time-out ends it
}

// read waits for the end of a run, and returns what it did.
func (s *session) read(ctx context.Context, runID string) (*runcompare.Side, error) {
	one, err := runcompare.Read(s.c.Follow(ctx, runID, 0), func() (r *client.Run, err error) {
		err = s.c.Persist(ctx, func() (err error) {
			r, err = s.c.With(client.Call{Consistency: client.Linearizable}).GetRun(ctx, runID)
			return err
		})
		return r, err
	})
	if err == nil && s.offer != nil { // the partner's price covers the whole work, so child runs count too
		one.CostUSD = cmp.Or(one.Run.TotalUsage, &one.Run.Usage).CostUSD
	}
	return one, err
}
