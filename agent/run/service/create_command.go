package service

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/queue"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/allowance"
	"github.com/nexixai/agentos/agent/run/internal/byprincipal"
	"github.com/nexixai/agentos/agent/run/internal/note"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/internal/trail"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// CreateArgs is a create request, already validated, hashed and encoded by the caller, so that the writer has little left to do.
type CreateArgs struct {
	TenantID  string `json:"tenant_id"`
	AgentID   string `json:"agent_id"`
	RunID     string `json:"run_id"`
	EventID   string `json:"event_id"`
	Principal string `json:"principal"`
	// Key is the store key of the idempotency record, or "" for none. Hash identifies equal requests.
	Key  string `json:"key"`
	Hash string `json:"hash"`
	// Record is the run's record as a JSON object, without what the writer adds (see record).
	Record json.RawMessage `json:"record"`
	// Options are the options in the request; Given says which of them were set.
	Options run.RunOptions   `json:"options"`
	Given   run.GivenOptions `json:"given"`
	// Labels are the key prefixes of the indexes by label and by user that the run is added to.
	Labels        []string              `json:"labels"`
	PolicyContext tenancy.PolicyContext `json:"policy_context"`
	Traceparent   string                `json:"traceparent"`
	CorrelationID string                `json:"correlation_id"`
	// StackID and Region are those of the node that received the request. Session is set if that node has a free worker.
	StackID string `json:"stack_id"`
	Region  string `json:"region"`
	Session string `json:"session"`
	// Peer is the trust domain that the run came from, or "" for a run of this organisation.
	Peer string `json:"peer,omitempty"`
	// Wanted is the node of this cluster that was requested by name. It gets the run if it has a free worker.
	Wanted string `json:"wanted,omitempty"`
	// Forwarding, if set, says that the run goes to another organisation.
	Forwarding *run.Forwarding `json:"away,omitempty"`
	// Route is set if a route has placed the run in this cluster.
	Route *run.LocalRoute `json:"route,omitempty"`
	// Conversation is set if the run is a turn of one. CancelID is the id for the event that cancels the turn before, and Continues says that
	// the run was placed as one that has earlier turns.
	Conversation *run.Conversation `json:"conversation,omitempty"`
	CancelID     string            `json:"cancel_id,omitempty"`
	Continues    bool              `json:"continues,omitempty"`
	// HasMessages says that the input is a list of messages, which name Files.
	HasMessages bool     `json:"has_messages,omitempty"`
	Files       []string `json:"files,omitempty"`
	// Limited is Constraints.Limited. Together is how many children of the run's parent may spend at a time.
	Limited  bool `json:"limited,omitempty"`
	Together int  `json:"together,omitempty"`
	// OfferID is set if the receiving node can send the run immediately. The run is then created and offered in one command, and
	// OfferID is the id of the offer's event.
	OfferID string `json:"offer_id,omitempty"`
	// Screened takes the place of OfferID for a run to which rules apply.
	Screened FirstOffer `json:"screened,omitzero"`
	// Candidate is Meta.Candidate, and ReplayOf the source of a replay.
	Candidate *agent.Agent `json:"candidate,omitempty"`
	ReplayOf  string       `json:"replay_of,omitempty"`
	// ResumeOf is Meta.ResumeOf.
	ResumeOf string `json:"resume_of,omitempty"`
	// RetryOf and Succeeds are those of Meta.
	RetryOf  string `json:"retry_of,omitempty"`
	Succeeds string `json:"succeeds,omitempty"`
	// Retries and EventMayRetry are those of Meta. InputHash selects the run's repeat.InputIndex.
	Retries       string `json:"retries,omitempty"`
	EventMayRetry bool   `json:"event_may_retry,omitempty"`
	InputHash     string `json:"input_hash,omitempty"`
	// ConfirmRepeat is Meta.ConfirmRepeat.
	ConfirmRepeat *bool `json:"confirm_repeat,omitempty"`

	// PersonWaitMS is the run's state.State.PersonWaitMS. It is set by Admit, or inherited.
	PersonWaitMS int64 `json:"-"`

	source   *state.State // of a resumed run, set by Admit
	request  []byte       // the member of Record, set by Prepare
	sendable bool         // set by Place if this node can send the run immediately
	carried  *agent.Agent // set by Admit if the run keeps its definition
}

// StoredRequest returns the request of prepared arguments as it will be read from the run's record.
func (a *CreateArgs) StoredRequest() (run.Request, error) {
	rec := state.Record{Request: a.request, Options: &a.Options, Traceparent: a.Traceparent}
	return rec.DecodeRequest()
}

