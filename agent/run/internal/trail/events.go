package trail

import (
	"bytes"
	"encoding/json"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/audit"
)

// MayRefuse reports whether an event may say that policy or a budget has refused something. It decodes
// nothing, because every event passes here.
func MayRefuse(d *event.Draft) bool {
	if d.Type != event.RunFailed && d.Type != event.ToolCallCompleted {
		return false
	}
	return bytes.Contains(d.Payload, []byte(fault.PolicyBlocked)) || bytes.Contains(d.Payload, []byte(fault.QuotaExceeded))
}

// failure is the part of an event's payload that says why a run or a tool call has failed.
type failure struct {
	ToolID string        `json:"tool_id"`
	Error  payload.Error `json:"error"`
}

// RecordEvent records the refusal in an event that this cluster has written, if there is one. f is set if
// the event ends a forwarded run.
func (r *Run) RecordEvent(tx storage.Tx, d *event.Draft, f *run.Forwarding) error {
	var failed failure
	_ = json.Unmarshal(d.Payload, &failed) // other payloads leave it empty

	if err := r.recordRefusal(tx, &failed); err != nil {
		return err
	}
	if f == nil {
		return nil
	}
	return r.recordEnd(tx, f, failed.Error.Uncertain())
}

// recordRefusal records that the tenant's policy or one of its limits has refused a run's call. The error's
// message stays out, because it may quote a tool or a model.
func (r *Run) recordRefusal(tx storage.Tx, failed *failure) error {
	why := &failed.Error
	d := details{"agent_id": r.AgentID}
	switch {
	case why.Details["peer"] != nil: // the refusal is the peer's
		return nil
	case why.Code == fault.PolicyBlocked:
		d["reason"] = "Policy has blocked a call of the run."
	case why.Code == fault.QuotaExceeded:
		d["reason"] = "A budget or a limit has refused a call of the run."
	default:
		return nil
	}

	d.set("tool_id", failed.ToolID)
	for _, name := range [...]string{"reasons", "budget_id", "quota"} {
		if value := why.Details[name]; value != nil {
			d[name] = value
		}
	}

	record := r.record("run.refuse", string(why.Code), d)
	record.Policy, _ = why.Details["policy_id"].(string)
	_, err := audit.Append(tx, record)
	return err
}
