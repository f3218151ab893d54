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
	Obstacle obstacle `json:"obstacle,omitempty"`
	// Restrictions are those of the first run. Earlier releases don't store them, and a replacement
	// then goes only to targets that the lost run had.
	Restrictions *restrictions `json:"restrictions,omitempty"`
	// Excluded has the keys of the targets that earlier runs have lost, or that refused them for good.
	Excluded []string `json:"excluded,omitempty"`
	// ReplacedBy is the id of the run that has replaced this one.
	ReplacedBy string `json:"replaced_by,omitempty"`
}

// obstacle is the reason why a lost run is not replaced, as details.not_replaced names it.
type obstacle string

const (
	notOrigin      obstacle = "not_origin"
	callEnded      obstacle = "call_ended"
	neededApproval obstacle = "approval"
	gotAnswer      obstacle = "answer"
	calledAgent    obstacle = "called_agent"
	notRepeatable  obstacle = "not_repeatable"
	replacedTwice  obstacle = "replaced_twice"
	noTarget       obstacle = "no_target"
	noTime         obstacle = "no_time"
	noMoney        obstacle = "no_money"
	notAdmitted    obstacle = "refused"
)

// Error completes the sentence "It was not replaced, because".
func (o obstacle) Error() string {
	return map[obstacle]string{
		notOrigin:      "only the organisation that created a run replaces it",
		callEnded:      "the run that called it no longer waits for it",
		neededApproval: "it has asked for an approval, which may have been given",
		gotAnswer:      "one of its questions was answered",
		calledAgent:    "it has called another agent, whose approvals and effects are not known here",
		notRepeatable:  "the offer is not marked as repeatable",
		replacedTwice:  "its work has been replaced twice already",
		noTarget:       "its route has no other target that can take it",
		noTime:         "its time is over",
		noMoney:        "too little is left of its limit or of the tenant's budget",
		notAdmitted:    "the tenant is not active, or something that the run needs is gone",
	}[o]
}

// endLost fails a run whose peer is lost, and replaces it if its route says so and nothing is in
// the way. The error says which of the two has happened.
func (st *state) endLost(tx storage.Tx, f *Forwarding, plan *replacementPlan, eventID string, why *fault.Error) error {
	if f.Failover == nil {
		return st.endFailed(tx, eventID, why)
	}
	if err := st.abandonAccount(tx); err != nil { // what it has spent is not left for the replacement
		return err
	}
	runID := id.Derive(id.Run, eventID, 0)
	err := storage.Attempt(tx, func() error { return st.replace(tx, f, plan, runID) })
	if unreadable(err) { // the run has to end all the same
		err = notAdmitted
	}
	if o, ok := errors.AsType[obstacle](err); ok {
		why.Message += " It was not replaced, because " + o.Error() + "."
		return st.endFailed(tx, eventID, why.With("not_replaced", string(o)))
	}
	if err != nil {
		return err
	}
	f.Failover.ReplacedBy = runID
	if err := f.save(tx, st.keys); err != nil {
		return err
	}
	peer := f.Target().Organization
	by := tenancy.By{TenantID: st.tenantID, Principal: tenancy.NodePrincipal}
	err = by.Audit(tx, "run.replace", "run/"+st.runID, map[string]any{"replaced_by": runID, "organization": peer})
	if err != nil {
		return err
	}
	why.Message = peer + " was lost after it may have begun the run; whatever it reports from now on does not count. " +
		"The run was replaced by " + runID + ", so its work may be done twice."
	return st.endFailed(tx, eventID, why.With("replaced_by", runID))
}

// replace creates the run that takes the place of st, which is about to fail. The error is an
// obstacle if there may be none; the caller then has to undo the writes.
func (st *state) replace(tx storage.Tx, f *Forwarding, plan *replacementPlan, runID string) error {
	rec, err := readRecord(tx, st.keys)
	if err != nil {
		return err
	}
	left := *st // with the time that it has left
	left.resume(st.waitedMS(tx.Now()))
	options := *rec.Options
	options.TimeoutMS = left.DeadlineMS - tx.Now().UnixMilli()
	options.MaxWaitMS = min(options.MaxWaitMS, left.hardDeadline()-left.DeadlineMS)
	next := f.remaining(plan)
	switch {
	case st.Remote.in() || rec.Origin != "":
		return notOrigin
	case f.Failover.Obstacle != "":
		return f.Failover.Obstacle
	case f.Failover.Earlier >= maxReplacements:
		return replacedTwice
	case plan != nil && plan.Obstacle != "":
		return plan.Obstacle
	case len(next.Targets) == 0:
		return noTarget
	case options.TimeoutMS < minReplacementTime.Milliseconds():
		return noTime
	}
	tenant, err := tenancy.GetTenant(tx, st.tenantID)
	if err != nil {
		return err
	}
	if tenant.Status != tenancy.Active {
		return notAdmitted
	}
	a, err := st.replacementArgs(rec, next, runID)
	if err != nil {
		return err
	}
	heir := a.newState(tx, tenant, &options)
	heir.MaxWaitMS = left.hardDeadline() - left.DeadlineMS
	heir.HasWaited = true // so that its creator's rights are looked up again
	if err := heir.inheritRemainder(tx, st, &options, next.Targets); err != nil {
		return err
	}
	if err := heir.takeOver(tx, st, tenant, a.Files); err != nil {
		return err
	}
	if err := heir.append(tx, &event.Draft{ID: a.EventID, Type: event.RunCreated, Payload: event.Created()}); err != nil {
		return err
	}
	return a.write(tx, heir, &options, OutboundPeer{})
}

