package query

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// maxContextBytes limits the records that one call of ReadPlaced reads for the contexts of runs.
const maxContextBytes = 16 << 20

// PlacedRun says where a run was executed, and with what result.
type PlacedRun struct {
	AgentID string
	// Target is where the run was executed, or the last one that was tried. Only a forwarded run has a RouteID.
	Target run.Target
	Status run.Status
	// CompletedAt is meaningful only if the status is final.
	CreatedAt, CompletedAt time.Time
	// CostNUSD includes the runs below this one.
	CostNUSD int64
	// Obstructed says that the run has failed because of the target's outage, its price or its budget.
	Obstructed bool

	keys state.Keys
}

// Placements reads a tenant's runs from one snapshot. It reads each run only once.
type Placements struct {
	snapshot     storage.Reader
	tenantID     string
	organization string
	runs         map[string]*PlacedRun // nil for a run that is left out
	contexts     map[string]*RunContext
	contextBytes int
}

// RunContext is the part of a run's request that routes match.
type RunContext struct {
	Labels map[string]string
	Policy tenancy.PolicyContext
}

// ReadPlaced calls read with the placements of a tenant's runs, which are valid until read returns.
func (s *Service) ReadPlaced(
	ctx context.Context, r storage.Read, tenantID string, read func(*Placements) error,
) (index uint64, err error) {
	err = s.store.View(ctx, r, func(v storage.Snapshot) error {
		index = v.Index()
		return read(&Placements{
			snapshot: v, tenantID: tenantID, organization: s.org,
			runs: make(map[string]*PlacedRun), contexts: make(map[string]*RunContext),
		})
	})
	return index, err
}

// Walk visits the runs that were created at from or later, newest first, until visit returns false or
// limit runs have been examined. agentID, if set, selects the runs of one agent. Walk leaves out tests,
// unreadable runs, and runs that the tenant's own budget or policy has kept from starting.
func (p *Placements) Walk(agentID string, from time.Time, limit int, visit func(*PlacedRun) (bool, error)) error {
	prefix := state.ListPrefix(p.tenantID)
	if agentID != "" {
		prefix = state.AgentPrefix(p.tenantID, agentID)
	}

	entries, err := listOf(prefix).older(p.snapshot, "", limit)
	if err != nil {
		return err
	}

	first := firstEntry(from.Truncate(time.Millisecond))
	for _, entry := range entries {
		if entry < first {
			break
		}

		_, runID, _ := strings.Cut(entry, "/")
		placed, err := p.get(runID)
		if err != nil {
			return err
		}
		if placed == nil {
			continue
		}

		if more, err := visit(placed); err != nil || !more {
			return err
		}
	}
	return nil
}

func (p *Placements) get(runID string) (*PlacedRun, error) {
	if placed, known := p.runs[runID]; known {
		return placed, nil
	}

	placed, err := p.read(state.KeysOf(p.tenantID, runID))
	if err != nil && !state.Unreadable(err) { // List logs unreadable runs
		return nil, err
	}

	p.runs[runID] = placed
	return placed, nil
}

// read returns nil for a run that Walk leaves out.
func (p *Placements) read(k state.Keys) (*PlacedRun, error) {
	st, err := state.ReadState(p.snapshot, k)
	if err != nil || st.ReplayOf != "" || st.Candidate || st.IsCheck() {
		return nil, err
	}

	placed := &PlacedRun{
		AgentID: st.AgentID, Status: st.Status, CostNUSD: st.TotalSpend().CostNUSD, keys: k,
		CreatedAt: state.TimeOf(st.CreatedMS), CompletedAt: state.TimeOf(st.CompletedMS),
		Target: run.Target{Local: true, Organization: p.organization, StackID: st.StackID},
	}
	if !st.Remote.ToPeer() {
		return placed, nil
	}

	f, err := state.ReadForwarding(p.snapshot, k)
	if err != nil {
		return nil, err
	}

	if kept, err := keptByOrigin(p.snapshot, st, f); kept || err != nil {
		return nil, err
	}

	placed.Target = *f.Target()
	placed.Target.RouteID = f.RouteID
	if st.Status == run.Failed {
		placed.Obstructed, err = isObstructed(p.snapshot, st, f)
	}
	return placed, err
}

// isObstructed reports whether a failed run's target was lost, never took the run, or refused it for a price
// or a budget.
func isObstructed(r storage.Reader, st *state.State, f *run.Forwarding) (obstructed bool, err error) {
	if f.Phase == run.Held {
		last := f.LastRefusal
		return last == nil || last.Code == fault.Unavailable || last.Reason != "" || last.ResetsAt != nil, nil
	}
	if !f.Lost {
		return false, nil
	}

	// A run that was given up for a failed model call is also recorded as lost.
	err = st.ReadEvents(r, st.Sequence, st.Sequence, func(v *event.View) error {
		obstructed = history.DecodePayload[payload.RunFailed](v).Error.Details["reason"] != "model_failed"
		return nil
	})
	return obstructed, err
}

// keptByOrigin reports whether the tenant's own budget or policy, and no target, has kept a run from starting.
func keptByOrigin(r storage.Reader, st *state.State, f *run.Forwarding) (kept bool, err error) {
	if f.Phase != run.Held {
		return false, nil
	}
	if st.Status != run.Failed {
		return f.AwaitsBudget(), nil
	}

	err = st.ReadEvents(r, st.Sequence, st.Sequence, func(v *event.View) error {
		kept = history.DecodePayload[payload.RunFailed](v).Error.Details["peer"] == nil
		return nil
	})
	return kept, err
}

// Context returns what routes match in a run. It returns nil if the run's record is unreadable, or if
// too many bytes have been read for other runs.
func (p *Placements) Context(placed *PlacedRun) (*RunContext, error) {
	found, known := p.contexts[placed.keys.RunID]
	if known || p.contextBytes > maxContextBytes {
		return found, nil
	}

	rec, err := state.ReadRecord(p.snapshot, placed.keys)
	if state.Unreadable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	// Only the labels are decoded, because the input beside them may be large.
	found = &RunContext{Policy: rec.Auth.PolicyContext}
	labels := state.JSONMember(state.JSONMember(rec.Request, "context"), "labels")
	_ = json.Unmarshal(labels, &found.Labels) // most runs have none

	p.contextBytes += len(rec.Request)
	p.contexts[placed.keys.RunID] = found
	return found, nil
}