// created is the result of a create command.
type created struct {
	RunID    string `json:"run_id"`
	Replayed bool   `json:"replayed"`
	// The following fields are the writer's decisions, set only if the run was created now.
	CreatedMS  int64          `json:"created_ms"`
	DeadlineMS int64          `json:"deadline_ms"`
	Options    run.RunOptions `json:"options"`
	StackID    string         `json:"stack_id"`
	// Waits is set if the run waits for its turn in a conversation.
	Waits bool `json:"waits,omitempty"`
}

// evalCreate evaluates a create command: it checks whether the run is allowed, and writes everything that belongs to it.
func (c *Commands) evalCreate(tx storage.Tx, a CreateArgs) (created, error) {
	k := state.KeysOf(a.TenantID, a.RunID)
	if raw, err := tx.Get(k.StateKey()); err != nil {
		return created{}, err
	} else if raw != nil { // a retry, because the first answer was lost
		return created{RunID: a.RunID, Replayed: true}, nil
	}
	tenant, err := c.tenants.Tenant(tx, a.TenantID)
	if err != nil {
		return created{}, err
	}
	if tenant.Status != tenancy.Active {
		return created{}, ErrTenantDisabled()
	}
	if former, err := findByKey(tx, &a); err != nil || former != "" {
		return created{RunID: former, Replayed: true}, err
	}
	options, err := c.Admit(tx, &a)
	if err != nil {
		return created{}, err
	}
	overrules, err := a.linkRepeat(tx)
	if err != nil {
		return created{}, err
	}
	turn, err := a.findTurn(tx)
	if err != nil {
		return created{}, err
	}
	admit := quota.AdmitRun
	if turn != nil && turn.before != nil {
		admit = quota.AdmitWaitingRun
	} else if err := budget.CheckRun(tx, a.TenantID, budget.Subject{Per: budget.Principal, ID: a.Principal}); err != nil {
		return created{}, err
	}
	if err := admit(tx, tenant); err != nil {
		return created{}, err
	}
	st := a.NewState(tx, tenant, &options)
	st.RepeatedLater = overrules // a confirmation holds for one attempt
	if err := st.Append(tx, &event.Draft{ID: a.EventID, Type: event.RunCreated, Payload: event.Created()}); err != nil {
		return created{}, err
	}
	if a.Key != "" {
		tx.Set(a.Key, []byte(a.Hash+a.RunID))
	}
	if err := a.releaseEarlierEvent(tx); err != nil {
		return created{}, err
	}
	if err := st.KeepFiles(tx, a.Files); err != nil {
		return created{}, err
	}
	if err := st.AddLimit(tx, allowance.LimitOf(&options)); err != nil {
		return created{}, err
	}
	if err := turn.join(tx, &a, st); err != nil {
		return created{}, err
	}
	if err := a.Write(tx, st, &options, c.peer); err != nil {
		return created{}, err
	}
	done := created{
		RunID: a.RunID, CreatedMS: st.CreatedMS, DeadlineMS: st.DeadlineMS, Options: options, StackID: st.StackID, Waits: st.Phase() == state.AwaitingTurn,
	}
	return done, turn.interrupt(tx, &a, c.peer)
}

// NewState returns the state of the new run, with an empty journal.
func (a *CreateArgs) NewState(tx storage.Tx, tenant *tenancy.Tenant, o *run.RunOptions) *state.State {
	st := &state.State{
		Keys: state.KeysOf(a.TenantID, a.RunID), AgentID: a.AgentID, Traceparent: a.Traceparent, Region: a.PolicyContext.Region,
		CreatedMS: tx.Now().UnixMilli(), Weight: weight(tenant.PlanTier),
	}
	st.SetOptions(o)
	st.PersonWaitMS = a.PersonWaitMS

	st.Effects = state.NoEffects
	if a.source != nil {
		st.Effects = a.source.Effects
	}

	if a.Forwarding != nil {
		st.MaxWaitMS = a.Forwarding.MaxWaitMS(o)
	}
	return st
}