// replacementArgs returns the request for the replacement of st, whose record is rec. The idempotency
// key stays with st.
func (st *state) replacementArgs(rec *record, next *Forwarding, runID string) (*createArgs, error) {
	req, err := rec.request()
	if err != nil {
		return nil, err
	}
	copied := *rec
	copied.CreatedMS, copied.DeadlineMS, copied.Options = 0, 0, nil // write adds them
	copied.Replaces, copied.Key, copied.Keyed = st.runID, "", rec.Keyed || rec.Key != ""
	copied.Traceparent = event.WithSpan(rec.Traceparent, hashOf(runID)[:16])
	a := &createArgs{
		TenantID: st.tenantID, AgentID: st.AgentID, RunID: runID, EventID: id.Derive(id.Event, runID, 0),
		Principal: rec.Auth.Principal.ID, PolicyContext: rec.Auth.PolicyContext,
		Traceparent: copied.Traceparent, CorrelationID: rec.CorrelationID, Session: st.Session, Forwarding: next,
		Labels: req.Context.indexes(st.tenantID), Files: req.Input.fileIDs(),
	}
	a.Record, err = storage.Encode(&copied)
	return a, err
}

// inheritRemainder binds a replacement to the limits above the lost run, and sets in o what is left
// of that run's own. The error is noMoney if that is too little for all targets.
func (st *state) inheritRemainder(tx storage.Tx, lost *state, o *RunOptions, targets []Target) error {
	a, err := lost.readAccount(tx)
	if err != nil {
		return err
	}
	counters, err := lost.readCounters(tx, a)
	if err != nil {
		return err
	}
	above := new(account)
	for i, c := range counters {
		left := c.Limit
		for u := range cost + 1 {
			if c.Limit[u] == unlimited {
				continue
			}
			if left[u] = c.left(u); left[u] == 0 && c.Spent[u] > 0 {
				return noMoney
			}
		}
		if a.Shares[i].RunID == lost.runID {
			o.MaxTokens, o.MaxCostUSD = left.options()
		} else {
			above.Shares = append(above.Shares, a.Shares[i])
		}
	}
	if len(above.Shares) > 0 {
		if err := st.saveAccount(tx, above); err != nil {
			return err
		}
	}
	if err := st.addLimit(tx, o.limit()); err != nil {
		return err
	}
	for i := range targets {
		if ok, err := lost.couldAfford(tx, counters, a.Shares, &targets[i]); ok || err != nil {
			return err
		}
	}
	return noMoney
}

