package run

import (
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// If its route says so, a run whose peer is lost is replaced: the command that fails it creates a
// new run, which is placed anew. The new run's record is a copy, so it has the same Constraints.

const (
	// maxReplacements limits how often the work of one request is started again.
	maxReplacements = 2
	// minReplacementTime is the least time that has to be left for a replacement.
	minReplacementTime = time.Second
)

// Failover is the part of a Forwarding that only runs have whose route replaces them.
type Failover struct {
	// Earlier is the number of runs that were replaced before this one.
	Earlier int `json:"earlier,omitempty"`
	// Obstacle is set once something has happened that must not happen twice.
	Obstacle Obstacle `json:"obstacle,omitempty"`
	// Restrictions are those of the first run. Earlier releases don't store them, and a replacement
	// then goes only to targets that the lost run had.
	Restrictions *Restrictions `json:"restrictions,omitempty"`
	// Excluded has the keys of the targets that earlier runs have lost, or that refused them for good.
	Excluded []string `json:"excluded,omitempty"`
	// ReplacedBy is the id of the run that has replaced this one.
	ReplacedBy string `json:"replaced_by,omitempty"`
}

// Obstacle is the reason why a lost run is not replaced, as details.not_replaced names it.
type Obstacle string

// The obstacles to a replacement.
const (
	ObstacleNotOrigin     Obstacle = "not_origin"
	ObstacleCallEnded     Obstacle = "call_ended"
	ObstacleApproval      Obstacle = "approval"
	ObstacleAnswer        Obstacle = "answer"
	ObstacleCalledAgent   Obstacle = "called_agent"
	ObstacleNotRepeatable Obstacle = "not_repeatable"
	ObstacleReplacedTwice Obstacle = "replaced_twice"
	ObstacleNoTarget      Obstacle = "no_target"
	ObstacleNoTime        Obstacle = "no_time"
	ObstacleNoMoney       Obstacle = "no_money"
	ObstacleRefused       Obstacle = "refused"
)

// Error completes the sentence "It was not replaced, because".
func (o Obstacle) Error() string {
	return map[Obstacle]string{
		ObstacleNotOrigin:     "only the organisation that created a run replaces it",
		ObstacleCallEnded:     "the run that called it no longer waits for it",
		ObstacleApproval:      "it has asked for an approval, which may have been given",
		ObstacleAnswer:        "one of its questions was answered",
		ObstacleCalledAgent:   "it has called another agent, whose approvals and effects are not known here",
		ObstacleNotRepeatable: "the offer is not marked as repeatable",
		ObstacleReplacedTwice: "its work has been replaced twice already",
		ObstacleNoTarget:      "its route has no other target that can take it",
		ObstacleNoTime:        "its time is over",
		ObstacleNoMoney:       "too little is left of its limit or of the tenant's budget",
		ObstacleRefused:       "the tenant is not active, or something that the run needs is gone",
	}[o]
}

// endLost fails a run whose peer is lost, and replaces it if its route says so and nothing is in
// the way. The error says which of the two has happened.
func endLost(tx storage.Tx, st *State, f *Forwarding, plan *replacementPlan, eventID string, why *fault.Error) error {
	if f.Failover == nil {
		return st.EndFailed(tx, eventID, why)
	}
	if err := st.AbandonAccount(tx); err != nil { // what it has spent is not left for the replacement
		return err
	}
	runID := id.Derive(id.Run, eventID, 0)
	err := storage.Attempt(tx, func() error { return replaceRun(tx, st, f, plan, runID) })
	if Unreadable(err) { // the run has to end all the same
		err = ObstacleRefused
	}
	if o, ok := errors.AsType[Obstacle](err); ok {
		why.Message += " It was not replaced, because " + o.Error() + "."
		return st.EndFailed(tx, eventID, why.With("not_replaced", string(o)))
	}
	if err != nil {
		return err
	}
	f.Failover.ReplacedBy = runID
	if err := st.SaveForwarding(tx, f); err != nil {
		return err
	}
	peer := f.Target().Organization
	by := tenancy.By{TenantID: st.TenantID, Principal: tenancy.NodePrincipal}
	err = by.Audit(tx, "run.replace", "run/"+st.RunID, map[string]any{"replaced_by": runID, "organization": peer})
	if err != nil {
		return err
	}
	why.Message = peer + " was lost after it may have begun the run; whatever it reports from now on does not count. " +
		"The run was replaced by " + runID + ", so its work may be done twice."
	return st.EndFailed(tx, eventID, why.With("replaced_by", runID))
}

// replaceRun creates the run that takes the place of st, which is about to fail. The error is an
// obstacle if there may be none; the caller then has to undo the writes.
func replaceRun(tx storage.Tx, st *State, f *Forwarding, plan *replacementPlan, runID string) error {
	rec, err := ReadRecord(tx, st.Keys)
	if err != nil {
		return err
	}
	left := *st // with the time that it has left
	left.Resume(st.CurrentWaitMS(tx.Now()))
	options := *rec.Options
	options.TimeoutMS = left.DeadlineMS - tx.Now().UnixMilli()
	options.MaxWaitMS = min(options.MaxWaitMS, left.HardDeadline()-left.DeadlineMS)
	next := remainingTargets(f, plan)
	switch {
	case st.Remote.FromPeer() || rec.Origin != "":
		return ObstacleNotOrigin
	case f.Failover.Obstacle != "":
		return f.Failover.Obstacle
	case f.Failover.Earlier >= maxReplacements:
		return ObstacleReplacedTwice
	case plan != nil && plan.Obstacle != "":
		return plan.Obstacle
	case len(next.Targets) == 0:
		return ObstacleNoTarget
	case options.TimeoutMS < minReplacementTime.Milliseconds():
		return ObstacleNoTime
	}
	tenant, err := tenancy.GetTenant(tx, st.TenantID)
	if err != nil {
		return err
	}
	if tenant.Status != tenancy.Active {
		return ObstacleRefused
	}
	a, err := replacementArgs(st, rec, next, runID)
	if err != nil {
		return err
	}
	heir := a.NewState(tx, tenant, &options)
	heir.MaxWaitMS = left.HardDeadline() - left.DeadlineMS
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
	return a.Write(tx, heir, &options, OutboundPeer{})
}

// replacementArgs returns the request for the replacement of st, whose record is rec. The idempotency
// key stays with st.
func replacementArgs(st *State, rec *Record, next *Forwarding, runID string) (*CreateArgs, error) {
	req, err := rec.DecodeRequest()
	if err != nil {
		return nil, err
	}
	copied := *rec
	copied.CreatedMS, copied.DeadlineMS, copied.Options = 0, 0, nil // write adds them
	copied.Replaces, copied.Key, copied.Keyed = st.RunID, "", rec.Keyed || rec.Key != ""
	copied.Traceparent = event.WithSpan(rec.Traceparent, Hash(runID)[:16])
	a := &CreateArgs{
		TenantID: st.TenantID, AgentID: st.AgentID, RunID: runID, EventID: id.Derive(id.Event, runID, 0),
		Principal: rec.Auth.Principal.ID, PolicyContext: rec.Auth.PolicyContext,
		Traceparent: copied.Traceparent, CorrelationID: rec.CorrelationID, Session: st.Session, Forwarding: next,
		Labels: ContextIndexes(&req.Context, st.TenantID), Files: req.Input.FileIDs(),
	}
	a.Record, err = storage.Encode(&copied)
	return a, err
}

// inheritRemainder binds a replacement to the limits above the lost run, and sets in o what is left
// of that run's own. The error is ObstacleNoMoney if that is too little for all targets.
func inheritRemainder(tx storage.Tx, st *State, lost *State, o *RunOptions, targets []Target) error {
	a, err := lost.ReadAccount(tx)
	if err != nil {
		return err
	}
	counters, err := lost.ReadCounters(tx, a)
	if err != nil {
		return err
	}
	above := new(Account)
	for i, c := range counters {
		left := c.Limit
		for u := range Cost + 1 {
			if c.Limit[u] == Unlimited {
				continue
			}
			if left[u] = c.Left(u); left[u] == 0 && c.Spent[u] > 0 {
				return ObstacleNoMoney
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
	if err := st.AddLimit(tx, LimitOf(o)); err != nil {
		return err
	}
	for i := range targets {
		if ok, err := couldAfford(tx, lost, counters, a.Shares, &targets[i]); ok || err != nil {
			return err
		}
	}
	return ObstacleNoMoney
}

// couldAfford reports whether the counters and the tenant's budget have room for the price of another
// run like st at t. It reserves nothing.
func couldAfford(tx storage.Tx, st *State, counters []*Counter, shares []Share, t *Target) (bool, error) {
	if !t.Terms.Priced() {
		return true, nil
	}
	undo := errors.New("run: the reservation was only tried")
	s, err := newSlice(shares, counters, t.Terms)
	if err == nil {
		err = storage.Attempt(tx, func() error {
			if err := reservePrice(tx, st, s, t.Organization, st.RunID); err != nil {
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
func takeOver(tx storage.Tx, st *State, lost *State, tenant *tenancy.Tenant, fileIDs []string) error {
	// The tenant has admitted the work already, so no quota refuses it now.
	if err := quota.HoldRun(tx, tenant, true); err != nil {
		return err
	}
	if err := quota.WakeRun(tx, st.TenantID); err != nil {
		return err
	}
	st.HasFiles = len(fileIDs) > 0
	if err := file.Keep(tx, st.TenantID, st.RunID, fileIDs); err != nil {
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
		return ObstacleCallEnded
	}
	st.ParentID, st.CallID, st.Generation = lost.ParentID, lost.CallID, lost.Generation
	tx.Set(ParentPrefix(st.TenantID, st.ParentID)+st.ListEntry(), nil)
	call.ChildRunID = st.RunID
	return parent.SaveCall(tx, call)
}

// takeTurn puts a replacement in the place of the lost run, which is then in no later turn's history.
func takeTurn(tx storage.Tx, st *State, lost *State) error {
	if lost.ConversationID == "" {
		return nil
	}
	st.Position = lost.Position
	c, err := ReadConversation(tx, st.TenantID, st.ConversationID)
	if err != nil || c == nil || c.LastRunID != lost.RunID {
		return err
	}
	c.LastRunID = st.RunID
	tx.Set(c.RunsPrefix(st.TenantID)+st.ListEntry(), nil)
	return c.Save(tx, st.TenantID, st.ConversationID)
}

// takeChatCaller copies what is known of the call of a model API that waits for the lost run.
func takeChatCaller(tx storage.Tx, st *State, lost *State) error {
	c, err := FindRecord[ChatCaller](tx, lost.ChatCallerKey())
	if err != nil || c == nil {
		return err
	}
	if c.CancelBy != "" {
		ScheduleCheckNow(tx, st.Keys)
	}
	return c.Save(tx, st.Keys)
}

// noteObstacle records that an executor's event rules out a replacement, if it does. An approval may
// be given at the executor after the connection is lost, so it is enough that one was asked for.
func noteObstacle(tx storage.Tx, f *Forwarding, k Keys, t event.Type, body []byte) error {
	if f.Failover == nil {
		return nil
	}
	switch t {
	case event.RunStarted:
		var terms *struct{ Repeatable bool }
		if json.Unmarshal(JSONMember(body, "terms"), &terms) == nil && terms != nil && !terms.Repeatable {
			return ruleOutReplacement(tx, f, k, ObstacleNotRepeatable)
		}
	case event.RunWaiting:
		w, err := remoteWait(body)
		if err != nil {
			return err
		}
		for _, c := range w.Calls {
			if Needs(c.Needs) == NeedsApproval {
				return ruleOutReplacement(tx, f, k, ObstacleApproval)
			}
		}
		if slices.ContainsFunc(w.Calls, func(c payload.WaitingCall) bool { return Needs(c.Needs) == NeedsRun }) {
			return ruleOutReplacement(tx, f, k, ObstacleCalledAgent)
		}
	case event.ToolCallRequested:
		if JSONMember(body, "child_run_id") != nil || JSONMember(body, "calls_agent") != nil {
			return ruleOutReplacement(tx, f, k, ObstacleCalledAgent)
		}
	case event.ToolCallDecided:
		return ruleOutReplacement(tx, f, k, ObstacleApproval)
	}
	return nil
}

// ruleOutReplacement records the first reason why the run must not be replaced.
func ruleOutReplacement(tx storage.Tx, f *Forwarding, k Keys, why Obstacle) error {
	if f.Failover == nil || f.Failover.Obstacle != "" {
		return nil
	}
	f.Failover.Obstacle = why
	return k.SaveForwarding(tx, f)
}

// ReplacedBy returns the id of the run that has replaced st, or "".
func (st *State) ReplacedBy(r storage.Reader) (string, error) {
	if st.Status != Failed || !st.Remote.ToPeer() {
		return "", nil
	}
	f, err := ReadForwarding(r, st.Keys)
	if err != nil || f.Failover == nil {
		return "", err
	}
	return f.Failover.ReplacedBy, nil
}

// ReadLatest is ReadState for the run that does the work of k now: k itself, or its last replacement.
func ReadLatest(r storage.Reader, k Keys) (*State, error) {
	st, err := ReadState(r, k)
	for err == nil {
		if k.RunID, err = st.ReplacedBy(r); k.RunID == "" {
			break
		}
		next, failed := ReadState(r, k)
		if fault.Is(failed, fault.NotFound) { // it has expired
			break
		}
		st, err = next, failed
	}
	return st, err
}

// ContextIndexes returns the key prefixes of the indexes by label and by user that list a run with c.
func ContextIndexes(c *Context, tenantID string) (prefixes []string) {
	for key, value := range c.Labels {
		prefixes = append(prefixes, LabelKeys(tenantID, key, value)...)
	}
	if c.UserID != "" {
		prefixes = append(prefixes, UserPrefix(tenantID, c.UserID))
	}
	slices.Sort(prefixes)
	return prefixes
}
