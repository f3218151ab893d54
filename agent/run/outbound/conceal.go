package outbound

import (
	"context"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
)

// A route with restore_values sends placeholders in place of marks. See package placeholder.

// LoadInput sets Values and Input for the current target.
func (f *Forward) LoadInput(r storage.Reader, st *state.State) (err error) {
	if f.Values, err = placeholder.Read(r, st); err != nil {
		return err
	}
	return f.loadHistory(r, st)
}

func (f *Forward) loadHistory(r storage.Reader, st *state.State) error {
	to := history.Receiver{Target: f.Target(), Redacts: f.RulesetFor(f.Target()) != "", Restores: f.Values != nil}
	before, err := history.DialogueFor(r, st, f.Auth.PolicyContext, to)
	if err != nil {
		return err
	}

	f.history = before.Messages
	f.Input, err = f.InputAfter(r, before.Messages)
	return err
}

// inheritValues sets the table that the next offer of a stored run starts from, and the input for that offer.
func (f *Forward) inheritValues(r storage.Reader) error {
	st, err := state.ReadState(r, state.KeysOf(f.TenantID, f.RunID))
	if err != nil {
		return err
	}

	if f.Values, err = placeholder.Inherit(r, st); err != nil {
		return err
	}
	return f.loadHistory(r, st)
}

// collectValues returns the packed table for an offer of f to its current target.
func (s *Screener) collectValues(ctx context.Context, f *Forward, rules *policy.Rules) (*placeholder.Table, error) {
	known := slices.Concat(f.Values.Values(), f.restoredByModels())
	concealer, err := policy.NewConcealer(*rules.Ruleset(), f.Values.Key, known, f.Values.Exact)
	if err != nil {
		return nil, fmt.Errorf("run: failed to compile the route's ruleset: %w", err)
	}

	out := f.unredacted(rules)
	if err := f.redact(out, rules, concealer); err != nil {
		return nil, err
	}
	if len(known) > 0 {
		concealer.Keep(string(rawjson.MustMarshal(out)))
	}

	for _, fileID := range out.Input.FileIDs() {
		err := s.collectFile(ctx, concealer, f.TenantID, fileID)
		if err != nil && !fault.Is(err, fault.NotFound) { // a deleted file isn't sent
			return nil, err
		}
	}

	t := &placeholder.Table{Key: f.Values.Key, Offered: concealer.Values(), Exact: f.Values.Exact}
	if f.ResumeOf != "" { // the executor also has the answers to the source's questions
		t.Answered = f.Values.Answered
	}
	return t.Pack()
}

// restoredByModels returns the values in the earlier answers of this cluster's own agents. Their
// models may have put them where no rule finds them.
func (f *Forward) restoredByModels() (values []policy.Value) {
	for i := range f.history {
		for _, restored := range f.history[i].Restored {
			if v, ok := policy.ValueOf(restored); ok {
				values = append(values, v)
			}
		}
	}
	return values
}

func (s *Screener) collectFile(ctx context.Context, concealer *policy.Concealer, tenantID, fileID string) error {
	f, err := s.files.Text(ctx, tenantID, fileID)
	if err != nil {
		return err
	}

	concealer.Keep(concealer.Redact(f.Name))
	concealer.Keep(concealer.Redact(string(f.Data)))
	return nil
}

// concealOutcome replaces the texts of a call's outcome by the placeholders of a run's table, and
// returns the values that the table lacks.
func concealOutcome(r *run.Resolve, rules *policy.Rules, t *placeholder.Table) (*run.Concealed, error) {
	concealer, err := policy.NewConcealer(*rules.Ruleset(), t.Key, t.Values(), t.Exact)
	if err != nil {
		return nil, fmt.Errorf("run: failed to compile the route's ruleset: %w", err)
	}

	redactResolve(new(*r), concealer) // so that a value is also replaced before the place where it is found
	if err := redactOutcome(r, concealer); err != nil {
		return nil, err
	}
	return &run.Concealed{Values: concealer.Values()}, nil
}

// restoreValues puts the values into an executor's events, and keeps the received form of those that
// it changes. The first of them has the sequence number after+1.
func restoreValues(tx storage.Tx, st *state.State, after uint64, events [][]byte, hints placeholder.Hints) error {
	restorer := placeholder.NewRestorer(tx, st, hints)
	if restorer == nil {
		return nil
	}

	for i, received := range events {
		restored, err := restorer.Restore(received)
		if err != nil {
			return err
		}

		if restored != nil {
			placeholder.SaveReceived(tx, st.Keys, after+1+uint64(i), received)
			events[i] = restored
		}
	}
	return nil
}

// readAsReceived returns an envelope of the journal without the values that were restored in it.
func readAsReceived(r storage.Reader, st *state.State, sequence uint64) ([]byte, error) {
	received, err := placeholder.ReadReceived(r, st, sequence)
	if err != nil || received != nil {
		return received, err
	}
	return event.Get(r, st.TenantID, st.RunID, sequence)
}

// Limits that keep a command with restored events within storage.MaxCommandBytes.
const (
	// maxRestoringRelay is for the events of one append, with the room that their values may take.
	maxRestoringRelay = 600 << 10
	// maxRestoredIngest is for the restored events of one ingest, and for the values that it handles.
	maxRestoredIngest = 300 << 10
)

// fitting returns how many of a restoring run's events fit into one append, which is at least one.
func fitting(events [][]byte) int {
	size := 0
	for i, raw := range events {
		size += len(raw)
		if placeholder.MayChange(raw) {
			size += event.MaxEnvelope
		}

		if i > 0 && size > maxRestoringRelay {
			return i
		}
	}
	return len(events)
}