// Write stores a new run, whose journal has been written, and gives it to whoever is to work on it.
func (a *CreateArgs) Write(tx storage.Tx, st *state.State, o *run.RunOptions, peer Peer) error {
	rec, err := a.encodeRecord(st, o)
	if err != nil {
		return err
	}
	tx.Set(st.RecordKey(), rec)
	if err := st.CountPartySlot(tx); err != nil {
		return err
	}
	if err := a.WriteDefinition(tx, st); err != nil {
		return err
	}
	if a.ResumeOf != "" {
		if err := st.Continue(tx, a.ResumeOf); err != nil {
			return err
		}
	}
	if err := a.linkRetry(tx, st); err != nil {
		return err
	}
	if err := byprincipal.Add(tx, st, a.Principal); err != nil {
		return err
	}
	entry := st.ListEntry()
	tx.Set(state.ListPrefix(st.TenantID)+entry, nil)
	tx.Set(state.AgentPrefix(st.TenantID, st.AgentID)+entry, nil)
	for _, prefix := range a.Labels {
		tx.Set(prefix+entry, nil)
	}
	if err := st.ScheduleCheck(tx); err != nil {
		return err
	}
	if err := a.start(tx, st, peer); err != nil {
		return err
	}
	st.Save(tx)
	if a.isCheck() {
		return deleteOldChecks(tx, a.TenantID)
	}
	return recordCreate(tx, a, st)
}

// start forwards a new run, or leases or queues it in this cluster, unless it is parked.
func (a *CreateArgs) start(tx storage.Tx, st *state.State, peer Peer) error {
	switch {
	case st.Phase() != state.Active && a.Forwarding == nil:
		return nil
	case st.Phase() != state.Active:
		return peer.Hold(tx, st, a.Forwarding)
	case a.Forwarding != nil:
		return peer.Begin(tx, st, a.Forwarding, a.Session, cmp.Or(a.Screened, FirstOffer{EventID: a.OfferID}))
	}
	session := a.Session
	if a.Wanted != "" {
		wanted, err := queue.CurrentSession(tx, a.Wanted)
		if err != nil {
			return err
		}
		session = wanted
	}
	return state.LeaseOrQueue(tx, st, session)
}

// findByKey returns the id of the run that was created with the same idempotency key, or "" if there is none. The key's record
// consists of the request's hash followed by the run's id, and lives as long as the run.
// The failed run that a retries doesn't count, and neither does the run that a succeeds.
func findByKey(tx storage.Reader, a *CreateArgs) (runID string, err error) {
	if a.Key == "" {
		return "", nil
	}
	raw, err := tx.Get(a.Key)
	if err != nil || raw == nil {
		return "", err
	}
	if len(raw) <= len(a.Hash) || string(raw[:len(a.Hash)]) != a.Hash {
		return "", fault.New(fault.Conflict, "The idempotency key was already used for a different request; use a new key.").With("field", "idempotency_key")
	}

	runID = string(raw[len(a.Hash):])
	if runID == a.Succeeds {
		return "", nil
	}
	if runID != a.RetryOf {
		return runID, nil
	}

	failed, err := abandonedAttempt(tx, state.KeysOf(a.TenantID, runID), nil)
	if err != nil || failed != nil {
		return "", err
	}
	return runID, nil // somebody has resumed or retried it meanwhile
}

// Admit checks that the agent exists and that the run can be executed here, and returns the complete options.
func (c *Commands) Admit(r storage.Reader, a *CreateArgs) (_ run.RunOptions, err error) {
	if a.source, err = a.admitSource(r); err != nil {
		return run.RunOptions{}, err
	}
	if a.Forwarding != nil { // the executor has its own defaults, but a local agent's limits bind the run anywhere
		own, err := c.runDefaults(r, a)
		return a.Given.Complete(a.Options, agent.RunDefaults{MaxCostUSD: own.MaxCostUSD, MaxTokens: own.MaxTokens}), err
	}
	if a.isCheck() {
		return a.Given.Complete(a.Options, agent.RunDefaults{}), regional(r, a.PolicyContext.Region, a.Region)
	}
	ag, err := c.admitDefinition(r, a)
	if err != nil {
		return run.RunOptions{}, err
	}
	defaults, err := agent.ParseRunDefaults(ag.RunDefaults)
	if err != nil {
		return run.RunOptions{}, err
	}
	if err := regional(r, a.PolicyContext.Region, a.Region); err != nil {
		return run.RunOptions{}, err
	}

	if a.getsPersonWait(r, defaults) {
		a.PersonWaitMS = run.DefaultPersonWait.Milliseconds()
	}
	return a.Given.Complete(a.Options, defaults), nil
}

// getsPersonWait reports whether run.DefaultPersonWait applies. A retry or a resumption repeats the timeout
// of its source, which doesn't make that timeout the whole time.
func (a *CreateArgs) getsPersonWait(r storage.Reader, defaults agent.RunDefaults) bool {
	if a.Given&run.GivenWait != 0 || defaults.MaxWaitMS != nil {
		return false
	}
	if a.Given&run.GivenTimeout == 0 {
		return true
	}

	sourceID := cmp.Or(a.ResumeOf, a.Retries)
	if sourceID == "" {
		return false
	}
	source, err := state.ReadState(r, state.KeysOf(a.TenantID, sourceID))
	return err == nil && source.PersonWaitMS > 0
}

