package outbound

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// If its route says so, a run that is lost or has failed is replaced: the command that fails it
// creates a new run, which is placed anew. The new run's record is a copy, so it has the same Constraints.

const (
	// maxReplacements limits how often the work of one request is started again.
	maxReplacements = 2
	// minReplacementTime is the least time that has to be left for a replacement.
	minReplacementTime = time.Second
)

// endLost fails a run whose peer is lost, and replaces it if its route says so and nothing is in
// the way. The error says which of the two has happened.
func endLost(tx storage.Tx, st *state.State, f *run.Forwarding, plan *replacementPlan, eventID string, why *fault.Error) error {
	if !f.ReplacesLost() {
		return st.EndFailed(tx, eventID, why)
	}
	if err := st.AbandonAccount(tx); err != nil { // what it has spent is not left for the replacement
		return err
	}

	runID, err := replace(tx, st, f, plan, peerLost, eventID)
	if o, ok := errors.AsType[run.Obstacle](err); ok {
		why.Message += notReplaced(o)
		return st.EndFailed(tx, eventID, why.With("not_replaced", string(o)))
	}
	if err != nil {
		return err
	}

	why.Message = f.Target().Organization + " became unreachable and may have started the run; any later result will be ignored." +
		replacedBy(runID)
	return st.EndFailed(tx, eventID, why.With("replaced_by", runID))
}

func notReplaced(o run.Obstacle) string {
	return " The run was not replaced, because " + o.Error() + "."
}

func replacedBy(runID string) string {
	return " The run was replaced by " + runID + ", so its work may be done twice."
}

// replace creates and records the replacement of a run, whose id it derives from seedID. If the error is
// an obstacle, nothing has been written.
func replace(tx storage.Tx, st *state.State, f *run.Forwarding, plan *replacementPlan, why cause, seedID string) (runID string, err error) {
	runID = id.Derive(id.Run, seedID, 0)
	err = storage.Attempt(tx, func() error { return replaceRun(tx, st, f, plan, why, runID) })
	if state.Unreadable(err) { // the run has to end all the same
		err = run.ObstacleRefused
	}
	if err != nil {
		return "", err
	}

	f.Failover.ReplacedBy = runID
	if err := st.SaveForwarding(tx, f); err != nil {
		return "", err
	}

	by := tenancy.By{TenantID: st.TenantID, Principal: tenancy.NodePrincipal}
	details := map[string]any{"replaced_by": runID, "organization": f.Target().Organization}
	return runID, by.Audit(tx, "run.replace", "run/"+st.RunID, details)
}

// replaceRun creates the run that takes the place of st, which is about to fail. The error is an
// obstacle if there may be none; the caller then has to undo the writes.
func replaceRun(tx storage.Tx, st *state.State, f *run.Forwarding, plan *replacementPlan, why cause, runID string) error {
	rec, err := state.ReadRecord(tx, st.Keys)
	if err != nil {
		return err
	}
	left := *st // with the time that it has left
	left.Resume(st.CurrentWaitMS(tx.Now()))
	options := *rec.Options
	options.TimeoutMS = left.DeadlineMS - tx.Now().UnixMilli()
	options.MaxWaitMS = min(options.MaxWaitMS, left.HardDeadline()-left.DeadlineMS)
	next := remainingTargets(f, plan, leftExecutor(f, why))
	switch {
	case st.Remote.FromPeer() || rec.Origin != "":
		return run.ObstacleNotOrigin
	case f.Failover.Obstacle != "":
		return f.Failover.Obstacle
	case f.Failover.Earlier >= maxReplacements:
		return run.ObstacleReplacedTwice
	case plan != nil && plan.Obstacle != "":
		return plan.Obstacle
	case len(next.Targets) == 0:
		return run.ObstacleNoTarget
	case options.TimeoutMS < minReplacementTime.Milliseconds():
		return run.ObstacleNoTime
	}
	tenant, err := tenancy.GetTenant(tx, st.TenantID)
	if err != nil {
		return err
	}
	if tenant.Status != tenancy.Active {
		return run.ObstacleRefused
	}
	a, err := replacementArgs(st, rec, next, runID)
	if err != nil {
		return err
	}
	heir := a.NewState(tx, tenant, &options)
	heir.MaxWaitMS = left.HardDeadline() - left.DeadlineMS
	heir.Effects = st.Effects
	heir.HasWaited = true // so that its creator's rights are looked up again
	if err := inheritRemainder(tx, heir, st, &options, next.Targets); err != nil {
		return err
	}
	if err := takeOver(tx, heir, st, tenant, a.Files); err != nil {
		return err
	}
	if err := heir.Append(tx, &event.Draft{ID: a.EventID, Type: event.RunCreated, Payload: event.Created()}); err != nil {
		return err
	}
	return a.Write(tx, heir, &options, Peer{})
}