// couldAfford reports whether the counters and the tenant's budget have room for the price of another
// run like st at t. It reserves nothing.
func (st *state) couldAfford(tx storage.Tx, counters []*counter, shares []share, t *Target) (bool, error) {
	if !t.Terms.Priced() {
		return true, nil
	}
	undo := errors.New("run: the reservation was only tried")
	s, err := newSlice(shares, counters, t.Terms)
	if err == nil {
		err = storage.Attempt(tx, func() error {
			if err := st.reservePrice(tx, s, t.Organization, st.runID); err != nil {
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
func (st *state) takeOver(tx storage.Tx, lost *state, tenant *tenancy.Tenant, fileIDs []string) error {
	// The tenant has admitted the work already, so no quota refuses it now.
	if err := quota.HoldRun(tx, tenant, true); err != nil {
		return err
	}
	if err := quota.WakeRun(tx, st.tenantID); err != nil {
		return err
	}
	st.HasFiles = len(fileIDs) > 0
	if err := file.Keep(tx, st.tenantID, st.runID, fileIDs); err != nil {
		return err
	}
	if err := st.takeTurn(tx, lost); err != nil {
		return err
	}
	if lost.ParentID == "" {
		return st.takeChatCaller(tx, lost)
	}
	parent, call, err := lost.openCall(tx)
	if err != nil {
		return err
	}
	if call == nil || parent.CancelMS != 0 {
		return callEnded
	}
	st.ParentID, st.CallID, st.Generation = lost.ParentID, lost.CallID, lost.Generation
	tx.Set(parentPrefix(st.tenantID, st.ParentID)+st.listEntry(), nil)
	call.ChildRunID = st.runID
	return parent.saveCall(tx, call)
}

// takeTurn puts a replacement in the place of the lost run, which is then in no later turn's history.
func (st *state) takeTurn(tx storage.Tx, lost *state) error {
	if lost.ConversationID == "" {
		return nil
	}
	st.position = lost.position
	c, err := readConversation(tx, st.tenantID, st.ConversationID)
	if err != nil || c == nil || c.LastRunID != lost.runID {
		return err
	}
	c.LastRunID = st.runID
	tx.Set(c.runsPrefix(st.tenantID)+st.listEntry(), nil)
	return c.save(tx, st.tenantID, st.ConversationID)
}

// takeChatCaller copies what is known of the call of a model API that waits for the lost run.
func (st *state) takeChatCaller(tx storage.Tx, lost *state) error {
	c, err := findRecord[chatCaller](tx, lost.chatCaller())
	if err != nil || c == nil {
		return err
	}
	if c.CancelBy != "" {
		checkSoon(tx, st.keys)
	}
	return c.save(tx, st.keys)
}

// noteObstacle records that an executor's event rules out a replacement, if it does. An approval may
// be given at the executor after the connection is lost, so it is enough that one was asked for.
func (f *Forwarding) noteObstacle(tx storage.Tx, k keys, t event.Type, body []byte) error {
	if f.Failover == nil {
		return nil
	}
	switch t {
	case event.RunStarted:
		var terms *struct{ Repeatable bool }
		if json.Unmarshal(member(body, "terms"), &terms) == nil && terms != nil && !terms.Repeatable {
			return f.ruleOutReplacement(tx, k, notRepeatable)
		}
	case event.RunWaiting:
		w, err := remoteWait(body)
		if err != nil {
			return err
		}
		for _, c := range w.Calls {
			if Needs(c.Needs) == NeedsApproval {
				return f.ruleOutReplacement(tx, k, neededApproval)
			}
		}
		if slices.ContainsFunc(w.Calls, func(c payload.WaitingCall) bool { return Needs(c.Needs) == NeedsRun }) {
			return f.ruleOutReplacement(tx, k, calledAgent)
		}
	case event.ToolCallRequested:
		if member(body, "child_run_id") != nil || member(body, "calls_agent") != nil {
			return f.ruleOutReplacement(tx, k, calledAgent)
		}
	case event.ToolCallDecided:
		return f.ruleOutReplacement(tx, k, neededApproval)
	}
	return nil
}

// ruleOutReplacement records the first reason why the run must not be replaced.
func (f *Forwarding) ruleOutReplacement(tx storage.Tx, k keys, why obstacle) error {
	if f.Failover == nil || f.Failover.Obstacle != "" {
		return nil
	}
	f.Failover.Obstacle = why
	return f.save(tx, k)
}

// replacedBy returns the id of the run that has replaced st, or "".
func (st *state) replacedBy(r storage.Reader) (string, error) {
	if st.Status != Failed || !st.Remote.out() {
		return "", nil
	}
	f, err := readForwarding(r, st.keys)
	if err != nil || f.Failover == nil {
		return "", err
	}
	return f.Failover.ReplacedBy, nil
}

// readLatest is readState for the run that does the work of k now: k itself, or its last replacement.
func readLatest(r storage.Reader, k keys) (*state, error) {
	st, err := readState(r, k)
	for err == nil {
		if k.runID, err = st.replacedBy(r); k.runID == "" {
			break
		}
		next, failed := readState(r, k)
		if fault.Is(failed, fault.NotFound) { // it has expired
			break
		}
		st, err = next, failed
	}
	return st, err
}

// indexes returns the key prefixes of the indexes by label and by user that list a run with c.
func (c *Context) indexes(tenantID string) (prefixes []string) {
	for key, value := range c.Labels {
		prefixes = append(prefixes, labelKeys(tenantID, key, value)...)
	}
	if c.UserID != "" {
		prefixes = append(prefixes, userPrefix(tenantID, c.UserID))
	}
	slices.Sort(prefixes)
	return prefixes
}
