package event

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
)

// payloads has the payload of each type of event that an executor may write: of all that occur in a run except run.created.
var payloads = map[Type]reflect.Type{
	RunStarted:        reflect.TypeFor[payload.RunStarted](),
	StepStarted:       reflect.TypeFor[payload.StepStarted](),
	StepCompleted:     reflect.TypeFor[payload.StepCompleted](),
	ToolCallRequested: reflect.TypeFor[payload.ToolCallRequested](),
	ToolCallCompleted: reflect.TypeFor[payload.ToolCallCompleted](),
	ToolCallDecided:   reflect.TypeFor[payload.ToolCallDecided](),
	ToolCallAnswered:  reflect.TypeFor[payload.ToolCallAnswered](),
	RunWaiting:        reflect.TypeFor[payload.RunWaiting](),
	ModelRequested:    reflect.TypeFor[payload.ModelRequested](),
	ModelCompleted:    reflect.TypeFor[payload.ModelCompleted](),
	RunForwarded:      reflect.TypeFor[payload.RunForwarded](),
	RunExtended:       reflect.TypeFor[payload.RunExtended](),
	CancelRequested:   reflect.TypeFor[payload.CancelRequested](),
	RunCompleted:      reflect.TypeFor[payload.RunCompleted](),
	RunFailed:         reflect.TypeFor[payload.RunFailed](),
	RunCanceled:       reflect.TypeFor[payload.RunCanceled](),
}

// Known reports whether this version defines the type. An executor's event of another type is
// stored, and must have no effect.
func (t Type) Known() bool { return payloads[t] != nil || t == RunCreated || t == ModelDelta }

// finalMembers are those that readers decode from a final event.
type finalMembers struct {
	Output    json.RawMessage `json:"output"` // it is hashed as it was sent
	Error     *payload.Error  `json:"error"`
	FeeDue    bool            `json:"fee_due"`
	Total     payload.Usage   `json:"total_usage"`
	Unsettled payload.Usage   `json:"unsettled_usage"`
}

// outcomeLists are the fields of a final event in which readers decode lists.
type outcomeLists struct {
	Output *payload.Output `json:"output"`
	Error  *payload.Error  `json:"error"`
}

// checkExpansion refuses a peer's payload that would take its readers far more memory than its text.
func checkExpansion(t Type, raw []byte) error {
	switch {
	case t.Final():
		return strictjson.CheckExpansion(raw, reflect.TypeFor[outcomeLists]())
	case payloads[t] != nil:
		return strictjson.CheckExpansion(raw, payloads[t])
	}
	return nil
}

// normalize respells a peer's payload once, so that all later readers can use encoding/json.
func normalize(t Type, raw []byte) []byte {
	switch {
	case t == RunFailed:
		return withKnownCode(strictjson.Normalize(raw, reflect.TypeFor[finalMembers]()))
	case t.Final():
		return strictjson.Normalize(raw, reflect.TypeFor[finalMembers]())
	case payloads[t] != nil:
		return strictjson.Normalize(raw, payloads[t])
	}
	return raw
}

// withKnownCode replaces an unknown error code of run.failed, since clients rely on the list of codes.
func withKnownCode(raw []byte) []byte {
	members, _ := rawjson.Members(raw)
	for i, m := range members {
		var e payload.Error
		if m.Name == "error" && json.Unmarshal(m.Value, &e) == nil && e.Code != "" && !e.Code.Known() {
			known := e.With("peer_code", fmt.Sprintf("%.64s", e.Code))
			known.Code = fault.Unavailable
			members[i].Value = encoded(known)
			return rawjson.Object(members)
		}
	}
	return raw
}

// Decoded returns the payload of e as a pointer to its type in package payload, or nil for run.created and for types that this version
// doesn't know.
func (e *Envelope) Decoded() (any, error) {
	t, known := payloads[e.Type]
	if !known {
		return nil, nil
	}
	into := reflect.New(t).Interface()
	if err := json.Unmarshal(e.Payload, into); err != nil {
		return nil, fmt.Errorf("event: failed to decode the payload of event %s: %w", e.ID, err)
	}
	return into, nil
}

// member is one that a payload has to have.
type member struct {
	name     string
	begins   string // the characters with which its value may begin; "" means any
	optional bool   // it is always written, but others may leave it out
}

// required lists the members that readers of events rely on: those that are always written. Later versions may add others.
var required = func() map[Type][]member {
	all := make(map[Type][]member)
	for of, t := range payloads {
		for _, field := range reflect.VisibleFields(t) {
			if name, omitted, _ := strings.Cut(field.Tag.Get("json"), ","); omitted == "" && !field.Anonymous {
				all[of] = append(all[of], member{name, beginning(field.Type), field.Tag.Get("payload") == "optional"})
			}
		}
	}
	return all
}()

// beginning returns the characters with which the JSON of a value of type t may begin.
func beginning(t reflect.Type) string {
	switch {
	case t == reflect.TypeFor[json.RawMessage]():
		return ""
	case t.Kind() == reflect.Pointer:
		return beginning(t.Elem()) + "n"
	case t.Kind() == reflect.String:
		return `"`
	case t.Kind() == reflect.Slice:
		return "["
	case t.Kind() == reflect.Struct:
		return "{"
	}
	return "-0123456789"
}

// checkPayload returns an error when a payload lacks what readers of such events rely on.
func checkPayload(t Type, raw []byte) error {
	members := required[t]
	seen := make([]bool, len(members))
	err := Members(raw, func(key, value []byte) error {
		i := slices.IndexFunc(members, func(m member) bool { return m.name == string(key) })
		switch {
		case i < 0:
			return nil
		case seen[i]:
			return errTwice(members[i].name)
		case members[i].begins != "" && strings.IndexByte(members[i].begins, value[0]) < 0:
			return fmt.Errorf("field %s has the wrong type", key)
		}
		seen[i] = true
		return nil
	})
	for i := 0; err == nil && i < len(members); i++ {
		if !seen[i] && !members[i].optional {
			err = fmt.Errorf("field %s is missing", members[i].name)
		}
	}
	return err
}

// Created returns the payload of run.created.
func Created() json.RawMessage { return encoded(payload.RunCreated{Status: "queued"}) }

// CancelRequestedBy returns the payload of run.cancel_requested; by is a principal id.
func CancelRequestedBy(by string) json.RawMessage {
	return encoded(payload.CancelRequested{By: new(payload.Text(by))})
}

// Canceled returns the payload of run.canceled; by is a principal id.
func Canceled(by string) json.RawMessage {
	return encoded(payload.RunCanceled{Status: "canceled", By: new(payload.Text(by))})
}

// Failed returns the payload of run.failed, with the parts of err that tenants may see.
func Failed(err *fault.Error) json.RawMessage {
	return encoded(payload.RunFailed{Status: "failed", Error: payload.ErrorOf(err)})
}

// FailedAfterEffect returns a payload of run.failed with its error changed to that of a run that has acted.
// Its other members stay as they are.
func FailedAfterEffect(body json.RawMessage) (json.RawMessage, error) {
	var members struct {
		Error json.RawMessage `json:"error"`
	}
	var failure payload.Error
	if json.Unmarshal(body, &members) != nil || json.Unmarshal(members.Error, &failure) != nil {
		return nil, fault.Invalid("events", "The payload of the run.failed event is malformed.")
	}

	marked, err := payload.Encode(failure.AfterEffect())
	return bytes.Replace(body, members.Error, marked, 1), err
}

// encoded encodes a payload that has no json.RawMessage, and so can't fail.
func encoded(p any) json.RawMessage {
	raw, _ := payload.Encode(p)
	return raw
}