// replacementArgs returns the request for the replacement of st, whose record is rec. The idempotency
// key stays with st.
func replacementArgs(st *state.State, rec *state.Record, next *run.Forwarding, runID string) (*service.CreateArgs, error) {
	req, err := rec.DecodeRequest()
	if err != nil {
		return nil, err
	}
	copied := *rec
	copied.CreatedMS, copied.DeadlineMS, copied.Options = 0, 0, nil // write adds them
	copied.Replaces, copied.Key, copied.Keyed = st.RunID, "", rec.Keyed || rec.Key != ""
	copied.Traceparent = event.WithSpan(rec.Traceparent, run.Hash(runID)[:16])
	a := &service.CreateArgs{
		TenantID: st.TenantID, AgentID: st.AgentID, RunID: runID, EventID: id.Derive(id.Event, runID, 0),
		Principal: rec.Auth.Principal.ID, PolicyContext: rec.Auth.PolicyContext,
		Traceparent: copied.Traceparent, CorrelationID: rec.CorrelationID, Session: st.Session, Forwarding: next,
		Labels: service.ContextIndexes(&req.Context, st.TenantID), Files: req.Input.FileIDs(),
	}
	a.Record, err = storage.Encode(&copied)
	return a, err
}

// inheritRemainder binds a replacement to the limits above the lost run, and sets in o what is left
// of that run's own. The error is ObstacleNoMoney if that is too little for all targets.
func inheritRemainder(tx storage.Tx, st *state.State, lost *state.State, o *run.RunOptions, targets []run.Target) error {
	a, err := lost.ReadAccount(tx)
	if err != nil {
		return err
	}
	counters, err := lost.ReadCounters(tx, a)
	if err != nil {
		return err
	}
	above := new(state.Account)
	for i, c := range counters {
		left := c.Limit
		for u := range allowance.Cost + 1 {
			if c.Limit[u] == allowance.Unlimited {
				continue
			}
			if left[u] = c.Left(u); left[u] == 0 && c.Spent[u] > 0 {
				return run.ObstacleNoMoney
			}
		}
		if a.Shares[i].RunID == lost.RunID {
			o.MaxTokens, o.MaxCostUSD = left.Options()
		} else {
			above.Shares = append(above.Shares, a.Shares[i])
		}
	}
	if len(above.Shares) > 0 {
		if err := st.SaveAccount(tx, above); err != nil {
			return err
		}
	}
	if err := st.AddLimit(tx, allowance.LimitOf(o)); err != nil {
		return err
	}
	for i := range targets {
		if ok, err := couldAfford(tx, lost, counters, a.Shares, &targets[i]); ok || err != nil {
			return err
		}
	}
	return run.ObstacleNoMoney
}

// couldAfford reports whether the counters and the tenant's budget have room for the price of another
// run like st at t. It reserves nothing.
func couldAfford(tx storage.Tx, st *state.State, counters []*allowance.Counter, shares []state.Share, t *run.Target) (bool, error) {
	if !t.Terms.Priced() {
		return true, nil
	}
	undo := errors.New("run: rolling back a dry-run budget check")
	s, err := newSlice(shares, counters, t.Terms)
	if err == nil {
		err = storage.Attempt(tx, func() error {
			if err := reservePrice(tx, st, s, t, st.RunID); err != nil {
				return err
			}
			return undo
		})
	}
	switch {
	case errors.Is(err, undo), fault.Is(err, fault.RateLimited): // other runs' reservations will end
		return true, nil
	case fault.Is(err, fault.QuotaExceeded):
		return false, nil
	}
	return false, err
}

// takeOver gives a replacement what the lost run holds: a slot, its files, its turn in a conversation,
// and the call that waits for it. The lost run's end then finds that none of them is its own any more.
func takeOver(tx storage.Tx, st *state.State, lost *state.State, tenant *tenancy.Tenant, fileIDs []string) error {
	// The tenant has admitted the work already, so no quota refuses it now.
	if err := quota.HoldRun(tx, tenant, true); err != nil {
		return err
	}
	if err := quota.WakeRun(tx, st.TenantID); err != nil {
		return err
	}
	if err := st.KeepFiles(tx, fileIDs); err != nil {
		return err
	}
	if err := takeTurn(tx, st, lost); err != nil {
		return err
	}
	if lost.ParentID == "" {
		return takeChatCaller(tx, st, lost)
	}
	parent, call, err := lost.ParentCall(tx)
	if err != nil {
		return err
	}
	if call == nil || parent.CancelMS != 0 {
		return run.ObstacleCallEnded
	}
	if err := st.LinkParent(tx, parent, lost.CallID); err != nil {
		return err
	}
	call.ChildRunID = st.RunID
	return parent.SaveCall(tx, call)
}

