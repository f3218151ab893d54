package placement

import (
	"cmp"
	"fmt"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
)

// objectionOf returns the refusal that the verdict on o predicts, or nil if a run may be offered there. It has
// the code with which the target itself would refuse. The report of a silent peer is old, so it ends no run.
func (d *decision) objectionOf(o *option) *run.Objection {
	predicts := o.refuses || !o.ok || o.objection == run.VerdictRejected
	if !predicts {
		return nil
	}

	refusal := run.Refusal{Code: fault.Unavailable, Reason: string(o.objection), Message: o.why}
	onlyRefuses := o.ok || o.objection.NeedsConsent()

	switch {
	case o.idle == 3:
	case o.refuses && onlyRefuses:
		refusal.Code = cmp.Or(o.refusalCode, fault.Conflict)
		refusal.ResetsAt = o.resetsAt
	case o.objection == run.VerdictNoGrant:
		refusal.Code = fault.Forbidden
	case o.objection == run.VerdictAgentMissing:
		refusal.Code = fault.NotFound
	}
	refusal.Permanent = !refusal.Code.Retryable()

	if remedy := d.remedy(o); refusal.Permanent && remedy != "" {
		refusal.Message += fmt.Sprintf(" The input was not sent, and nothing was charged (%s); run '%s'.", o.objection, remedy)
	}
	return &run.Objection{Refusal: refusal, Uncertain: o.ok && o.uncertain && o.objection != run.VerdictRejected}
}