// runDefaults returns the defaults of the run's agent, or none if this cluster doesn't have it.
func (c *Commands) runDefaults(r storage.Reader, a *CreateArgs) (none agent.RunDefaults, err error) {
	own, err := c.agents.Agent(r, a.TenantID, a.AgentID)
	if fault.Is(err, fault.NotFound) {
		return none, nil
	}
	if err != nil {
		return none, err
	}
	return agent.ParseRunDefaults(own.RunDefaults)
}

// regional refuses a run that is restricted to a region in which this cluster has no node.
func regional(r storage.Reader, region, asked string) error {
	if region == "" || region == asked {
		return nil
	}
	found := false
	err := queue.EachSession(r, func(s *queue.Session) bool {
		found = s.Region == region
		return !found
	})
	if err == nil && !found {
		err = fault.New(fault.UnsupportedCapability,
			"The run is restricted to region %s, but this cluster has no node in that region.", region).
			With("missing", []string{"region:" + region}).With("candidates", []string{})
	}
	return err
}

// weight returns a tenant's share of the workers relative to other waiting tenants.
func weight(planTier string) int {
	switch planTier {
	case "enterprise":
		return 4
	case "standard":
		return 2
	}
	return 1
}

// encodeRecord completes a.Record with what the writer has decided, which it puts in front.
func (a *CreateArgs) encodeRecord(st *state.State, o *run.RunOptions) ([]byte, error) {
	head, err := json.Marshal(struct {
		CreatedMS  int64           `json:"created_ms"`
		DeadlineMS int64           `json:"deadline_ms"`
		Options    *run.RunOptions `json:"options"`
		Route      *run.LocalRoute `json:"route,omitempty"`
	}{st.CreatedMS, st.DeadlineMS, o, a.Route})
	if err != nil {
		return nil, fmt.Errorf("run: failed to encode record: %w", err)
	}
	head[len(head)-1] = ','
	return append(head, a.Record[1:]...), nil
}

// recordCreate writes the audit record of a run's creation.
func recordCreate(tx storage.Tx, a *CreateArgs, st *state.State) error {
	subject := trail.Run{
		TenantID: a.TenantID, RunID: a.RunID, AgentID: a.AgentID, ParentID: st.ParentID, PreviousID: st.Previous,
		Principal: a.Principal, CorrelationID: a.CorrelationID, Policy: a.PolicyContext, FileIDs: a.Files,
	}
	return subject.RecordCreation(tx, &trail.Creation{
		From: a.Peer, ReplayOf: a.ReplayOf, ResumeOf: a.ResumeOf, Candidate: a.Candidate != nil, Forwarding: a.Forwarding,
	})
}

// checkKept is how long a check's run is kept at least.
const checkKept = time.Minute

func (a *CreateArgs) isCheck() bool { return a.AgentID == run.CheckAgent && a.Peer != "" }

// deleteOldChecks deletes a few of a tenant's ended runs of CheckAgent. Every new one calls it, so
// their number is bounded by the rate at which they are accepted.
func deleteOldChecks(tx storage.Tx, tenantID string) error {
	const most = 4
	prefix := state.AgentPrefix(tenantID, run.CheckAgent)
	var entries []string
	span := storage.Range{From: prefix, To: prefix + state.SortableMS(tx.Now().Add(-checkKept).UnixMilli())}
	err := tx.Scan(span, func(key string, _ []byte) bool {
		entries = append(entries, strings.Clone(key[len(prefix):]))
		return len(entries) < most
	})
	if err != nil {
		return err
	}
	for _, entry := range entries {
		old := ExpiredRun{Entry: entry}
		st, err := state.ReadState(tx, state.KeysOf(tenantID, old.ID()))
		if state.Unreadable(err) || err == nil && !st.IsCheck() {
			continue
		}
		if err != nil {
			return err
		}
		in, err := state.ReadInbound(tx, st.Keys)
		if err != nil {
			return err
		}
		rec, err := state.ReadRecord(tx, st.Keys)
		if err != nil {
			return err
		}

		old.Lists = []string{prefix, state.StatusPrefix(tenantID, st.Status), byprincipal.Prefix(tenantID, rec.Auth.Principal.ID)}
		old.Known = note.Key(&in.Origin, st.RunID)
		if _, err := DeleteRuns(tx, tenantID, []ExpiredRun{old}); err != nil {
			return err
		}
	}
	return nil
}
