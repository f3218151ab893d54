package event

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
	"unicode"

	"github.com/nexixai/agentos/internal/id"
)

// Reason says why an event sent by another organisation is rejected. The names are those of the API contract (events:ingest).
type Reason string

const (
	Duplicate      Reason = "duplicate"
	NotOwner       Reason = "not_owner"
	WrongTenant    Reason = "wrong_tenant"
	BodyChanged    Reason = "body_changed"
	Gap            Reason = "gap"
	AfterFinal     Reason = "after_final"
	TypeNotAllowed Reason = "type_not_allowed"
	// OutputSchema says that an answer doesn't fit the run's schema. At ingest it is reported as TypeNotAllowed.
	OutputSchema Reason = "output_schema"
	// Malformed is reported as an error of the whole request at ingest. A relay that receives a malformed event gives up on the
	// executor.
	Malformed Reason = "malformed"
)

// Rejection is the error for an event that is rejected.
type Rejection struct {
	Reason Reason
	Detail string
}

// Error implements error.
func (r *Rejection) Error() string { return "event: " + string(r.Reason) + ": " + r.Detail }

func reject(r Reason, format string, args ...any) error {
	return &Rejection{Reason: r, Detail: fmt.Sprintf(format, args...)}
}

// CheckRelayed validates an envelope that another organisation sent for a run that it executes, against what the origin knows:
// head identifies the run and the tenant by the executor's ids, and after is the last sequence that the origin has stored. It
// returns the envelope in the canonical form used in journals, with the origin's tenantID and without unknown members. The same
// check applies whether events are pulled or pushed. The error is a *Rejection. If only the
// payload of an event is at fault, the envelope is returned along with the error, so that it can be compared with a stored one.
func CheckRelayed(raw []byte, head *Head, after uint64, tenantID string) (View, []byte, error) {
	v, err := scanOf(raw, head)
	switch {
	case err != nil:
		return v, nil, err
	case v.Sequence <= after:
		return v, nil, reject(Duplicate, "duplicate event %d: events up to %d were already received", v.Sequence, after)
	case v.Sequence != after+1:
		return v, nil, reject(Gap, "sequence must be %d, got %d", after+1, v.Sequence)
	case Type(v.Type) == RunCreated || Type(v.Type) == ModelDelta:
		return v, nil, reject(TypeNotAllowed, "an executor must not send events of type %.64q", v.Type)
	}
	if err := v.checkForm(); err != nil {
		return v, nil, err
	}
	if err := checkExpansion(Type(v.Type), v.Payload); err != nil {
		return v, nil, reject(Malformed, "invalid payload for event type %s: %v", v.Type, err)
	}
	v.Payload = normalize(Type(v.Type), v.Payload)
	kept := v.AppendAs(make([]byte, 0, len(raw)+16), tenantID)
	if err := checkPayload(Type(v.Type), v.Payload); err != nil {
		return v, kept, reject(TypeNotAllowed, "invalid payload for event type %s: %v", v.Type, err)
	}
	return v, kept, nil
}

// scanOf scans an envelope of the run that head identifies.
func scanOf(raw []byte, head *Head) (View, error) {
	v, err := Scan(raw)
	switch {
	case err != nil:
		return v, reject(Malformed, "%v", err)
	case string(v.TenantID) != head.TenantID:
		return v, reject(WrongTenant, "tenant_id must be the sender's own tenant, %s", head.TenantID)
	case string(v.RunID) != head.RunID:
		return v, reject(NotOwner, "run_id must be %s", head.RunID)
	case string(v.AgentID) != head.AgentID:
		return v, reject(NotOwner, "agent_id must be %s", head.AgentID)
	}
	return v, nil
}

// checkForm checks the ids, the type and the time of an event.
func (v *View) checkForm() error {
	const notID = "%s must be 1 to %d characters of [A-Za-z0-9._-]"
	switch {
	case !id.Valid(string(v.ID)):
		return reject(Malformed, notID, "event_id", id.MaxLen)
	case v.hasStep && !id.Valid(string(v.StepID)):
		return reject(Malformed, notID, "step_id", id.MaxLen)
	case len(v.Type) > id.MaxLen || bytes.ContainsFunc(v.Type, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }):
		return reject(Malformed, "type must be at most %d bytes of printable text without spaces", id.MaxLen)
	}
	if _, err := time.Parse(time.RFC3339, string(v.Time)); err != nil {
		return reject(Malformed, "time must be in RFC 3339 format")
	}
	return nil
}

// CheckPrefix validates an envelope of the journal that comes with a forwarded run, and returns it in the canonical form used in
// journals, with the local tenant's id. head identifies the run by the sender's ids.
func CheckPrefix(raw []byte, head *Head, sequence uint64, localTenant string) ([]byte, error) {
	v, err := scanOf(OneLine(raw), head)
	switch {
	case err != nil:
		return nil, err
	case v.Sequence != sequence:
		return nil, reject(Gap, "the event has sequence number %d, expected %d", v.Sequence, sequence)
	case sequence == 1 && Type(v.Type) != RunCreated || sequence > 1 && Type(v.Type) != RunForwarded:
		return nil, reject(TypeNotAllowed, "unexpected event type %.64q at position %d in the forwarded run's journal",
			v.Type, sequence)
	}
	if err := v.checkForm(); err != nil {
		return nil, err
	}
	return v.AppendAs(make([]byte, 0, len(raw)+16), localTenant), nil
}

// AppendAs appends v in the canonical form used in journals, as an event of tenantID. Except for the tenant, an envelope written
// by AppendEnvelope is reproduced byte for byte.
func (v *View) AppendAs(b []byte, tenantID string) []byte {
	e := v.Envelope()
	e.TenantID = tenantID
	return e.append(b)
}

// OneLine returns an envelope from a request's body without the line breaks of indented JSON.
func OneLine(raw []byte) []byte {
	var line bytes.Buffer
	if !bytes.ContainsAny(raw, "\r\n") || json.Compact(&line, raw) != nil {
		return raw
	}
	return line.Bytes()
}
