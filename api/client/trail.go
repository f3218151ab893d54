package client

import (
	"cmp"
	"fmt"
	"strings"
)

// PassedTarget is a target of a run's route that was passed over or left, with the reason.
type PassedTarget struct {
	Organization string `json:"organization"`
	// SellerTenantID is set if the target is another tenant of this cluster.
	SellerTenantID string `json:"seller_tenant_id,omitempty"`
	Code           string `json:"code"`
	Message        string `json:"message"`
	// Sent says that the target was sent the run's input, or may have been.
	Sent bool `json:"sent"`
}

// String returns the target, whether it has got the input, and the reason.
func (t PassedTarget) String() string {
	exposure := "not sent"
	if t.Sent {
		exposure = "input sent"
	}
	return fmt.Sprintf("%s (%s, %s): %s", cmp.Or(t.SellerTenantID, t.Organization, "a node"), t.Code, exposure, t.Message)
}

// Passed returns the targets that the run has passed over or left.
func (p Placement) Passed() []PassedTarget {
	if p.PassedOver == nil {
		return nil
	}
	return *p.PassedOver
}

// Organization returns the other organisation that the record is about, such as a run's target, or "".
func (r AuditRecord) Organization() string { return r.detail("organization") }

// Summary says in a line where a run's input went or, for other records, why a request was refused.
// It returns "" if the record says neither.
func (r AuditRecord) Summary() string {
	target := cmp.Or(r.detail("seller_tenant_id"), r.Organization())
	reason := r.detail("reason")

	switch {
	case r.Action == "run.return":
		return "executed by this cluster"
	case strings.HasPrefix(r.Action, "key.") && r.detail("principal_id") != "":
		return r.describeHolder()
	case target == "":
		return reason
	}

	switch r.Action {
	case "run.create", "run.forward", "run.send":
		return "offered to " + target + ": " + r.describeData()
	case "run.accept":
		return "accepted by " + target
	case "run.replace":
		return "left " + target + ", and replaced by " + r.detail("replaced_by")
	case "run.abandon":
		return "sent to " + target + ": " + reason
	case "run.withdraw":
		if r.Details["sent"] == true {
			return "sent to " + target + ", which did not take it: " + reason
		}
		return "not sent to " + target + ": " + reason
	}
	return reason
}

// describeHolder names the principal and the roles of a key.
func (r AuditRecord) describeHolder() string {
	text := "held by " + r.detail("principal_id")
	roles, _ := r.Details["roles"].([]any)
	for _, role := range roles {
		text += fmt.Sprint(", ", role)
	}
	return text
}

// describeData lists what the record of an offer says about the run's data.
func (r AuditRecord) describeData() string {
	parts := []string{r.detail("agent_id")}
	for _, d := range [...]struct{ name, label string }{
		{"tool_id", ""},
		{"data_classification", "class "},
		{"ruleset", "ruleset "},
		{"route", "route "},
		{"parent_run_id", "called by "},
		{"previous_run_id", "with the conversation of "},
	} {
		if value := r.detail(d.name); value != "" {
			parts = append(parts, d.label+value)
		}
	}

	fileIDs, _ := r.Details["file_ids"].([]any)
	for _, fileID := range fileIDs {
		parts = append(parts, fmt.Sprint("file ", fileID))
	}
	return strings.Join(parts, ", ")
}

func (r AuditRecord) detail(name string) string {
	text, _ := r.Details[name].(string)
	return text
}
