package client

// TargetVerdict says whether a run of the caller's tenant would get through to a target now. Recent
// failures are no part of it.
type TargetVerdict struct {
	// Code is ok, or a reason such as unreachable or price_changed. More may come.
	Code string `json:"code"`
	// Message is one sentence for people.
	Message string `json:"message"`
	// Remedy is the command that helps, or "" if there is none.
	Remedy string `json:"remedy,omitempty"`
}

// Blocks reports whether v says that runs don't get through. It returns false for nil.
func (v *TargetVerdict) Blocks() bool { return v != nil && v.Code != "ok" }

// NeedsConsent reports whether runs are refused until the tenant accepts the offer again.
func (v *TargetVerdict) NeedsConsent() bool {
	return v != nil && (v.Code == "price_changed" || v.Code == "schema_changed" || v.Code == "terms_not_accepted")
}