// takeTurn puts a replacement in the place of the lost run, which is then in no later turn's history.
func takeTurn(tx storage.Tx, st *state.State, lost *state.State) error {
	if lost.ConversationID == "" {
		return nil
	}
	st.Position = lost.Position
	c, err := state.ReadConversation(tx, st.TenantID, st.ConversationID)
	if err != nil || c == nil || c.LastRunID != lost.RunID {
		return err
	}
	c.LastRunID = st.RunID
	tx.Set(c.RunsPrefix(st.TenantID)+st.ListEntry(), nil)
	return c.Save(tx, st.TenantID, st.ConversationID)
}

// takeChatCaller copies what is known of the call of a model API that waits for the lost run.
func takeChatCaller(tx storage.Tx, st *state.State, lost *state.State) error {
	c, err := state.FindRecord[state.ChatCaller](tx, lost.ChatCallerKey())
	if err != nil || c == nil {
		return err
	}
	if c.CancelBy != "" {
		state.ScheduleCheckNow(tx, st.Keys)
	}
	return c.Save(tx, st.Keys)
}

// noteObstacle records that an executor's event rules out a replacement, if it does. An approval may
// be given at the executor after the connection is lost, so it is enough that one was asked for.
func noteObstacle(tx storage.Tx, f *run.Forwarding, k state.Keys, t event.Type, body []byte) error {
	if f.Failover == nil {
		return nil
	}
	switch t {
	case event.RunStarted:
		var terms *struct{ Repeatable bool }
		if json.Unmarshal(state.JSONMember(body, "terms"), &terms) == nil && terms != nil && !terms.Repeatable {
			return ruleOutReplacement(tx, f, k, run.ObstacleNotRepeatable)
		}
	case event.RunWaiting:
		w, err := remoteWait(body)
		if err != nil {
			return err
		}
		for _, c := range w.Calls {
			if run.Needs(c.Needs) == run.NeedsApproval {
				return ruleOutReplacement(tx, f, k, run.ObstacleApproval)
			}
		}
		if slices.ContainsFunc(w.Calls, func(c payload.WaitingCall) bool { return run.Needs(c.Needs) == run.NeedsRun }) {
			return ruleOutReplacement(tx, f, k, run.ObstacleCalledAgent)
		}
	case event.ToolCallRequested:
		var call payload.ToolCallRequested
		if json.Unmarshal(body, &call) != nil || call.ChildRunID != "" || call.CallsAgent {
			return ruleOutReplacement(tx, f, k, run.ObstacleCalledAgent)
		}
		if call.AutoApproved {
			return ruleOutReplacement(tx, f, k, run.ObstacleApproval)
		}
	case event.ToolCallDecided:
		return ruleOutReplacement(tx, f, k, run.ObstacleApproval)
	}
	return nil
}

// ruleOutReplacement records the first reason why the run must not be replaced.
func ruleOutReplacement(tx storage.Tx, f *run.Forwarding, k state.Keys, why run.Obstacle) error {
	if f.Failover == nil || f.Failover.Obstacle != "" {
		return nil
	}
	f.Failover.Obstacle = why
	return k.SaveForwarding(tx, f)
}

// ErrNotRepeatable is a Placer's answer if the offer of Placing.Lost is no longer repeatable.
var ErrNotRepeatable error = run.ObstacleNotRepeatable

// replacementPlan says where the replacement of a lost run may go by the present route and offers,
// or why there may be none. A command can't ask the Placer, so the run's relay does that before.
type replacementPlan struct {
	Next     *run.Forwarding `json:"next,omitempty"`
	Obstacle run.Obstacle    `json:"obstacle,omitempty"`
}

// cause is why a run is to be replaced.
type cause int

const (
	peerLost         cause = iota
	runFailed              // the executor has reported that
	modelFailed            // the executor would go on retrying
	modelFailedAgain       // likewise, after more than one failed call
)

