package history

import (
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Receiver is the organisation that gets a dialogue.
type Receiver struct {
	Target *run.Target
	// Redacts says that its route has a ruleset, and Restores that it gets placeholders.
	Redacts, Restores bool
}

// DialogueFor is Dialogue for a receiver that must not learn the values which were restored in the
// answers of earlier executors.
func DialogueFor(r storage.Reader, st *state.State, policy tenancy.PolicyContext, to Receiver) (History, error) {
	l := historyLoader{
		r: r, of: st, dialogue: run.MaxMessageBytes, steps: maxSteps, context: new(payload.Context), outbound: true, to: to,
	}
	return l.load(policy)
}

// chooseForm decides in which form the receiver gets the answers of an earlier turn.
func (to *Receiver) chooseForm(r storage.Reader, turn *state.State, t *transcript) error {
	// The turn's own route may have had no restore_values: the option can change between turns, and
	// between a run and the one that resumes it.
	if !to.Redacts || !turn.Remote.ToPeer() {
		return nil
	}

	if !to.Restores { // the executor may have had a value restored where no rule finds it
		t.received = true
		return nil
	}

	f, err := state.ReadForwarding(r, turn.Keys)
	if err != nil {
		return err
	}

	author := f.Target()
	returns := author.ClusterKey() == to.Target.ClusterKey() && author.TenantID == to.Target.TenantID
	t.verbatim = returns && f.RulesetFor(author) != "" // otherwise its answers may have real values
	t.received = t.verbatim
	return nil
}
