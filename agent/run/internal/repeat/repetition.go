package repeat

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// DeriveActed reports whether a run that was stored without its effects has acted. That depends on the
// tools, so the receiving node asks before it proposes the command. In the command it is nil.
type DeriveActed func(*state.State) bool

// Repetition is what a new attempt at a run's work would repeat.
type Repetition struct {
	// attempts are the runs whose retry the new run becomes. Because all of them are linked to the new
	// run, the newest attempt can be reached from each earlier one.
	attempts []*state.State
	// own is set if the run itself has acted, and later if a later attempt has acted or still may.
	own, later *fault.Error
}

// Obstacle returns the refusal of an unconfirmed repetition, or nil if that would repeat no effect.
func (p *Repetition) Obstacle() *fault.Error { return cmp.Or(p.own, p.later) }

// Link makes a new run the retry of the earlier attempts. isConfirmed says that its request has confirmed it.
func (p *Repetition) Link(tx storage.Tx, runID string, isConfirmed bool) {
	overrules := isConfirmed && p.later != nil
	for _, earlier := range p.attempts {
		LinkAttempts(tx, earlier.Keys, runID)
		if !earlier.Remote.FromPeer() {
			earlier.RetriedBy = runID
			earlier.RepeatedLater = earlier.RepeatedLater || overrules
			earlier.Save(tx)
		}
	}
}

// LinkAttempts lets a deletion find a run and its retry through each other.
func LinkAttempts(tx storage.Tx, earlier state.Keys, retryID string) {
	tx.Set(tenancy.RunLinkKey(earlier.TenantID, earlier.RunID, tenancy.LinkAttempt, retryID), nil)
	tx.Set(tenancy.RunLinkKey(earlier.TenantID, retryID, tenancy.LinkAttempt, earlier.RunID), nil)
}

func errRepeat(runID, why string) *fault.Error {
	return fault.New(fault.Conflict, "A new run may repeat an effect, because run %s %s.", runID, why).
		With("reason", "repeats_effect").With("run_id", runID)
}

// OfRetry returns what a retry of source would repeat.
func OfRetry(r storage.Reader, source *state.State, derive DeriveActed) (*Repetition, error) {
	resumed, err := source.Sources(r)
	if err != nil && !state.Unreadable(err) {
		return nil, err
	}

	p := &Repetition{attempts: []*state.State{source}}
	for _, st := range append([]*state.State{source}, resumed...) {
		effect, err := effectOf(r, st, derive)
		if err != nil {
			return nil, err
		}
		p.own = cmp.Or(p.own, effect)
	}

	next, err := successorsOf(r, source)
	if err != nil {
		return nil, err
	}
	return p, p.addLater(r, source, next, derive)
}

// OfResume returns what resuming source would repeat. That is never the source's own work.
func OfResume(r storage.Reader, source *state.State, derive DeriveActed) (*Repetition, error) {
	untaken, err := source.LastUntakenAttempt(r)
	if err != nil {
		return nil, err
	}

	p := new(Repetition)
	return p, p.addLater(r, source, []string{source.RetriedBy, untaken.RetriedBy}, derive)
}

// addLater adds the attempts that have followed source, beginning with those in runIDs.
func (p *Repetition) addLater(r storage.Reader, source *state.State, runIDs []string, derive DeriveActed) error {
	if source.RepeatedLater {
		p.later = errRepeat(source.RunID, "shares its work with a run that may have acted")
	}

	for i := 0; i < len(runIDs); i++ {
		runID := runIDs[i]
		if runID == "" || runID == source.RunID || slices.Contains(runIDs[:i], runID) {
			continue
		}

		st, err := state.ReadState(r, state.KeysOf(source.TenantID, runID))
		if state.Unreadable(err) {
			p.later = cmp.Or(p.later, errRepeat(runID, "has taken up the work, and is no longer stored"))
			continue
		}
		if err != nil {
			return err
		}

		effect, err := effectOf(r, st, derive)
		if err != nil {
			return err
		}
		next, err := successorsOf(r, st)
		if err != nil {
			return err
		}

		p.later = cmp.Or(p.later, effect)
		p.attempts = append(p.attempts, st)
		runIDs = append(runIDs, next...)
	}
	return nil
}

// successorsOf returns the ids of the runs that have retried, resumed and replaced st. Each may be "".
func successorsOf(r storage.Reader, st *state.State) ([]string, error) {
	replacement, err := st.ReplacedBy(r)
	return []string{st.RetriedBy, st.ResumedBy, replacement}, err
}

// effectOf returns the refusal to repeat a run that has acted or may act, and otherwise nil.
func effectOf(r storage.Reader, st *state.State, derive DeriveActed) (*fault.Error, error) {
	if !st.Status.Final() {
		return errRepeat(st.RunID, "is doing the same work"), nil
	}

	if st.Status == run.Failed {
		failure, err := failureOf(r, st)
		if err != nil {
			return nil, err
		}
		if failure.Uncertain() {
			return errRepeat(st.RunID, "has failed with an unknown outcome").With("outcome", "unknown"), nil
		}
	}

	needsJournal := st.Effects == state.EffectsUnrecorded && derive != nil
	derived := needsJournal && derive(st)
	if derived || st.Effects == state.Acted {
		return errRepeat(st.RunID, "has called a tool that isn't idempotent"), nil
	}
	return nil, nil
}

// failureOf returns the error of a failed run.
func failureOf(r storage.Reader, st *state.State) (failure payload.Error, err error) {
	last, err := st.LastEvent(r)
	if err != nil {
		return failure, err
	}

	if err := json.Unmarshal(state.JSONMember(last.Payload, "error"), &failure); err != nil {
		return failure, state.ErrDamaged("final event", st.Keys, err)
	}
	return failure, nil
}

// ReadLastAttempt follows a run to the last one that has resumed or replaced it, other than except. It
// stops before one that has expired.
func ReadLastAttempt(r storage.Reader, k state.Keys, except string) (*state.State, error) {
	st, err := state.ReadState(r, k)
	for err == nil {
		k.RunID, err = st.ReplacedBy(r)
		k.RunID = cmp.Or(k.RunID, st.ResumedBy)
		if k.RunID == "" || k.RunID == except {
			break
		}
		next, failed := state.ReadState(r, k)
		isUnrelated := failed == nil && st.ResumedBy != "" && next.ResumeOf != st.RunID // peers choose ids
		if state.Unreadable(failed) || isUnrelated {
			break
		}
		st, err = next, failed
	}
	return st, err
}
