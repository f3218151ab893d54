package schedule

import (
	"cmp"
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// createTimeout bounds the creation of an event's run.
const createTimeout = 10 * time.Second

// recordTimeout bounds how long recording a delivery delays the response. Slack waits three seconds.
const recordTimeout = time.Second

// Deliver verifies a delivery to a trigger, and creates the run of its event. It doesn't wait for
// the run. Its errors are meant for the sender, and an unverified delivery changes nothing.
// The caller has waited until this node's copy of the store is current.
func (s *Service) Deliver(
	ctx context.Context, tenantID, scheduleID string, d trigger.Delivery, meta run.Meta,
) (none trigger.Result, err error) {
	if !id.Valid(tenantID) {
		return none, trigger.Unverified()
	}

	// A default read of a missing trigger would append an entry, which an unverified sender must not cause.
	v, err := s.findTrigger(ctx, storage.Read{Consistency: storage.Stale}, tenantID, scheduleID)
	if err != nil {
		return none, err
	}
	if v == nil {
		return none, trigger.Unverified()
	}

	secret, err := s.openSecret(v)
	if err != nil {
		return none, err
	}

	e, err := s.receiver.Receive(v.Event, secret, d, time.Now())
	switch {
	case fault.Is(err, fault.Unauthorized):
		return none, err
	case err == nil && e.Handshake:
		return trigger.Result{Challenge: e.Challenge}, nil
	case v.Status == Paused:
		return none, errPaused()
	case err != nil:
		return none, s.refuse(ctx, v, err)
	}

	result, err := s.accept(ctx, v, e, meta)
	if err != nil {
		return none, s.refuse(ctx, v, err)
	}
	if result.RunID != "" && !result.Duplicate {
		s.recordDelivery(ctx, v, recordArgs{RunID: result.RunID})
	}
	return result, nil
}

// confirm refuses an event if the trigger v has been deleted, paused or given another secret while
// the event was arriving.
func (s *Service) confirm(ctx context.Context, v *stored) error {
	current, err := s.findTrigger(ctx, latest(), v.TenantID, v.ID)
	if err != nil {
		return err
	}
	if current == nil {
		return trigger.Unverified()
	}

	used, errUsed := s.openSecret(v)
	valid, errValid := s.openSecret(current)
	switch {
	case errUsed != nil || errValid != nil:
		return cmp.Or(errUsed, errValid)
	case used != valid:
		return trigger.Unverified()
	case current.Status == Paused:
		return errPaused()
	}
	return nil
}

// accept creates the run of a verified event, unless the event is a duplicate or doesn't match.
func (s *Service) accept(ctx context.Context, v *stored, e *trigger.Event, meta run.Meta) (result trigger.Result, err error) {
	meta.EventKey = e.Key(v.ID)
	meta.TriggerID = v.ID
	meta.EventMayRetry = e.MayRetry(v.Event)
	matches := s.match(v, e) == nil

	earlier, retries, err := s.earlierRun(ctx, v, meta.EventKey, matches && meta.EventMayRetry)
	if err != nil {
		return result, err
	}

	expired := false
	if earlier != "" && e.Expires(v.Event) {
		if expired, err = s.beyondRepeatWindow(ctx, v.TenantID, earlier); err != nil {
			return result, err
		}
	}

	switch {
	case expired && matches:
		meta.Succeeds = earlier
	case expired:
		return result, nil
	case retries:
		meta.RetryOf = earlier
	case earlier != "":
		return trigger.Result{RunID: earlier, Duplicate: true}, nil
	case !matches:
		return result, nil
	}

	by, err := s.owner(ctx, v)
	if err != nil {
		return result, err
	}
	agentID, req, err := v.runRequest(by.Auth, e)
	if err != nil {
		return result, err
	}

	settle, overLimit := s.limiter.Reserve(v.qualifiedID(), meta.EventKey, v.Event.MaxPerHour)
	if overLimit != nil { // another delivery of this event may just have taken the last run
		current, err := s.o.Runs.RunOfEvent(ctx, v.TenantID, meta.EventKey)
		if err != nil || current == "" || current == earlier {
			return result, overLimit
		}
		return trigger.Result{RunID: current, Duplicate: true}, nil
	}
	defer func() { settle(result.RunID != "" && !result.Duplicate) }()

	// A sender that hangs up must neither lose its event nor start a run that isn't counted.
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), createTimeout)
	defer stop()

	if err := s.confirm(ctx, v); err != nil {
		return result, err
	}

	meta.BacklogExempt = true
	r, duplicate, _, err := s.o.Runs.Create(ctx, by, agentID, req, meta)
	if err != nil {
		return result, err
	}
	return trigger.Result{RunID: r.ID, Duplicate: duplicate}, nil
}

