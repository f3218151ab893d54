package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// atOnce is how many schedules are worked on at a time, and perTenant how many of one tenant.
	atOnce, perTenant = 64, 4
	// later is when a schedule is looked at again that has failed, or whose run has to wait.
	later = 5 * time.Second
	// late is how late a run may always be created.
	late = time.Minute
)

// pass starts the work on the schedules that are due, taking tenants in turn.
func (s *Service) pass(ctx context.Context) (time.Duration, error) {
	started, busy := s.task.Started(), map[string]int{}
	for _, e := range started {
		busy[e.TenantID]++
	}
	due, err := s.task.Due(ctx, atOnce-len(started), func(e leader.Entry) bool {
		busy[e.TenantID]++
		return busy[e.TenantID] <= perTenant
	})
	for _, e := range due {
		s.task.Go(e.Key, func() error { return s.fire(ctx, e) })
	}
	return leader.Idle, err
}

// fire does what is due of one schedule, and records it. If another leader does the same, the second create finds the run of the first.
func (s *Service) fire(ctx context.Context, e leader.Entry) error {
	if e.Key != dueKey(e.MS, e.TenantID, e.ID) {
		return errors.New("schedule: corrupt entry in the index of due schedules")
	}
	found := recordArgs{TenantID: e.TenantID, ID: e.ID, DueMS: e.MS}
	args := found
	v, _, err := s.records.Get(ctx, storage.Read{}, e.TenantID, e.ID)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	var failure error
	if err == nil && v.DueMS == e.MS {
		failure = s.decide(ctx, v, &args)
	}
	if failure != nil { // the schedule stays as it is, and moves back in the index
		args = found
		args.NextMS, args.QueuedMS, args.AgainMS = v.NextMS, v.QueuedMS, time.Now().Add(later).UnixMilli()
	}
	if ctx.Err() != nil {
		return errors.Join(failure, err)
	}

	_, _, err = s.o.Commands.record.Do(ctx, s.o.Store, "", args)
	if err == nil && v != nil {
		s.logOutcome(v, &args)
	}
	return errors.Join(failure, err)
}

func (a *recordArgs) skip(at time.Time, reason string) {
	a.Skips = append(a.Skips, Skip{at.UTC(), reason})
}

// decide creates the run that is due, if any, and sets what follows.
func (s *Service) decide(ctx context.Context, v *stored, a *recordArgs) error {
	l, err := parse(v.Cron, v.Timezone)
	if err != nil {
		a.Pause = fault.Of(err).Message
		return nil
	}
	now := time.Now()
	at := v.missed(l, now, a)
	a.NextMS, a.QueuedMS = v.NextMS, 0
	if v.NextMS <= now.UnixMilli() {
		a.NextMS = l.nextMS(now)
	}
	if v.QueuedMS != 0 {
		if !at.IsZero() {
			a.skip(at, "Another run is already queued.")
		}
		at = time.UnixMilli(v.QueuedMS)
	}
	if !at.IsZero() {
		if err := s.create(ctx, v, at, a); err != nil {
			return err
		}
	}
	if a.AgainMS = a.NextMS; a.QueuedMS != 0 {
		a.AgainMS = now.Add(later).UnixMilli()
	}
	return nil
}

// missed returns the newest time that has come and isn't too long ago, or zero. It records the others.
func (s *stored) missed(l *line, now time.Time, a *recordArgs) (newest time.Time) {
	if s.NextMS == 0 {
		return newest
	}
	const why = "The scheduled time was missed. Only the latest missed time within catch_up_ms is run."
	t, oldest := time.UnixMilli(s.NextMS), now.Add(-max(time.Duration(*s.CatchUpMS)*time.Millisecond, late))
	if t.Before(oldest) {
		a.skip(t, why)
		t = l.next(oldest)
	}
	for ; !t.IsZero() && !t.After(now); t = l.next(t) {
		if !newest.IsZero() {
			a.skip(newest, why)
			a.Skips = a.Skips[max(len(a.Skips)-keptSkips, 0):]
		}
		newest = t
	}
	return newest
}

