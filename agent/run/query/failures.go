package query

import (
	"context"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
)

// RecentFailures reads at most so many runs, and so many of the last events of each.
const recentRuns, recentEvents = 20, 64

// maxWaitingRuns is how far it looks for a buyer's runs while the model answers none. The newest runs
// of a model that hangs have no result yet.
const maxWaitingRuns = 1000

// Result is the end of a call or a run. Error is nil unless its host has failed.
type Result struct {
	At    time.Time
	Error *payload.Error
}

// FailedSince reports whether r is a failure after t.
func (r Result) FailedSince(t time.Time) bool { return r.Error != nil && r.At.After(t) }

func (r Result) orLater(at time.Time, e *payload.Error) Result {
	if at.Before(r.At) {
		return r
	}
	return Result{at, e}
}

// Failures are the latest results in an agent's recent runs, on all nodes.
type Failures struct {
	Model Result
	// ModelMarks says that the buyer is in the audience of the failure in Model.
	ModelMarks bool
	Tools      map[string]Result
	// Outside is that of a run that depended on a tool worker or a supplier.
	Outside Result
	// Unanswered is nil unless the model has answered none of the buyer's last runs.
	Unanswered *Unanswered
}

// RecentFailures returns what an agent's recent runs say about its ability to serve a buyer. A failure that
// an input may have caused counts only in the runs of that buyer.
func (s *Service) RecentFailures(ctx context.Context, p Purchase) (*Failures, error) {
	scan := &failureScan{Purchase: p, found: Failures{Tools: make(map[string]Result)}}
	err := s.store.View(ctx, storage.Read{}, scan.read)

	scan.found.Unanswered = scan.streak.result()
	return &scan.found, err
}

// failureScan reads an agent's runs, newest first.
type failureScan struct {
	Purchase
	found  Failures
	streak streak
	// called and answered say that any of the runs has called its model, and has got an answer.
	called, answered bool
}

func (s *failureScan) read(r storage.Snapshot) error {
	runs := listOf(state.AgentPrefix(s.TenantID, s.AgentID))
	entries, err := runs.older(r, "", recentRuns)
	for i := 0; i < len(entries) && err == nil; i++ {
		err = s.readRun(r, entries[i], true)
	}

	lookFurther := func() bool { return err == nil && s.called && !s.answered && !s.streak.decided() }
	if len(entries) < recentRuns || !lookFurther() {
		return err
	}

	entries, err = runs.older(r, entries[len(entries)-1], maxWaitingRuns)
	for i := 0; i < len(entries) && lookFurther(); i++ {
		err = s.readRun(r, entries[i], false)
	}
	return err
}

// readRun reads the run of an index entry. Unless it is recent, it counts only for the streak.
func (s *failureScan) readRun(r storage.Reader, entry string, recent bool) error {
	_, runID, _ := strings.Cut(entry, "/")
	st, unread := state.ReadState(r, state.KeysOf(s.TenantID, runID))
	if unread != nil || st.Candidate || st.ReplayOf != "" {
		return nil
	}

	var origin *run.Origin
	if _, in, _ := st.InboundRoot(r); in != nil {
		origin = &in.Origin
	}
	passedOn := st.Remote.ToPeer()

	var use modelUse
	first := max(st.Sequence, recentEvents) - recentEvents + 1
	err := event.Read(r, s.TenantID, runID, first, st.Sequence, func(_ uint64, raw []byte) bool {
		v, err := event.Scan(raw)
		t := event.Type(v.Type)
		if err != nil || !hasEvidence(t) {
			return true
		}

		at, _ := time.Parse(time.RFC3339, string(v.Time))
		found := EvidenceOf(t, v.Payload, Circumstances{PassedOn: passedOn, Ending: isEnding(st, at)})

		use.add(t, at, found)

		ofThisHost := t.Final() || !passedOn
		if recent && ofThisHost {
			s.found.add(t, at, found, s.Among(found.Marks, origin))
		}
		return true
	})
	if err != nil || passedOn {
		return err
	}

	s.called = s.called || st.Summary.ModelCalls > 0
	s.answered = s.answered || use.answered
	if s.Among(ItsBuyer, origin) {
		s.streak.add(use)
	}
	return nil
}

func hasEvidence(t event.Type) bool {
	return t == event.ModelCompleted || t == event.ToolCallCompleted || t == event.RunCompleted || t == event.RunFailed
}

// isEnding reports whether a run had been canceled by a time, or had reached its deadline.
func isEnding(st *state.State, at time.Time) bool {
	canceled := st.CancelMS != 0 && at.UnixMilli() >= st.CancelMS
	return canceled || at.UnixMilli() >= st.EndMS()
}

// add takes the evidence of one event. marks says that the buyer is in its audience.
func (f *Failures) add(t event.Type, at time.Time, found Evidence, marks bool) {
	succeeded := found.Error == nil

	switch {
	case t == event.ModelCompleted:
		counts := succeeded || found.OfModel
		if counts && !at.Before(f.Model.At) {
			f.Model = Result{at, found.Error}
			f.ModelMarks = marks
		}
	case !succeeded && !marks:
	case t == event.ToolCallCompleted:
		f.Tools[found.ToolID] = f.Tools[found.ToolID].orLater(at, found.Error)
	default:
		f.Outside = f.Outside.orLater(at, found.Error)
	}
}
