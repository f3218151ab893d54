// Package resolution refuses the outcomes that a call must not get: a repeated answer, a second outcome,
// and one that comes after the end of the run.
package resolution

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
)

// AdmitAnswer records an answer to an open call. A call that asks again keeps its id, so a repeated
// request would also answer the next question. If mayBeRepeated, AdmitAnswer therefore refuses an answer
// that the call has had for another question.
func AdmitAnswer(tx storage.Tx, st *state.State, c *state.CallRecord, answer json.RawMessage, mayBeRepeated bool) error {
	if c.Needs != run.NeedsAnswer || answer == nil {
		return nil
	}
	if on, err := feature.RepeatedAnswers.IsOn(tx); !on {
		return err
	}

	key := st.AnswerKey(run.Hash(c.ID, string(answer)))
	answered, err := tx.Get(key)
	if err != nil {
		return err
	}

	question := run.Hash(string(c.Input))
	if mayBeRepeated && answered != nil && string(answered) != question {
		return fault.New(fault.Conflict, "The call has had this answer already, and now asks another question. To give the "+
			"same answer to that question, send it with a new Idempotency-Key.").With("reason", run.RepeatedAnswer)
	}

	tx.Set(key, []byte(question))
	return nil
}

// ErrResolved refuses an outcome for a call that has another one.
func ErrResolved(how, by string) *fault.Error {
	return fault.New(fault.Conflict, "The tool call was already %s by %s.", how, cmp.Or(by, "somebody else")).With("by", by)
}

// ErrLate says why an outcome comes too late for a call whose run has ended. Only the journal still
// knows the call, and who has decided it.
func ErrLate(r storage.Reader, st *state.State, callID string) error {
	var late *fault.Error
	err := event.Read(r, st.TenantID, st.RunID, 1, st.Sequence, func(_ uint64, raw []byte) bool {
		v, err := event.ScanOwn(raw)
		if err != nil { // one unreadable event must not hide the others
			return true
		}
		o, by := run.Resolution{}, payload.Text("")
		switch event.Type(v.Type) {
		case event.ToolCallDecided:
			var p payload.ToolCallDecided
			if json.Unmarshal(v.Payload, &p) != nil || p.CallID != callID {
				return true
			}
			o.Decision, by = p.Decision, p.By
		case event.ToolCallAnswered, event.ToolCallCompleted:
			var p payload.ToolCallCompleted // the other one has the same members, as far as they count here
			if json.Unmarshal(v.Payload, &p) != nil || p.CallID != callID || p.By == "" {
				return true
			}
			by = p.By
			if p.Error != nil {
				o.Error = new(run.CallError)
			}
		default:
			return true
		}
		late = ErrResolved(o.Describe(), string(by)).With("reason", "final")
		return false
	})
	if err != nil {
		return fmt.Errorf("run: failed to read journal: %w", err)
	}
	if late == nil {
		return state.ErrFinal(st)
	}
	return late
}
