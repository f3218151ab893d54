package agentmodel

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"

	"github.com/nexixai/agentos/agent/event"
)

// typeOf returns the type of the event in a frame, or "" if the frame has none. It reads no further than
// the type, which precedes the payload.
func typeOf(frame []byte) event.Type {
	d := jsontext.NewDecoder(bytes.NewBuffer(frame), json.DefaultOptionsV1())
	if !seekMember(d, "event") || !seekMember(d, "type") {
		return ""
	}

	value, err := d.ReadToken()
	if err != nil {
		return ""
	}
	return event.Type(value.String())
}

// seekMember reads the next value, which must be an object, up to the value of one member.
func seekMember(d *jsontext.Decoder, name string) bool {
	if open, err := d.ReadToken(); err != nil || open.Kind() != '{' {
		return false
	}

	for d.PeekKind() == '"' {
		found, err := d.ReadToken()
		if err == nil && found.String() == name {
			return true
		}
		if err != nil || d.SkipValue() != nil {
			return false
		}
	}
	return false
}

// decodePayload decodes the payload of the event in a frame. Members of a partner's payload that have
// other types stay zero.
func decodePayload(frame []byte, into any) {
	var data struct {
		Event struct {
			Payload any `json:"payload"`
		} `json:"event"`
	}
	data.Event.Payload = into
	_ = json.Unmarshal(frame, &data)
}