// earlierRun returns the run that an event has already started, or "". retries says that a new run
// takes its place, which only happens if mayRetry is set.
func (s *Service) earlierRun(
	ctx context.Context, v *stored, eventKey string, mayRetry bool,
) (runID string, retries bool, err error) {
	if mayRetry {
		return s.o.Runs.RetryOfEvent(ctx, v.TenantID, eventKey)
	}

	runID, err = s.o.Runs.RunOfEvent(ctx, v.TenantID, eventKey)
	return runID, false, err
}

// beyondRepeatWindow reports whether an event's run was created at least trigger.RepeatWindow ago.
func (s *Service) beyondRepeatWindow(ctx context.Context, tenantID, runID string) (bool, error) {
	r, _, err := s.o.Queries.Get(ctx, storage.Read{}, tenantID, runID)
	if fault.Is(err, fault.NotFound) { // it has been deleted, which may have been on request
		return time.Since(id.Time(runID)) >= trigger.RepeatWindow, nil
	}

	return err == nil && time.Since(r.CreatedAt) >= trigger.RepeatWindow, err
}

// match returns why an event doesn't match the trigger's rule, or nil.
func (s *Service) match(v *stored, e *trigger.Event) error {
	if v.Event.When == nil {
		return nil
	}
	return s.rules.Match(v.Event.When, e.Body)
}

// refuse records why a verified event has started no run, and returns the error for the sender.
func (s *Service) refuse(ctx context.Context, v *stored, cause error) error {
	f := fault.Of(cause)
	if f.Code == fault.Unauthorized || f.Details["reason"] == Paused {
		return cause
	}
	if f.Code == fault.Forbidden {
		s.recordDelivery(ctx, v, recordArgs{Pause: pauseReason(f.Message)})
		return errPaused()
	}

	if s.limiter.AllowSkip(v.qualifiedID()) {
		reason := f.Message
		if isAboutInput(cause) { // the message may quote the event, and skips outlive the retention of runs
			reason = "The event is not a valid input for the agent."
		}
		s.recordDelivery(ctx, v, recordArgs{Skips: []Skip{{At: time.Now().UTC(), Reason: reason}}})
	}

	switch f.Code {
	case fault.InvalidRequest, fault.PayloadTooLarge, fault.UnsupportedMediaType, fault.Internal:
		return cause
	}

	// Alertmanager repeats a 503, but not a 429. The tenant's quotas and budgets aren't the sender's business.
	wait := time.Minute
	if retry.Transient(cause) {
		wait = time.Second
	}
	return fault.New(fault.Unavailable, "The trigger cannot start a run now; send the event again later. "+
		"The trigger's skips show the reason.").With("reason", string(f.Code)).After(cmp.Or(f.RetryAfter, wait)).Because(cause)
}

// recordDelivery notes the outcome of a delivery in the trigger. The response doesn't depend on it.
func (s *Service) recordDelivery(ctx context.Context, v *stored, args recordArgs) {
	ctx, stop := context.WithTimeout(ctx, recordTimeout)
	defer stop()

	args.TenantID = v.TenantID
	args.ID = v.ID
	args.Edition = tenancy.Edition(v.UpdatedAt)
	s.logOutcome(v, &args)

	if _, _, err := s.o.Commands.record.Do(ctx, s.o.Store, "", args); err != nil {
		s.o.Logger.Debug("failed to record a delivery", zap.String("trigger", v.qualifiedID()), zap.Error(err))
	}
}

func errPaused() error {
	return fault.New(fault.Conflict, "The trigger is paused; an administrator must resume it.").With("reason", Paused)
}
