package forward

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
)

// MaxIngest is the maximum number of events in one ingest.
const MaxIngest = 1000

// Ingest is the body of events:ingest, without the events.
type Ingest struct {
	SourceStackID string `json:"source_stack_id"`
	Dedupe        struct {
		Mode string `json:"mode"`
	} `json:"dedupe"`
}

// Ingested is the answer to events:ingest. Duplicates are also counted as rejected.
type Ingested struct {
	Accepted   int         `json:"accepted"`
	Rejected   int         `json:"rejected"`
	Duplicates int         `json:"duplicates"`
	Rejections []Rejection `json:"rejections"`
}

// Rejection describes an event that was not accepted.
type Rejection struct {
	EventID          string       `json:"event_id"`
	Reason           event.Reason `json:"reason"`
	ExpectedSequence uint64       `json:"expected_sequence,omitempty"`
}

func (i *Ingested) add(eventID string, v outbound.Verdict) {
	if v.Reason == "" {
		i.Accepted++
		return
	}
	i.Rejected++
	if v.Reason == event.Duplicate {
		i.Duplicates++
	}
	i.Rejections = append(i.Rejections, Rejection{EventID: eventID, Reason: v.Reason, ExpectedSequence: v.Expected})
}

// unread returns the error for event i of an ingest that can't be decoded, with the invalid field.
func unread(i int, raw []byte, err error) error {
	type envelope struct { // with the two members that event.Envelope keeps as they were sent
		event.Envelope
		Time    time.Time                  `json:"time"`
		Payload map[string]json.RawMessage `json:"payload"`
	}
	var e struct {
		envelope
		Event *envelope `json:"event"`
	}
	at := fmt.Sprintf("events[%d]", i)
	if err := strictjson.Decode(raw, &e); err != nil {
		return strictjson.Within(at, err)
	}
	return fault.Invalid(at, "The event is invalid: %s.", strings.TrimPrefix(err.Error(), "event: "))
}

type ingestArgs struct {
	Token       *token `json:"token,omitempty"` // only with the first part
	PeeringID   string `json:"peering_id"`
	TenantID    string `json:"tenant_id"`
	TheirTenant string `json:"their_tenant"`
	// Only restricts the events to runs that TheirTenant executes.
	Only   bool              `json:"only,omitempty"`
	Events []outbound.Pushed `json:"events"`
}

func (c *Commands) evalIngest(tx storage.Tx, a ingestArgs) ([]outbound.Verdict, error) {
	if _, err := admit(tx, a.PeeringID, a.Token); err != nil {
		return nil, err
	}
	return c.outbound.Ingest(tx, outbound.Pusher{PeeringID: a.PeeringID, TenantID: a.TenantID, TheirTenant: a.TheirTenant, Only: a.Only}, a.Events)
}

// part limits the events that go into one command, in bytes.
const part = 512 << 10

// Ingest accepts events that a peer pushes for runs that it executes for this organisation. If the caller is not a peer, by is
// nil, and all events are rejected because they don't belong to the caller. If any event can't be decoded, the whole request is
// refused.
func (e *Executor) Ingest(ctx context.Context, by *Caller, tenantID string, in Ingest, events []json.RawMessage) (*Ingested, uint64, error) {
	if err := in.validate(by, len(events)); err != nil {
		return nil, 0, err
	}

	pushed, ids, err := e.decodePushed(ctx, by, tenantID, events)
	if err != nil {
		return nil, 0, err
	}

	out := &Ingested{Rejections: []Rejection{}}
	if by == nil {
		for _, eventID := range ids {
			out.add(eventID, outbound.Verdict{Reason: event.NotOwner})
		}
		return out, 0, nil
	}

	verdicts, index, err := e.storePushed(ctx, by, tenantID, pushed)
	if err != nil {
		return nil, 0, err
	}

	for i, verdict := range verdicts {
		out.add(ids[i], verdict)
	}

	return out, index, nil
}

// validate checks an ingest with this many events. by is nil if the caller is not a peer.
func (in *Ingest) validate(by *Caller, events int) error {
	switch {
	case events == 0 || events > MaxIngest:
		return fault.Invalid("events", "events must contain 1 to %d events.", MaxIngest)

	case in.Dedupe.Mode != "" && in.Dedupe.Mode != "event_id":
		return fault.Invalid("ingest.dedupe.mode", "ingest.dedupe.mode must be \"event_id\".")

	case by != nil && in.SourceStackID != "" && in.SourceStackID != by.StackID:
		return fault.New(fault.Forbidden, "ingest.source_stack_id must match the sending node.").
			With("field", "ingest.source_stack_id")
	}

	return nil
}

// decodePushed returns the events of an ingest, and their ids. For a peer, it also checks the outputs of
// completed runs against their schemas.
func (e *Executor) decodePushed(
	ctx context.Context, by *Caller, tenantID string, events []json.RawMessage,
) (pushed []outbound.Pushed, ids []string, err error) {
	pushed = make([]outbound.Pushed, len(events))
	ids = make([]string, len(events))

	for i, raw := range events {
		raw = event.OneLine(raw)
		v, err := event.Scan(raw)
		if err != nil {
			return nil, nil, unread(i, raw, err)
		}
		if _, err := time.Parse(time.RFC3339, string(v.Time)); err != nil {
			return nil, nil, unread(i, raw, err)
		}

		pushed[i] = outbound.Pushed{RunID: string(v.RunID), Raw: raw}
		ids[i] = string(v.ID)

		if by != nil && event.Type(v.Type) == event.RunCompleted && id.Valid(pushed[i].RunID) {
			fits, err := e.o.Outbound.OutputFits(ctx, tenantID, pushed[i].RunID, v.Payload)
			if err != nil {
				return nil, nil, err
			}
			pushed[i].Misfit = !fits
		}
	}

	return pushed, ids, nil
}

// storePushed appends a peer's events in as many commands as their size requires. It returns a verdict
// for each event, and the index of the last command.
func (e *Executor) storePushed(
	ctx context.Context, by *Caller, tenantID string, pushed []outbound.Pushed,
) (verdicts []outbound.Verdict, index uint64, err error) {
	args := ingestArgs{Token: new(tokenOf(by)), PeeringID: by.Peering.ID, TenantID: tenantID, TheirTenant: tenantID}
	if grant, ok := by.Peering.Import(tenantID); ok {
		args.TheirTenant = grant.TenantID
	}
	if by.TenantID != "" {
		args.TheirTenant = by.TenantID
		args.Only = true
	}

	for len(pushed) > 0 {
		args.Events = firstPart(pushed)
		pushed = pushed[len(args.Events):]

		ofPart, at, err := e.o.Commands.ingest.Do(ctx, e.o.Store, id.New(id.Command), args)
		if err != nil {
			return nil, 0, err
		}

		verdicts = append(verdicts, ofPart...)
		index = at
		args.Token = nil
	}

	return verdicts, index, nil
}

// firstPart returns as many of the first events as fit into one command, and at least one.
func firstPart(pushed []outbound.Pushed) []outbound.Pushed {
	size := 0
	for i := range pushed {
		size += len(pushed[i].Raw)
		if i > 0 && size > part {
			return pushed[:i]
		}
	}

	return pushed
}
