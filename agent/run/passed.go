package run

import (
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/truncate"
)

// PassedTarget is a target of a run's route that was passed over or left, with the reason. It never
// enters the journal, which other organisations get.
type PassedTarget struct {
	Organization string `json:"organization"`
	// SellerTenantID is set if the target is another tenant of this cluster.
	SellerTenantID string      `json:"seller_tenant_id,omitempty"`
	Code           VerdictCode `json:"code"`
	Message        string      `json:"message"`
	// Sent says that the target was sent the run's input, or may have been.
	Sent bool `json:"sent"`
}

// maxPassedMessage limits the message of a PassedTarget, in bytes, because a peer may have written it.
const maxPassedMessage = 400

// LocalRoute is what a run in this cluster keeps of the route that has placed it here.
type LocalRoute struct {
	RouteID    string         `json:"route_id"`
	PassedOver []PassedTarget `json:"passed_over,omitempty"`
}

// SetLocalRoute adds how a route has placed a run in this cluster. A nil route adds nothing.
func (p *Placement) SetLocalRoute(route *LocalRoute) {
	if route != nil {
		p.RouteID = route.RouteID
		p.PassedOver = route.PassedOver
	}
}

// HideTargets removes what tells the organisation that a run came from who else was to get the run. The
// id of a route may name its first seller.
func (p *Placement) HideTargets() {
	p.RouteID = ""
	p.LastRefusal = nil
	p.PassedOver = nil
}

// Passed returns the entry for t in a list of the targets that were passed over.
func (t *Target) Passed(code VerdictCode, message string) PassedTarget {
	p := PassedTarget{Organization: t.Organization, Code: code, Message: truncate.WithEllipsis(message, maxPassedMessage)}
	if t.WithinCluster() {
		p.SellerTenantID = t.TenantID
	}
	return p
}

// SameTarget reports whether p and other are about one target.
func (p PassedTarget) SameTarget(other PassedTarget) bool {
	return p.Organization == other.Organization && p.SellerTenantID == other.SellerTenantID
}

// WithPassed returns a copy of list in which entries replace the earlier ones of their targets. A target
// that was sent the input stays marked.
func WithPassed(list []PassedTarget, entries ...PassedTarget) []PassedTarget {
	list = slices.Clone(list)
	for _, entry := range entries {
		i := slices.IndexFunc(list, entry.SameTarget)
		if i < 0 {
			list = append(list, entry)
			continue
		}

		entry.Sent = entry.Sent || list[i].Sent
		list[i] = entry
	}
	return list
}

// verdictCode returns the code with which placement would have predicted the refusal. If there is none, it
// returns the refusal's reason or its error code.
func (r *Refusal) verdictCode() VerdictCode {
	switch {
	case r.Reason != "":
		return VerdictCode(r.Reason)
	case r.ResetsAt != nil:
		return VerdictBudgetExhausted
	}

	switch r.Code {
	case fault.RateLimited:
		return PassedBusy
	case fault.Unavailable:
		return VerdictNotReady
	case fault.Forbidden:
		return VerdictNoGrant
	case fault.NotFound:
		return VerdictAgentMissing
	}
	return VerdictCode(r.Code)
}

// Left returns why the target with an index doesn't have the run, and whether that is known.
func (f *Forwarding) Left(index int) (why PassedTarget, known bool) {
	t := &f.Targets[index]
	if refusal, refused := f.RefusalOf(index); refused {
		why = t.Passed(refusal.verdictCode(), refusal.Message)
		why.Sent = !refusal.Unsent
		return why, true
	}

	why = t.Passed("", "")
	if i := slices.IndexFunc(f.Skipped, why.SameTarget); i >= 0 {
		return f.Skipped[i], true
	}
	return why, false
}

// PassedOver returns the targets that the run has passed over or left. It omits the current target,
// unless the run is held and that target has refused it.
func (f *Forwarding) PassedOver() []PassedTarget {
	list := slices.Clone(f.Skipped)
	for i := range f.Targets {
		if _, refused := f.RefusalOf(i); refused {
			why, _ := f.Left(i)
			list = WithPassed(list, why)
		}
	}

	if _, refused := f.RefusalOf(f.Next % len(f.Targets)); refused && f.Phase == Held {
		return list
	}
	return slices.DeleteFunc(list, f.Target().Passed("", "").SameTarget)
}

// Audited is the last thing that the audit log says about a target of a run.
type Audited string

// The states of a target in the audit log.
const (
	AuditedOffered Audited = "offered"
	AuditedUnsent  Audited = "unsent"
	AuditedRefused Audited = "refused"
	// AuditedOfferedAgain follows AuditedUnsent, and lasts until the run is sent there or its place is final.
	AuditedOfferedAgain Audited = "offered_again"
)
