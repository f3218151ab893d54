package outbound

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/storage"
)

// This file replaces the runs that fail at their executor, for routes with on_failure "replace".

// reasonModelFailed is the details.reason of a run that was given up because its executor's model failed.
const reasonModelFailed = "model_failed"

// maxUnanswered limits the events that are searched for an answer. A run with more isn't given up.
const maxUnanswered = 4 * MaxPrefix

// relayFailure is Relay for events of which the last is run.failed. That gets a command of its own, which
// also creates the replacement.
func (s *Service) relayFailure(ctx context.Context, r Relay) (last uint64, err error) {
	earlier := len(r.Events) - 1
	if earlier > 0 {
		part := r
		part.Events, part.MayReplace = r.Events[:earlier], false
		if last, err = s.Relay(ctx, part); err != nil {
			return last, err
		}
	}

	r.After += uint64(earlier)
	r.Events = r.Events[earlier:]
	plan, err := s.planReplacement(ctx, r.Lease, runFailed)
	if err != nil {
		return r.After, err
	}

	args := failureArgs{Relay: r, Replacement: plan, SeedID: id.New(id.Event)}
	if last, _, err = s.commands.relayFailure.Do(ctx, s.store, "", args); err != nil {
		return r.After, err
	}
	return last, nil
}

type failureArgs struct {
	Relay
	Replacement *replacementPlan `json:"replacement"`
	// SeedID is what the new run's id is derived from. The event's id won't do, because the executor has chosen it.
	SeedID string `json:"seed_id"`
}

// evalRelayFailure is evalRelay for a single run.failed event, and may replace the run.
func evalRelayFailure(tx storage.Tx, a failureArgs) (last uint64, err error) { return a.apply(tx, &a) }

// replaceFailed replaces a run whose executor has reported its failure, unless the request has caused
// that. The final event, raw, has just been stored, and st has not been finished. The journal then has the
// event with the result, as for a lost run, because clients follow a replacement by it.
func replaceFailed(tx storage.Tx, st *state.State, f *run.Forwarding, a *failureArgs, raw []byte) error {
	v, err := event.ScanOwn(raw)
	if err != nil {
		return err
	}

	wanted := f.ReplacesFailed() && st.CancelMS == 0 && !st.Remote.FromPeer() // a broker's buyer decides for itself
	if !wanted || !query.BlameOf(st, f).OnExecutor(event.Type(v.Type), v.Payload) {
		return nil
	}

	if err := st.SettleReportedSlice(tx); err != nil { // what it has spent is not left for the replacement
		return err
	}

	why := history.DecodePayload[payload.RunFailed](&v).Error
	runID, err := replace(tx, st, f, a.Replacement, runFailed, a.SeedID)

	obstacle, blocked := errors.AsType[run.Obstacle](err)
	switch {
	case blocked:
		why = *why.With("not_replaced", string(obstacle))
		why.Message += payload.Text(notReplaced(obstacle))
	case err != nil:
		return err
	default:
		why = *why.With("replaced_by", runID)
		delete(why.Details, "not_replaced") // the executor's word
		why.Message += payload.Text(replacedBy(runID))
	}

	body, err := withError(v.Payload, &why)
	if err != nil {
		return err
	}

	placeholder.SaveReceived(tx, st.Keys, v.Sequence, raw)
	tx.Set(event.Key(st.TenantID, st.RunID, v.Sequence), bytes.Replace(raw, v.Payload, body, 1))
	return nil
}

// withError returns the payload of a run.failed event with another error.
func withError(body []byte, why *payload.Error) (json.RawMessage, error) {
	members, err := rawjson.Members(body)
	if err != nil {
		return nil, err
	}

	for i := range members {
		if members[i].Name == "error" {
			if members[i].Value, err = payload.Encode(why); err != nil {
				return nil, err
			}
		}
	}
	return rawjson.Object(members), nil
}

