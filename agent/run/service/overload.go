package service

import (
	"context"
	"time"

	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/budget"
)

const (
	// No run is refused until the backlog's oldest has waited for 1/burstShare of the new run's
	// timeout. The queue moves slowly while a batch arrives, so an earlier estimate would be too high.
	burstShare = 16
	// minBurst is the least such wait. The queue of a moment is no overload, however short a timeout is.
	minBurst = 250 * time.Millisecond
	// refusalDelay is how long a refusal is held back. Clients that ignore Retry-After would otherwise
	// take the processors from the workers.
	refusalDelay = 500 * time.Millisecond
)

// PeerOutlook returns what awaits a new run that is forwarded to one of the targets.
type PeerOutlook func(it queue.Item, targets []run.Target) queue.Outlook

// CheckBacklog returns fault.RateLimited if a placed run of the party would wait too long for a
// worker, here or at a peer. complete returns the options that the run would have. Other reasons to
// refuse the run are left to the command that creates it.
func (s *Service) CheckBacklog(
	ctx context.Context, a *CreateArgs, party budget.Subject, complete func(storage.Reader) (run.RunOptions, error),
) error {
	item := queue.Item{TenantID: a.TenantID, Priority: queue.Low, Region: a.PolicyContext.Region, Party: party.Key()}
	if a.ResumeOf != "" || s.outlook(a, item).Waited < minBurst { // at no priority is the wait longer
		return nil
	}

	var options run.RunOptions
	err := s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
		options, err = complete(r)
		return err
	})
	if err != nil {
		return nil
	}

	item.Priority, _ = queue.ParsePriority(options.Priority)
	outlook := s.outlook(a, item)

	timeout := time.Duration(options.TimeoutMS) * time.Millisecond
	excess := outlook.Expected - timeout/run.WaitShare
	if excess <= 0 || outlook.Waited < max(timeout/burstShare, minBurst) {
		return nil
	}

	return fault.New(fault.RateLimited,
		"Too many runs are waiting for a worker: this run would wait for about %d ms, more than a quarter of its "+
			"timeout of %d ms. Retry later, or set a longer run_options.timeout_ms.", outlook.Expected.Milliseconds(), options.TimeoutMS).
		With("limit", run.BacklogLimit).After(min(max(excess, time.Second), time.Minute))
}

// outlook returns what awaits a new run where it has been placed.
func (s *Service) outlook(a *CreateArgs, it queue.Item) queue.Outlook {
	switch {
	case a.Forwarding == nil:
		return s.backlogs.Outlook(it)
	case s.peerOutlook == nil:
		return queue.Outlook{}
	}
	return s.peerOutlook(it, a.Forwarding.Targets)
}

// checkOwnBacklog is CheckBacklog for a run that a principal of the tenant asks for.
func (s *Service) checkOwnBacklog(ctx context.Context, a *CreateArgs, meta *run.Meta) error {
	if meta.BacklogExempt {
		return nil
	}

	party := budget.Spender{PrincipalID: a.Principal}.Party()
	return s.CheckBacklog(ctx, a, party, func(r storage.Reader) (run.RunOptions, error) {
		trial := *a
		return s.commands.Admit(r, &trial)
	})
}
