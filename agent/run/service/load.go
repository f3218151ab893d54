package service

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Work is everything a worker needs to begin or continue a run.
type Work struct {
	run.Assignment
	Journal []event.Envelope // whole, in order
	// Inherited has the journals of the runs that this one resumes, one after the other.
	Inherited []event.Envelope
	// History has what the run's model gets of the conversation before the run.
	History history.History
	// PartnerTurn says that the conversation is a partner's, and that its history is in the input instead.
	PartnerTurn bool
	// Terms are those of the offer under which a partner's run was accepted, or nil.
	Terms *negotiation.Terms
	// Withheld is set for a partner's run whose work the partner may not see, and for the runs below it.
	Withheld bool
	// PrivateMemory is set for a partner's run under an offer, and for the runs below it. They share
	// no memory with other runs but the SharedNamespaces that the offer has now.
	PrivateMemory    bool
	SharedNamespaces []string
	// TooLate is set for a partner's run that must fail without being begun; see query.TooLate.
	TooLate bool
	// FixedSchema is set for a partner's run whose answer must also fit its agent's output schema.
	FixedSchema bool
	// Contacts are those of the offer of the partner's run that this one is, or is below.
	Contacts []string
	// RefinedFees is set for a partner's run that is billed under that feature, and for the runs below it.
	RefinedFees bool
	// LimitSources says where the run's limits were set.
	LimitSources run.LimitSources
	// FirstOrigin and AddedScopes are those of the partner's run that this one is, or is below.
	FirstOrigin string
	AddedScopes []tenancy.Scope
	// Caller is whom the run works for, or nil if the partner's run above it can't be read.
	Caller *caller.Caller
	// Turns has what vendors want back of the answers in the journal.
	Turns []run.Turn
	// Reserved is the reservation for the model call that is still open in the journal, or nil if there is none.
	Reserved *quota.Reservation
	// Unsent are the open calls of the journal for which the run has moved here.
	Unsent []run.UnsentCall
	// Moved says that the run has moved here, with or without such calls.
	Moved bool
	// CanPark is set if the run may leave calls to others. Open are those calls that have no outcome yet, and Approved has the digests of
	// the calls that were approved, by their ids.
	CanPark bool
	// NoQuestions is set for a run below a peer's if its questions would not reach that peer's people.
	NoQuestions bool
	Open        []run.WaitingCall
	Approved    map[string]string
	// Questions has what the tools want back that have asked something, by the ids of their calls.
	Questions map[string]json.RawMessage
	// ToolContexts has the contexts of outside agents in the run's conversation; nil without a conversation.
	ToolContexts map[string]json.RawMessage
	// Source and SourceJournal are those of the run that a replay repeats.
	Source        *run.Assignment
	SourceJournal []event.Envelope
}

// ReadAssignment reads the run's record.
func ReadAssignment(r storage.Reader, st *state.State) (a run.Assignment, err error) {
	rec, err := state.ReadRecord(r, st.Keys)
	if err != nil {
		return a, err
	}
	req, err := rec.DecodeRequest()
	if err != nil {
		return a, err
	}
	a = run.Assignment{
		Lease: st.Lease(), AgentID: rec.AgentID, Auth: rec.Auth, Request: req, Traceparent: rec.Traceparent,
		CorrelationID: rec.CorrelationID, CreatedAt: state.TimeOf(rec.CreatedMS), Deadline: state.TimeOf(st.DeadlineMS),
		Origin: rec.Origin, Waited: hasWaited(st, time.Now()), StartedRemotely: st.Remote.ToPeer() && st.StartedMS != 0,
	}
	a.Child = st.ParentID != ""
	a.Person = rec.Person
	a.BacklogExempt = rec.BacklogExempt || a.Child || st.ResumeOf != ""
	a.Auth.HomeTenantID, a.Chain = rec.HomeTenantID, rec.Chain
	a.Candidate, a.Replay = st.Candidate, rec.Replay
	if a.Definition, err = st.ReadDefinition(r); err != nil {
		return a, err
	}
	if st.HasAccount {
		account, err := st.ReadAccount(r)
		if err != nil {
			return a, err
		}
		a.Limited, a.Priced = len(account.Shares) > 0, account.Sale != nil
	}
	if st.Remote.FromPeer() && a.Origin == "" {
		in, err := state.ReadInbound(r, st.Keys)
		if err != nil {
			return a, err
		}
		a.Origin = in.Name()
	}
	if a.Origin != "" {
		a.BuyerID, err = st.BuyerID(r)
	}
	return a, err
}

