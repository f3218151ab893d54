package model

import (
	"slices"

	"go.uber.org/zap"
)

// ReasonMarkedCall is among the reasons of a policy outcome if the arguments of a tool call in the
// answer contain a redaction mark, or a placeholder that wasn't restored.
const ReasonMarkedCall = "tool_call_redacted"

// Restored is a value that policy has put into an answer in place of its placeholder. When the
// answer is sent to a model again, the value is replaced even where no detector would find it.
type Restored struct {
	Placeholder string `json:"placeholder"`
	Value       string `json:"value"`
}

// ReversibleRules is implemented by rules that belong to one call. Request and Texts replace values
// by placeholders and remember them; Answer and Stream of the same value restore them. The result
// of Request therefore can't be reused with the rules of another call.
type ReversibleRules interface {
	Rules
	// Reversible only marks the type.
	Reversible()
}

// logMarkedCall tells the operator that a tool got a redaction mark instead of a value. Most chat
// clients show nothing of a policy outcome to their users.
func (c *chatCall) logMarkedCall(o PolicyOutcome) {
	if !slices.Contains(o.Reasons, ReasonMarkedCall) {
		return
	}
	c.g.log.Warn("a tool call contains a redaction mark instead of a value",
		zap.String("tenant_id", c.caller.Tenant.ID), zap.String("principal_id", c.caller.Auth.Principal.ID),
		zap.String("policy_id", c.caller.policyID()), zap.String("run_id", c.caller.RunID),
		zap.String("request_id", c.req.RequestID))
}