// create creates the run of a certain time, unless the schedule's last run stands in its way.
func (s *Service) create(ctx context.Context, v *stored, at time.Time, a *recordArgs) error {
	by, err := s.owner(ctx, v)
	if fault.Is(err, fault.Forbidden) {
		a.Pause = pauseReason(fault.Of(err).Message)
		return nil
	}
	if err != nil {
		return err
	}
	if wait, err := s.before(ctx, by, v, at, a); wait || err != nil {
		return err
	}
	agentID, req, err := v.runRequest(by.Auth, nil)
	if fault.Is(err, fault.InvalidRequest) {
		a.skip(at, fault.Of(err).Message)
		return nil
	}
	if err != nil {
		return err
	}
	req.IdempotencyKey = fmt.Sprintf("schedule/%s/%s", v.ID, at.UTC().Format(time.RFC3339))
	r, _, _, err := s.o.Runs.Create(ctx, by, agentID, req, run.Meta{Traceparent: event.NewTraceparent(), BacklogExempt: true})
	switch {
	case err == nil:
		a.RunID = r.ID
	case ctx.Err() != nil:
		return err
	case fault.Is(err, fault.Forbidden):
		a.Pause = pauseReason(fault.Of(err).Message)
	case (retry.Transient(err) || fault.Is(err, fault.RateLimited)) && time.Since(at) < max(time.Duration(*v.CatchUpMS)*time.Millisecond, late):
		a.QueuedMS = at.UnixMilli()
	default:
		a.skip(at, fault.Of(err).Message)
	}
	return nil
}

// owner returns the principal that has put v, with the rights that it still has, or fault.Forbidden.
func (s *Service) owner(ctx context.Context, v *stored) (tenancy.Actor, error) {
	auth := v.Auth
	auth.HomeTenantID = v.HomeTenantID

	auth, err := s.o.Principals.Renew(ctx, auth)
	if err == nil {
		err = v.checkScopes(&auth)
	}
	return tenancy.Actor{Auth: &auth, CorrelationID: id.New(id.Correlation)}, err
}

// runRequest returns the request for one run of v. e is the run's event, or nil. A trigger's
// conversations are private to the run's creator, so that nobody else can steer or delay its events.
func (v *stored) runRequest(creator *tenancy.Auth, e *trigger.Event) (agentID string, req run.Request, err error) {
	agentID, req, err = v.Request()
	if err == nil && e != nil {
		err = e.AddTo(&req, v.ID, v.Event)
	}
	if v.Event != nil && req.Conversation != nil {
		req.Conversation.ID = query.PrivateConversation(creator, req.Conversation.ID)
	}
	return agentID, req, err
}

// before does what the schedule says about its last run, if that has not ended. It reports whether the new one has to wait, or is left out.
func (s *Service) before(ctx context.Context, by tenancy.Actor, v *stored, at time.Time, a *recordArgs) (wait bool, err error) {
	if v.LastRunID == "" || v.Overlap == allow {
		return false, nil
	}
	last, _, err := s.o.Queries.Get(ctx, storage.Read{}, v.TenantID, v.LastRunID)
	for err == nil && last.ReplacedBy+last.ResumedBy != "" {
		last, _, err = s.o.Queries.Get(ctx, storage.Read{}, v.TenantID, cmp.Or(last.ReplacedBy, last.ResumedBy))
	}
	if err != nil || last.Status.Final() {
		if fault.Is(err, fault.NotFound) {
			err = nil
		}
		return false, err
	}
	switch v.Overlap {
	case enqueue:
		a.QueuedMS = at.UnixMilli()
	case cancel:
		if _, _, _, err := s.o.Runs.Cancel(ctx, by, last.ID); err != nil && !fault.Is(err, fault.Conflict) {
			return false, err
		}
		return false, nil
	default:
		a.skip(at, "The previous run, "+last.ID+", had not finished.")
	}
	return true, nil
}
