package query

import (
	"bytes"
	"context"
	"encoding/json"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Journal is what receivers outside of the cluster are told of a run.
type Journal struct {
	Run *run.Run
	// Traceparent has the run's trace and its own span. ParentSpan is the span that caused the run, or "" if the trace begins with it.
	Traceparent, ParentSpan string
	// Elsewhere says that another organisation executes the run, so that the steps in the journal are its own.
	Elsewhere bool
	// Events are the envelopes, each on one line.
	Events [][]byte
	// Sequence is that of the run's newest event, which Events may not reach.
	Sequence uint64
	// PrincipalID is who created the run.
	PrincipalID string
	// Origin is Subject.Origin, and UserHash the keyed hash of the subject's user, or "".
	Origin, UserHash string
	// OriginTime is that of the function OriginTime.
	OriginTime time.Time
	// ChargeUSD is set by JournalWithCharge, for an ended run that was sold or bought at a price.
	ChargeUSD *float64
}

// Journal reads a run and its journal up to an event. The error is fault.NotFound if the run has been deleted.
func (s *Service) Journal(ctx context.Context, tenantID, runID string, last uint64) (*Journal, error) {
	return s.journal(ctx, tenantID, runID, last, false)
}

// JournalWithCharge is like Journal, and also reads the run's charge.
func (s *Service) JournalWithCharge(ctx context.Context, tenantID, runID string, last uint64) (*Journal, error) {
	return s.journal(ctx, tenantID, runID, last, true)
}

// readCharge returns the amount for which an ended run was sold or, failing that, bought. It is nil without a price.
func readCharge(r storage.Reader, st *state.State, bought bool) (*float64, error) {
	account, err := st.ReadAccount(r)
	switch {
	case err != nil:
		return nil, err
	case account.Sale != nil:
		charge, err := st.SaleCharge(r, account.Sale)
		return new(money.USD(int64(charge.Amount))), err
	case bought:
		return new(money.USD(st.ChargeNUSD)), nil
	}
	return nil, nil
}

func (s *Service) journal(ctx context.Context, tenantID, runID string, last uint64, withCharge bool) (*Journal, error) {
	k, j := state.KeysOf(tenantID, runID), new(Journal)
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, err := state.ReadState(r, k)
		if err != nil {
			return err
		}
		rec, err := state.ReadRecord(r, k)
		if err != nil {
			return err
		}
		if j.Run, err = ReadRun(r, k, true); err != nil {
			return err
		}
		if withCharge && st.Status.Final() {
			if j.ChargeUSD, err = readCharge(r, st, j.Run.Placement.Priced); err != nil {
				return err
			}
		}

		if err := j.setOwner(r, st, rec); err != nil {
			return err
		}

		j.Sequence = st.Sequence
		j.PrincipalID = rec.Auth.Principal.ID
		j.Traceparent, j.ParentSpan, j.Elsewhere = rec.Traceparent, rec.ParentSpan, st.Remote.ToPeer()
		if j.ParentSpan == "" && st.ParentID != "" { // an old run has the span of the call that created it
			j.ParentSpan = event.SpanOf(rec.Traceparent)
			j.Traceparent = event.WithSpan(rec.Traceparent, run.Hash(runID)[:16])
		}
		return event.Read(r, tenantID, runID, 1, min(last, st.Sequence), func(_ uint64, raw []byte) bool {
			j.Events = append(j.Events, bytes.Clone(raw))
			return true
		})
	})
	return j, err
}

func (j *Journal) setOwner(r storage.Reader, st *state.State, rec *state.Record) error {
	subject, err := SubjectOf(r, st, rec, j.Run.Context.UserID)
	j.Origin = subject.Origin
	if err == nil {
		j.OriginTime, err = OriginTime(r, st)
	}
	if err != nil || subject.UserID == "" {
		return err
	}

	tenant, err := tenancy.GetTenant(r, st.TenantID)
	if err == nil {
		j.UserHash = tenant.UserHash(subject.Origin, subject.UserID)
	}
	return err
}

// DeclareExports declares the keys of runs that are part of a tenant's export.
func DeclareExports(reg *storage.Registry) {
	const t = "tenant/{tenant}/"
	tenancy.DeclareExported(reg, "run", t+"runs/{run}", exportRun)
	tenancy.DeclareExported(reg, "event", t+"runs/{run}/events/{sequence}", exportEvents)
	tenancy.DeclareExported(reg, "call", t+"runs/{run}/calls/{call}", tenancy.ExportJSON(tenancy.Whole[run.Call]))
	tenancy.DeclareExported(reg, "conversation", t+"conversation/{id}", func(e tenancy.Entry) (any, error) {
		c := struct {
			ID string `json:"conversation_id"`
			state.ConversationRecord
		}{ID: e.Parts[0]}
		return &c, json.Unmarshal(e.Value, &c.ConversationRecord)
	})
}

// exportRun returns a run, with its candidate if it has one.
func exportRun(e tenancy.Entry) (any, error) {
	k := state.KeysOf(e.TenantID, e.Parts[0])
	r, err := ReadRun(e.Reader, k, true)
	if err != nil || !r.Candidate {
		return r, err
	}
	st, err := state.ReadState(e.Reader, k)
	if err != nil {
		return nil, err
	}
	candidate, err := st.ReadDefinition(e.Reader)
	return struct {
		*run.Run
		Agent *agent.Agent `json:"agent"`
	}{r, candidate}, err
}

// exportEvents returns a line for each event in a record of a journal.
func exportEvents(e tenancy.Entry) (any, error) {
	var lines tenancy.Lines
	for _, envelope := range event.Unpack(event.JournalPrefix(e.TenantID, e.Parts[0])+e.Parts[1], e.Value) {
		var wrapped struct{ Event json.RawMessage }
		if err := json.Unmarshal(envelope, &wrapped); err != nil {
			return nil, err
		}
		lines = append(lines, wrapped.Event)
	}
	return lines, nil
}
