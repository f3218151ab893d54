package placeholder

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
)

// Hints are what a relay has found out for a store command, which can't read files. They apply to the
// command's last event.
type Hints struct {
	// Requested are the parts of the run's files and earlier turns that decide where values are restored.
	Requested []string `json:"requested,omitempty"`
	// Files describes the output files that have got values, by the ids that the executor has given.
	Files map[string]file.Description `json:"files,omitempty"`
}

// Restorer restores values in the events of one run, within one store command.
type Restorer struct {
	r     storage.Reader
	st    *state.State
	hints Hints

	answers *policy.PeerAnswers // nil until an event needs it
	// parents is set for a child run, whose input has its parent's placeholders.
	parents *policy.PeerAnswers
	tools   []run.ClientTool
	size    int // of the values so far
}

// NewRestorer returns the Restorer of a run, or nil if the run restores no values.
func NewRestorer(r storage.Reader, st *state.State, hints Hints) *Restorer {
	if !st.Remote.Restores() {
		return nil
	}
	return &Restorer{r: r, st: st, hints: hints}
}

// MayChange reports whether an envelope is of a type in which values are restored, and may have a
// placeholder. An executor's count of placeholders passes for one, because of its member's name.
func MayChange(envelope []byte) bool {
	v, err := event.ScanOwn(envelope)
	return err == nil && mayChange(event.Type(v.Type), v.Payload)
}

func mayChange(t event.Type, body []byte) bool {
	switch t {
	case event.RunCompleted:
		hasParts := bytes.Contains(body, []byte(`"tool_calls"`)) || bytes.Contains(body, []byte(`"artifacts"`))
		return hasParts || policy.MayHavePlaceholder(body)
	case event.ModelCompleted, event.RunWaiting:
		return policy.MayHavePlaceholder(body)
	}
	return false
}

// Preview returns the payload of an executor's event with the values that a Restorer will put into it.
func Preview(answers *policy.PeerAnswers, tools []run.ClientTool, t event.Type, body json.RawMessage) json.RawMessage {
	if !mayChange(t, body) {
		return body
	}

	x := Restorer{answers: answers, tools: tools}
	return x.withValues(t, body)
}

// Restore returns an executor's envelope with values, or nil if it stays as it is. A nil Restorer changes
// nothing. The error is fault.InvalidRequest if a call of the client's tool would keep a placeholder.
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

	t := event.Type(v.Type)
	body := x.withValues(t, v.Payload)
	if t == event.RunCompleted {
		if err := x.checkClientCalls(body); err != nil {
			return nil, err
		}
		body = member("output", member("artifacts", elements(x.file)))(body)
	}

	if counted := x.withCount(t, body); len(counted) <= state.MaxPayload {
		body = counted
	}
	if bytes.Equal(body, v.Payload) {
		return nil, nil
	}

	v.Payload = body
	return v.AppendAs(nil, x.st.TenantID), nil
}

// Completion returns the payload of run.completed with its values. A nil Restorer changes nothing.
func (x *Restorer) Completion(body json.RawMessage) (json.RawMessage, error) {
	if x == nil {
		return body, nil
	}

	if err := x.load(); err != nil {
		return nil, err
	}
	return x.withValues(event.RunCompleted, body), nil
}

// withValues returns a payload with its values, or as it is if it would become too large.
func (x *Restorer) withValues(t event.Type, received json.RawMessage) json.RawMessage {
	x.answers = x.answers.Within(state.MaxPayload)
	body := x.payload(t, received)
	x.size += x.answers.Size()

	if x.answers.Size() > state.MaxPayload || len(body) > state.MaxPayload {
		return received
	}
	return body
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

	asked := policy.NewRequest(func() []string { return append(CallersTexts(&request.Input), x.hints.Requested...) })
	x.answers = policy.NewPeerAnswers(t.Key, t.Values()).To(asked, len(request.OutputSchema) > 0)
	x.tools = request.Input.Tools
	if x.st.ParentID == "" {
		return nil
	}

	f, err := state.ReadForwarding(x.r, x.st.Keys)
	if err == nil {
		x.parents = policy.PeerAnswersOf(f.ParentValues)
	}
	return err
}

// CallersTexts returns the texts of an input, without the answers in it. The results of the client's tools
// count: an executor that may call those tools can already make them send data.
func CallersTexts(in *run.Input) (texts []string) {
	for i, text := range in.Texts() {
		if len(in.Messages) == 0 || in.Messages[i].Role != "assistant" {
			texts = append(texts, text)
		}
	}
	return texts
}

// Size returns the bytes of all values that x has put into events, even if these then stayed as they were.
func (x *Restorer) Size() int {
	if x == nil {
		return 0
	}
	return x.size
}

// payload restores what is shown to a person, and the calls of the client's tools. The calls of the
// executor's own tools keep their placeholders.
func (x *Restorer) payload(t event.Type, body json.RawMessage) json.RawMessage {
	switch t {
	case event.RunWaiting:
		return member("calls", elements(x.waitingCall))(body)
	case event.ModelCompleted:
		body = member("output", member("message", member("content", x.text)))(body)
		return member("output", member("tool_calls", elements(x.modelCall)))(body)
	}

	body = member("output", x.output)(body)
	return member("output", member("tool_calls", elements(x.clientCall)))(body)
}

func (x *Restorer) clientCall(raw json.RawMessage) json.RawMessage {
	var call payload.ClientCall
	if json.Unmarshal(raw, &call) != nil {
		return raw
	}

	at := slices.IndexFunc(x.tools, func(t run.ClientTool) bool { return t.Name == call.Name })
	if at < 0 {
		return raw
	}
	return member("arguments", replaceWith(x.answers.Arguments(call.Arguments, x.tools[at].InputSchema)))(raw)
}

// checkClientCalls refuses a completion with a call whose tool would act on a placeholder.
func (x *Restorer) checkClientCalls(body json.RawMessage) error {
	calls := state.JSONMember(state.JSONMember(body, "output"), "tool_calls")
	if calls == nil || !x.answers.KeepsPlaceholder(calls) {
		return nil
	}

	return fault.Invalid("events", "A call of the client's tool has a placeholder whose value can't be restored: "+
		"the executor has changed the placeholder, or has put it into a URL that the request doesn't have.")
}

// file names the restored copy in place of an output file.
func (x *Restorer) file(raw json.RawMessage) json.RawMessage {
	restored, found := x.hints.Files[rawjson.TextOrRaw(state.JSONMember(raw, "file_id"))]
	if !found {
		return raw
	}
	return rawjson.MustMarshal(restored)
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
	return member("arguments", x.question)(raw)
}

func (x *Restorer) waitingCall(raw json.RawMessage) json.RawMessage {
	var call payload.WaitingCall
	if json.Unmarshal(raw, &call) != nil || run.Needs(call.Needs) != run.NeedsAnswer {
		return raw
	}
	return member("input", x.question)(raw)
}

// question restores a question. A child's answer goes to its parent's model, whose ruleset restores its own
// placeholders, but a question goes straight to a person.
func (x *Restorer) question(raw json.RawMessage) json.RawMessage {
	raw = x.answers.JSON(raw)
	if x.parents == nil {
		return raw
	}

	parents := x.parents.Within(max(state.MaxPayload-x.size, 1))
	raw = parents.JSON(raw)
	x.size += parents.Size()
	return raw
}

type edit = rawjson.Edit

func replaceWith(value json.RawMessage) edit {
	return func(json.RawMessage) json.RawMessage { return value }
}

func member(name string, change edit) edit { return rawjson.EditMember(name, change) }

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
