package placeholder

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
)

// lastEvent stands for the end of a journal.
const lastEvent = math.MaxUint64

// journalValues collects what the journal of a partner's run says about values: which ones were
// restored for tools, and what the buyer has sent. A model chooses the text around a restored value,
// so a detector may not find the value again.
type journalValues struct {
	keys   state.Keys
	origin *run.Origin
	read   uint64 // the sequence up to which the journal has been read

	buyer    model.Buyer
	restored []model.Restored
	children []string
}

func newJournalValues(r storage.Reader, st *state.State, a *agent.Agent) (*journalValues, error) {
	in, err := state.ReadInbound(r, st.Keys)
	if err != nil {
		return nil, err
	}

	rec, err := state.ReadRecord(r, st.Keys)
	if err != nil {
		return nil, err
	}
	request, err := rec.DecodeRequest()
	if err != nil {
		return nil, err
	}

	j := &journalValues{keys: st.Keys, origin: &in.Origin, buyer: request.Buyer(a)}
	j.buyer.Contacts = in.Contacts
	return j, j.inherit(r, st)
}

// inherit begins with the values of the run that st resumes.
func (j *journalValues) inherit(r storage.Reader, st *state.State) (err error) {
	if st.ResumeOf != "" {
		j.restored, err = j.restoredIn(r, st.ResumeOf)
	}
	return err
}

// restoredUpTo reads on to an event, and returns the values that were restored so far. below
// includes those of the runs below.
func (j *journalValues) restoredUpTo(r storage.Reader, sequence uint64, below bool) ([]model.Restored, error) {
	st, err := state.ReadState(r, j.keys)
	if err != nil {
		return nil, err
	}

	if last := min(sequence, st.Sequence); last > j.read {
		err := j.keys.ReadEvents(r, j.read+1, last, func(v *event.View) error {
			j.add(v)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}

	restored := slices.Clip(j.restored)
	if !below {
		return restored, nil
	}

	for _, childID := range j.children {
		more, err := j.restoredIn(r, childID)
		if err != nil {
			return nil, err
		}
		restored = append(restored, more...)
	}
	return restored, nil
}

// restoredIn returns the values that were restored in another run and below it. That run may be gone.
func (j *journalValues) restoredIn(r storage.Reader, runID string) ([]model.Restored, error) {
	other := journalValues{keys: state.KeysOf(j.keys.TenantID, runID), origin: j.origin}
	st, err := state.ReadState(r, other.keys)
	if err == nil {
		err = other.inherit(r, st)
	}

	var restored []model.Restored
	if err == nil {
		restored, err = other.restoredUpTo(r, lastEvent, true)
	}
	if state.Unreadable(err) {
		return nil, nil
	}
	return restored, err
}

// add takes in the journal's next event.
func (j *journalValues) add(v *event.View) {
	j.read = v.Sequence

	switch event.Type(v.Type) {
	case event.ModelCompleted:
		p := decode[payload.ModelCompleted](v, `"output"`)
		j.addRestored(p.SummaryRestored)
		if p.Output != nil {
			for _, c := range p.Output.ToolCalls {
				j.addRestored(c.Restored)
				j.addWritten(&c)
			}
		}
	case event.ToolCallRequested:
		if childID := decode[payload.ToolCallRequested](v, `"child_run_id"`).ChildRunID; childID != "" {
			j.children = append(j.children, childID)
		}
	case event.ToolCallDecided, event.ToolCallAnswered, event.ToolCallCompleted:
		if j.origin.HasPrincipal(decode[struct{ By string }](v, `"by"`).By) {
			j.buyer.Texts = append(j.buyer.Texts, string(v.Payload))
		}
	}
}

// addWritten lets the buyer read the contact data that a model has written by itself in a call, as in an answer.
func (j *journalValues) addWritten(c *payload.ToolCall) {
	for _, value := range policy.Contacts(string(c.Arguments)) {
		overlaps := func(r model.Restored) bool {
			return strings.Contains(value, r.Value) || strings.Contains(r.Value, value)
		}
		if !slices.ContainsFunc(c.Restored, overlaps) && !strings.Contains(value, `\`) {
			j.buyer.Contacts = append(j.buyer.Contacts, value)
		}
	}
}

func (j *journalValues) addRestored(restored []model.Restored) {
	for _, r := range restored {
		if !slices.Contains(j.restored, r) {
			j.restored = append(j.restored, r)
		}
	}
}

// decode returns an event's payload, or the zero value if the payload lacks the name of the wanted
// member, as most do. Members that can't be decoded count as absent.
func decode[T any](v *event.View, wanted string) (body T) {
	if bytes.Contains(v.Payload, []byte(wanted)) {
		_ = json.Unmarshal(v.Payload, &body)
	}
	return body
}