// planReplacement places the replacement of a run that is about to end. It returns nil if the run's route
// didn't replace runs for that cause when it was placed.
func (s *Service) planReplacement(ctx context.Context, l run.Lease, why cause) (*replacementPlan, error) {
	var a run.Assignment
	var f *run.Forwarding
	var home *string
	wanted := false

	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) (err error) {
		var st *state.State
		if st, f, err = readRelayed(r, l); err != nil {
			return err
		}

		wanted = f.ReplacesFailed()
		if why == peerLost {
			wanted = f.ReplacesLost()
		}
		if !wanted {
			return nil
		}

		if home, _, err = query.LastExecutor(r, st.TenantID, st.AgentID, st.Previous); err != nil {
			return err
		}
		a, err = service.ReadAssignment(r, st)
		return err
	})
	if err == nil && !wanted {
		return nil, nil
	}

	plan := new(replacementPlan)
	if err == nil {
		plan.Next, err = s.placeAgain(ctx, &a, f, home, why)
	}
	switch o, ok := errors.AsType[run.Obstacle](err); {
	case ok:
		plan.Obstacle = o
	case retry.Transient(err):
		return nil, err
	case err != nil: // the run has to end all the same
		plan.Obstacle = run.ObstacleRefused
	}
	return plan, nil
}

// placeAgain returns the forwarding of a new run like a, whose own is f.
func (s *Service) placeAgain(ctx context.Context, a *run.Assignment, f *run.Forwarding, home *string, why cause) (*run.Forwarding, error) {
	asked := run.Placing{
		Auth: &a.Auth, AgentID: a.AgentID, Request: &a.Request, Hops: f.Hops + 1, Lost: f.Target(),
		RunID: a.RunID, Home: home, OnlyHealthy: why == modelFailed || why == modelFailedAgain,
		FailedAgain: why == modelFailedAgain,
	}
	if r := f.Failover.Restrictions; r != nil {
		asked.Selector, asked.Features, asked.StepsAt = r.Selector, r.Features, r.StepsAt
	}
	placed, err := s.placer.Place(ctx, asked, true)
	switch {
	case fault.Is(err, fault.NotFound), fault.Is(err, fault.UnsupportedCapability):
		return nil, run.ObstacleNoTarget
	case err != nil:
		return nil, err
	}

	stillWanted := placed.ReplaceFailed
	if why == peerLost {
		stillWanted = placed.Replace
	}
	if !stillWanted {
		return nil, run.ObstacleNoTarget
	}

	next := &run.Forwarding{Targets: slices.Clone(placed.Targets), RouteID: placed.RouteID, Redact: placed.Redact, Skipped: placed.Passed}
	if placed.Local {
		next.Targets = []run.Target{{Local: true, Organization: s.org, StackID: placed.StackID}}
	}
	prepareReceipts(next, s.clusterID)
	agreeToWait(next, false)
	return next, nil
}

// remainingTargets returns the forwarding of a replacement: that of the plan, without the targets that were
// lost or have refused for good. Without a plan, it keeps the targets. left says why the executor is left.
func remainingTargets(f *run.Forwarding, plan *replacementPlan, left run.PassedTarget) *run.Forwarding {
	next := run.Forwarding{Targets: f.Targets, RouteID: f.RouteID, Redact: f.Redact, Salt: nextSalt(f), ClusterID: f.ClusterID}
	if plan != nil && plan.Next != nil {
		next = *plan.Next
	}
	excluded := slices.Clone(f.Failover.Excluded)
	for i := range f.Targets {
		if i == f.Next || f.Refusals[i].Permanent {
			excluded = append(excluded, f.Targets[i].ClusterKey())
		}
	}
	next.Targets = slices.DeleteFunc(slices.Clone(next.Targets), func(t run.Target) bool {
		former := slices.ContainsFunc(f.Targets, func(u run.Target) bool { return u.ClusterKey() == t.ClusterKey() })
		return slices.Contains(excluded, t.ClusterKey()) || !former && f.Failover.Restrictions == nil
	})
	keepWithholding(f, next.Targets)
	next.Skipped = skippedByReplacement(f, plan, left)
	next.Given, next.Hops, next.Subcontracts = f.Given, f.Hops, f.Subcontracts
	next.ParentValues = f.ParentValues
	next.Restrictions = f.Restrictions
	next.KeepsDeadline = f.KeepsDeadline || f.AdoptedMS > 0
	next.Failover = &run.Failover{
		OnFailure: f.Failover.OnFailure, KeepsLost: f.Failover.KeepsLost,
		Earlier: f.Failover.Earlier + 1, Restrictions: f.Failover.Restrictions, Excluded: excluded,
	}
	return &next
}
