package run

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// CheckOutput returns an *event.Rejection unless the payload of a run.completed event from another
// organisation has an answer that fits schema, which may be empty.
func (s *OutboundService) CheckOutput(schema json.RawMessage, payload []byte) error {
	if len(schema) == 0 || s.values == nil {
		return nil
	}
	o, err := DecodeOutcome(payload)
	if err != nil || o.Output == nil || o.Output.Type != "json" || len(o.Output.Value) == 0 || !json.Valid([]byte(o.Output.Text)) {
		return &event.Rejection{Reason: event.OutputSchema, Detail: "its answer isn't JSON"}
	}
	err = s.values(schema, o.Output.Value)
	if text := []byte(o.Output.Text); err == nil && !bytes.Equal(text, o.Output.Value) {
		err = s.values(schema, text)
	}
	if err == nil {
		return nil
	}
	detail := "its answer doesn't fit the schema"
	if _, reasons, found := strings.Cut(fault.Of(err).Message, ": "); found {
		detail += ": " + reasons
	}
	return &event.Rejection{Reason: event.OutputSchema, Detail: detail}
}

// OutputFits is CheckOutput for a run of the tenant. It reports true if there is no such run.
func (s *OutboundService) OutputFits(ctx context.Context, tenantID, runID string, payload []byte) (bool, error) {
	var schema json.RawMessage
	err := storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) error {
		rec, err := ReadRecord(r, KeysOf(tenantID, runID))
		if err != nil {
			return err
		}
		req, err := rec.DecodeRequest()
		if err == nil {
			schema = req.AnswerSchema(payload)
		}
		return err
	})
	if Unreadable(err) {
		return true, nil
	}
	return err == nil && s.CheckOutput(schema, payload) == nil, err
}
