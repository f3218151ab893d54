package placeholder

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
)

// Restorer restores values in the events of one run, within one store command.
type Restorer struct {
	r       storage.Reader
	st      *state.State
	answers *policy.PeerAnswers // nil until an event needs it
	size    int                 // of the values so far
}

// NewRestorer returns the Restorer of a run, or nil if the run restores no values.
func NewRestorer(r storage.Reader, st *state.State) *Restorer {
	if !st.Remote.Restores() {
		return nil
	}
	return &Restorer{r: r, st: st}
}

// MayChange reports whether an envelope is of a type in which values are restored, and may have a
// placeholder. An executor's count of placeholders passes for one, because of its member's name.
func MayChange(envelope []byte) bool {
	v, err := event.ScanOwn(envelope)
	if err != nil {
		return false
	}

	switch event.Type(v.Type) {
	case event.RunCompleted, event.ModelCompleted, event.RunWaiting:
		return policy.MayHavePlaceholder(v.Payload)
	}
	return false
}

// Restore returns an executor's envelope with values, or nil if it stays as it is. A nil Restorer
// changes nothing.
func (x *Restorer) Restore(envelope []byte) ([]byte, error) {
	if x == nil || !MayChange(envelope) {
		return nil, nil
	}

	if x.answers == nil {
		if err := x.load(); err != nil {
			return nil, err
		}
	}

	v, err := event.ScanOwn(envelope)
	if err != nil {
		return nil, err
	}

	x.answers = x.answers.Within(state.MaxPayload)
	body := x.payload(event.Type(v.Type), v.Payload)
	x.size += x.answers.Size()

	tooLarge := x.answers.Size() > state.MaxPayload || len(body) > state.MaxPayload
	if tooLarge {
		body = v.Payload
	}
	if counted := x.withCount(event.Type(v.Type), body); len(counted) <= state.MaxPayload {
		body = counted
	}
	if bytes.Equal(body, v.Payload) {
		return nil, nil
	}

	v.Payload = body
	return v.AppendAs(nil, x.st.TenantID), nil
}

func (x *Restorer) load() error {
	t, err := Read(x.r, x.st)
	if err != nil {
		return err
	}

	rec, err := state.ReadRecord(x.r, x.st.Keys)
	if err != nil {
		return err
	}
	request, err := rec.DecodeRequest()
	if err != nil {
		return err
	}

	x.answers = policy.NewPeerAnswers(t.Key, t.Values()).BySchema(len(request.OutputSchema) > 0)
	return nil
}

// Size returns the bytes of all values that x has put into events, even if these then stayed as they were.
func (x *Restorer) Size() int {
	if x == nil {
		return 0
	}
	return x.size
}

// payload restores what is shown to a person. Calls of tools keep their placeholders: the executor
// has chosen where their arguments go.
func (x *Restorer) payload(t event.Type, body json.RawMessage) json.RawMessage {
	switch t {
	case event.RunWaiting:
		return member("calls", elements(x.waitingCall))(body)
	case event.ModelCompleted:
		body = member("output", member("message", member("content", x.text)))(body)
		return member("output", member("tool_calls", elements(x.modelCall)))(body)
	}

	return member("output", x.output)(body)
}

// output restores a run's output. The text of a JSON output is derived from its value, so that they agree.
func (x *Restorer) output(raw json.RawMessage) json.RawMessage {
	var out run.Output
	if json.Unmarshal(raw, &out) != nil {
		return raw
	}

	value := x.answers.JSON(out.Value)
	raw = member("value", replaceWith(value))(raw)

	spellsValue := out.Type == "json" && len(out.Value) > 0 && json.Valid([]byte(out.Text))
	switch {
	case !spellsValue:
		return member("text", x.text)(raw)
	case bytes.Equal(value, out.Value):
		return raw
	}
	return member("text", replaceWith(payload.AppendString(nil, string(value))))(raw)
}

func (x *Restorer) text(quoted json.RawMessage) json.RawMessage {
	var text string
	if json.Unmarshal(quoted, &text) != nil {
		return quoted
	}

	restored := x.answers.Text(text)
	if restored == text {
		return quoted
	}
	return payload.AppendString(nil, restored)
}

// modelCall restores a question. In a full journal, run.waiting doesn't repeat it.
func (x *Restorer) modelCall(raw json.RawMessage) json.RawMessage {
	var call payload.ToolCall
	if json.Unmarshal(raw, &call) != nil || call.ToolID != agent.Ask {
		return raw
	}
	return member("arguments", x.answers.JSON)(raw)
}

func (x *Restorer) waitingCall(raw json.RawMessage) json.RawMessage {
	var call payload.WaitingCall
	if json.Unmarshal(raw, &call) != nil || run.Needs(call.Needs) != run.NeedsAnswer {
		return raw
	}
	return member("input", x.answers.JSON)(raw)
}

// edit changes a JSON value. It returns the same bytes if there is nothing to change.
type edit func(json.RawMessage) json.RawMessage

func replaceWith(value json.RawMessage) edit {
	return func(json.RawMessage) json.RawMessage { return value }
}

// member returns the edit of one member of an object. Members that this release doesn't know stay.
func member(name string, change edit) edit {
	return func(object json.RawMessage) json.RawMessage {
		members, err := rawjson.Members(object)
		at := slices.IndexFunc(members, func(m rawjson.Member) bool { return m.Name == name })
		if err != nil || at < 0 {
			return object
		}

		changed := change(members[at].Value)
		if bytes.Equal(changed, members[at].Value) {
			return object
		}

		members[at].Value = changed
		return rawjson.Object(members)
	}
}

// elements returns the edit of each element of an array.
func elements(change edit) edit {
	return func(array json.RawMessage) json.RawMessage {
		var list []json.RawMessage
		if json.Unmarshal(array, &list) != nil {
			return array
		}

		changed := false
		for i, element := range list {
			list[i] = change(element)
			changed = changed || !bytes.Equal(list[i], element)
		}
		if !changed {
			return array
		}

		raw, _ := payload.Encode(list) // edits keep JSON valid
		return raw
	}
}