// Load reads what a worker needs from this node's copy of the store. The error is fault.Conflict if l is no longer the run's
// lease.
func (s *Service) Load(ctx context.Context, l run.Lease) (*Work, error) {
	k, w := state.KeysOf(l.TenantID, l.RunID), new(Work)
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := history.ReadLeased(r, l)
		if err != nil {
			return err
		}
		if w.Assignment, err = ReadAssignment(r, st); err != nil {
			return err
		}
		w.Unsent = st.Moves.Unsent
		w.Moved = st.Moves.Moving
		if st.Reserved != "" {
			if w.Reserved, err = quota.GetReservation(r, k.TenantID, st.Reserved); err != nil {
				return err
			}
		}
		if st.Summary.ModelCalls > 0 {
			if w.Turns, err = k.ReadTurns(r); err != nil {
				return err
			}
		}
		if st.Remote.FromPeer() {
			in, err := state.ReadInbound(r, k)
			if err != nil {
				return err
			}
			w.Terms = in.Terms
			if w.TooLate, err = query.TooLate(r, st, in, time.Now()); err != nil {
				return err
			}
			if w.Sold, err = s.soldDefinition(r, st, in); err != nil {
				return err
			}
		}
		if w.LimitSources, err = st.LimitSources(r); err != nil {
			return err
		}
		if err := s.readRestrictions(r, st, w); err != nil {
			return err
		}
		if err := readOutside(r, st, w); err != nil {
			return err
		}
		if w.ToolContexts, err = toolContexts(r, st); err != nil {
			return err
		}
		if w.History, err = history.Resume(r, st, w.Auth.PolicyContext, false); err != nil {
			return err
		}
		if w.PartnerTurn, err = history.IsPartnerTurn(r, st); err != nil {
			return err
		}
		if err := w.readInherited(r, st); err != nil {
			return err
		}
		w.Journal, err = readJournal(r, k, 0, st.Sequence)
		return err
	})
	return w, err
}

// readRestrictions reads what follows from the run's origin. A replay has those of its source, so
// that its model sees the same tools and results.
func (s *Service) readRestrictions(r storage.Reader, st *state.State, w *Work) (err error) {
	a := &w.Assignment
	if st.ReplayOf != "" {
		if st, err = w.readSource(r, st); err != nil {
			return err
		}
		a = w.Source
	}
	w.CanPark = !st.Remote.FromPeer() || st.Remote.MayWait()
	w.NoQuestions = a.Origin != "" && st.ParentID != "" && !a.Chain.LiftsCalls()
	if w.Withheld, err = s.queries.IsWithheld(r, st); err != nil {
		return err
	}
	root, in, err := st.InboundRoot(r)
	switch w.Caller = s.callerOf(a, in); {
	case in != nil:
		w.PrivateMemory, w.FirstOrigin, w.AddedScopes = in.PrivateMemory, in.FirstOriginName(), in.AddedScopes
		w.FixedSchema = in.FixedSchema && st.ParentID == ""
		w.RefinedFees = in.RefinedFees
		w.Contacts = in.Contacts
	case a.Origin != "": // an orphan, which is being canceled, gets nobody's memory
		w.PrivateMemory, w.FirstOrigin = true, a.RunID
	}
	if in != nil && s.peerings != nil {
		var limited bool
		w.SharedNamespaces, limited, err = s.peerings.SharedNamespaces(r, &in.Origin, root.TenantID, root.AgentID)
		w.PrivateMemory = w.PrivateMemory || limited
	}
	return err
}

// callerOf returns whom a run works for. in is the record of the partner's run that it is or is below, or nil.
func (s *Service) callerOf(a *run.Assignment, in *state.InboundRecord) *caller.Caller {
	c := &caller.Caller{
		Organization: s.org, TenantID: a.TenantID, PrincipalID: a.Auth.Principal.ID, UserID: a.Request.Context.UserID, AgentID: a.AgentID,
	}
	if in != nil {
		c.Organization, c.TenantID, c.TrustDomain, c.Via = in.Organization, in.TenantID, in.TrustDomain, in.Via
		if c.FirstOrigin = in.FirstOriginName(); c.FirstOrigin != "" {
			c.PrincipalID = c.FirstOrigin + "/" + c.PrincipalID
		}
	} else if a.Origin != "" {
		return nil
	}
	return c
}

// LoadNews reads what others have done to a run since its journal had after events: Journal has those that follow, and Open, Approved and
// Questions are set. Everything else is as Load has read it. The error is fault.Conflict if l is no longer the run's lease.
func (s *Service) LoadNews(ctx context.Context, l run.Lease, after uint64) (*Work, error) {
	k, w := state.KeysOf(l.TenantID, l.RunID), new(Work)
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := history.ReadLeased(r, l)
		if err != nil {
			return err
		}
		if err := readOutside(r, st, w); err != nil {
			return err
		}
		w.Journal, err = readJournal(r, k, min(after, st.Sequence), st.Sequence)
		return err
	})
	return w, err
}

// readOutside reads what a worker has to know of the calls that get their outcomes from outside.
func readOutside(r storage.Reader, st *state.State, w *Work) error {
	calls, err := st.ReadCalls(r)
	if len(calls) > 0 {
		w.Approved, w.Questions = make(map[string]string), make(map[string]json.RawMessage)
	}
	for _, c := range calls {
		switch {
		case c.IsOpen():
			w.Open = append(w.Open, c.Waiting())
		case c.Answered():
			w.Questions[c.ID] = c.Question
		case c.Resolved.Decision == run.Approve:
			w.Approved[c.ID] = c.Digest
		}
	}
	return err
}

// readJournal reads the events of a run that follow after, up to last.
func readJournal(r storage.Reader, k state.Keys, after, last uint64) ([]event.Envelope, error) {
	journal := make([]event.Envelope, 0, last-after)
	err := k.ReadEvents(r, after+1, last, func(v *event.View) error {
		journal = append(journal, v.Envelope())
		return nil
	})
	return journal, err
}