// Abandon gives up a run whose executor's model has failed, and replaces it. It does nothing unless the
// executor has achieved nothing in the journal, which ends at last, and a healthy target can take the
// replacement. The caller must have passed on no text of the run.
func (s *Service) Abandon(ctx context.Context, l run.Lease, attempt, last uint64) (replaced bool, err error) {
	unanswered := false
	why := modelFailed
	err = s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		st, f, err := readRelayed(r, l)
		if err != nil || st.Sequence != last {
			return err
		}

		var failedCalls int
		unanswered, failedCalls, err = mayAbandon(r, st, f)
		if failedCalls > 1 {
			why = modelFailedAgain
		}
		return err
	})
	if err != nil || !unanswered {
		return false, err
	}

	plan, err := s.planReplacement(ctx, l, why)
	if err != nil || plan == nil || plan.Obstacle != "" {
		return false, err
	}

	args := abandonArgs{Lease: l, Attempt: attempt, After: last, EventID: id.New(id.Event), Replacement: plan}
	_, _, err = s.commands.abandon.Do(ctx, s.store, "", args)
	if fault.Is(err, fault.Conflict) && fault.Of(err).Details["reason"] == reasonKept {
		return false, nil
	}
	return err == nil, err
}

// mayAbandon reports whether giving a run up takes nothing from its executor and costs its buyer nothing:
// no call has succeeded, and no model has produced text. A conversation doesn't leave its executor
// because of a single failed call.
func mayAbandon(r storage.Reader, st *state.State, f *run.Forwarding) (may bool, failedCalls int, err error) {
	t := f.Target()
	free := t.Settlement || !t.Terms.Priced() // without that feature, a lost run costs its cap
	if !free || st.Status.Final() || st.OutputTokens > 0 || st.Sequence > maxUnanswered {
		return false, 0, nil
	}

	achieved := false
	err = st.ReadEvents(r, 1, st.Sequence, func(v *event.View) error {
		switch event.Type(v.Type) {
		case event.ModelCompleted:
			call := history.DecodePayload[payload.ModelCompleted](v)
			achieved = achieved || call.Error == nil || call.StreamedText || call.Lost
			if (run.Blame{}).OnExecutor(event.ModelCompleted, v.Payload) {
				failedCalls++
			}
		case event.ToolCallRequested:
			achieved = true
		}
		return nil
	})
	if err != nil || achieved {
		return false, 0, err
	}

	atHome := !t.Moved && slices.ContainsFunc(f.Targets, func(other run.Target) bool { return other.Moved })
	return !atHome || failedCalls > 1, failedCalls, nil
}

// reasonKept is the details.reason with which evalAbandon leaves a run to its executor.
const reasonKept = "not_replaced"

type abandonArgs struct {
	run.Lease
	Attempt uint64 `json:"attempt"`
	// After is the sequence number of the last event that was searched for an answer.
	After       uint64           `json:"after"`
	EventID     string           `json:"event_id"`
	Replacement *replacementPlan `json:"replacement"`
}

// evalAbandon ends a run like one whose executor is lost, but only together with its replacement.
func evalAbandon(tx storage.Tx, a abandonArgs) (none struct{}, err error) {
	kept := fault.New(fault.Conflict, "The run can't be replaced, and stays with its executor.").With("reason", reasonKept)

	return none, updateRelayed(tx, a.Lease, func(st *state.State, f *run.Forwarding) error {
		unchanged := f.Phase == run.Accepted && f.Attempt == a.Attempt && st.Sequence == a.After
		if !unchanged || st.CancelMS != 0 || !f.ReplacesFailed() {
			return kept
		}

		f.Attempt++
		f.Lost = true
		recordEnding(f, st, nil)
		if err := st.SaveForwarding(tx, f); err != nil {
			return err
		}
		if err := st.AbandonAccount(tx); err != nil {
			return err
		}

		runID, err := replace(tx, st, f, a.Replacement, modelFailed, a.EventID)
		if _, blocked := errors.AsType[run.Obstacle](err); blocked {
			return kept // which discards the writes
		}
		if err != nil {
			return err
		}

		peer := f.Target().Organization
		why := fault.New(fault.Unavailable, "The model at %s failed before it gave any answer. The run was replaced by %s.", peer, runID).
			With("service", "peer").With("peer", peer).With("peer_lost", true).With("reason", reasonModelFailed).
			With("last_sequence", st.Sequence).With("replaced_by", runID)
		return st.EndFailed(tx, a.EventID, why.Unknown())
	})
}
