package run

import (
	"context"
	"math"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// The leader reviews all unfinished runs when it takes over, and when a key or a peering changes.
// A local run needs no review, because its rights are looked up when it continues. But a run that
// waits at a peer continues there without asking, and one of a revoked peering should not wait on.

func (s *Service) startReview() *leader.Task {
	watch := []string{tenancy.CredentialKeys}
	if s.peerings != nil {
		watch = append(watch, s.peerings.Prefix())
	}
	return leader.Start(leader.Options{Store: s.store, Name: "run_review", Pass: s.reviewAll, Watch: watch, Logger: s.log})
}

// reviewAll is one pass of the review. It takes at most a fifth of the time, however often it is woken.
func (s *Service) reviewAll(ctx context.Context) (time.Duration, error) {
	began, wait := time.Now(), leader.Idle
	runs, err := s.toReview(ctx)
	for _, k := range runs {
		s.review.Try(k.tenantID+"/"+k.runID, func() error {
			again, err := s.reviewRun(ctx, k)
			if again {
				wait = time.Second
			}
			return err
		})
	}
	select {
	case <-ctx.Done():
	case <-time.After(4 * time.Since(began)):
	}
	return wait, err
}

// toReview returns the unfinished runs that cross organisations, or have no entry in the deadline
// index: release 7bed3b09 removed that of a run with a timer for the year 1970.
func (s *Service) toReview(ctx context.Context) (runs []keys, err error) {
	err = s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) error {
		tenants, err := tenancy.TenantIDs(r)
		for _, tenantID := range tenants {
			open, err := openRuns(r, tenantID, math.MaxInt)
			if err != nil {
				return err
			}
			for _, runID := range open {
				st, err := readState(r, keys{tenantID, runID})
				if err == nil && (st.Remote != 0 || st.unscheduled()) {
					runs = append(runs, st.keys)
				}
			}
		}
		return err
	})
	return runs, err
}

func (st *state) unscheduled() bool { return st.WatchMS == 0 && st.phase() != awaitingTurn }

// reviewRun acts on a run that has lost its rights or its deadline. again is set for one that has
// lost its rights, and has to be reviewed until it has ended.
func (s *Service) reviewRun(ctx context.Context, k keys) (again bool, err error) {
	var st *state
	var a Assignment
	args := reviewArgs{TenantID: k.tenantID, RunID: k.runID, EventID: id.New(id.Event)}
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		if st, err = readState(r, k); err != nil || st.Remote == 0 {
			return err
		}
		if args.Revoked, err = s.peeringRevoked(r, st); err == nil && st.Remote.out() && !st.Remote.in() {
			a, err = st.assignment(r)
		}
		return err
	})
	if again = args.Revoked; err == nil && !again && a.RunID != "" {
		if _, err = s.Reauthorize(ctx, &a); fault.Is(err, fault.Forbidden) {
			again, err = true, nil
		}
	}
	if err == nil && (st.unscheduled() || again && st.phase() != active) {
		_, _, err = s.commands.review.Do(ctx, s.store, "", args)
	}
	if unreadable(err) {
		err = nil
	}
	return again, err
}

// peeringRevoked reports whether the peering by which a run left, or else came, was revoked.
func (s *Service) peeringRevoked(r storage.Reader, st *state) (bool, error) {
	switch {
	case s.peerings == nil:
		return false, nil
	case st.Remote.out():
		f, err := readForwarding(r, st.keys)
		if err != nil || f.Phase == Held {
			return false, err
		}
		return s.peerings.Revoked(r, f.Target().PeeringID)
	}
	in, err := readInbound(r, st.keys)
	if err != nil {
		return false, err
	}
	return s.peerings.Revoked(r, in.PeeringID)
}

type reviewArgs struct {
	TenantID string `json:"tenant_id"`
	RunID    string `json:"run_id"`
	EventID  string `json:"event_id"`
	Revoked  bool   `json:"revoked"` // its peering
}

// evalReview ends a waiting run that came by a revoked peering. A forwarded run gets a relay, which
// ends it and informs the executor.
func evalReview(tx storage.Tx, a reviewArgs) (none struct{}, err error) {
	return none, update(tx, keys{a.TenantID, a.RunID}, func(st *state) error {
		switch {
		case st.Status.Final():
		case st.unscheduled():
			checkSoon(tx, st.keys)
		case st.Remote.out():
			return st.look(tx)
		case a.Revoked && st.phase() != active:
			return st.endFailed(tx, a.EventID, errPeeringRevoked())
		}
		return nil
	})
}
