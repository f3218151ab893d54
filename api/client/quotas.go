package client

import (
	"encoding/json"
	"maps"

	"github.com/nexixai/agentos/internal/strictjson"
)

// apart holds the members of quotas whose fields are outside of the objects that have them in JSON.
type apart[T any] struct {
	Runs struct {
		MaxWaitingRuns T `json:"max_waiting_runs,omitzero"`
	} `json:"runs,omitzero"`
	Storage struct {
		MaxFileBytes T `json:"max_file_bytes,omitzero"`
	} `json:"storage,omitzero"`
}

// QuotaFields selects among the limits of Quotas with the same names.
type QuotaFields struct {
	MaxConcurrentRuns, RunCreateQPS, RunCreateBurst, MaxWaitingRuns bool
	ToolCallsPerMinute                                              bool
	TokenBudget, MaxTokensPerRequest, MaxRequestsPerMinute          bool
	MaxMemoryBytes, MaxFileBytes                                    bool
}

// quotaLink ties one limit of Quotas to its form in JSON, where it may be omitted.
type quotaLink struct{ send, receive func() }

func linkQuota[T any](limit **T, explicit *bool, member *Opt[*T]) quotaLink {
	return quotaLink{
		send:    func() { *member = Opt[*T]{value: *limit, sent: *limit != nil || *explicit} },
		receive: func() { *limit, *explicit = member.value, member.sent },
	}
}

func (q *Quotas) links(u *QuotasUpdate) []quotaLink {
	explicit := &q.Explicit
	return []quotaLink{
		linkQuota(&q.Runs.MaxConcurrentRuns, &explicit.MaxConcurrentRuns, &u.Runs.MaxConcurrentRuns),
		linkQuota(&q.Runs.RunCreateQPS, &explicit.RunCreateQPS, &u.Runs.RunCreateQPS),
		linkQuota(&q.Runs.RunCreateBurst, &explicit.RunCreateBurst, &u.Runs.RunCreateBurst),
		linkQuota(&q.MaxWaitingRuns, &explicit.MaxWaitingRuns, &u.MaxWaitingRuns),
		linkQuota(&q.Tools.ToolCallsPerMinute, &explicit.ToolCallsPerMinute, &u.Tools.ToolCallsPerMinute),
		linkQuota(&q.Models.TokenBudget, &explicit.TokenBudget, &u.Models.TokenBudget),
		linkQuota(&q.Models.MaxTokensPerRequest, &explicit.MaxTokensPerRequest, &u.Models.MaxTokensPerRequest),
		linkQuota(&q.Models.MaxRequestsPerMinute, &explicit.MaxRequestsPerMinute, &u.Models.MaxRequestsPerMinute),
		linkQuota(&q.Storage.MaxMemoryBytes, &explicit.MaxMemoryBytes, &u.Storage.MaxMemoryBytes),
		linkQuota(&q.MaxFileBytes, &explicit.MaxFileBytes, &u.MaxFileBytes),
	}
}

// MarshalJSON implements json.Marshaler.
func (q Quotas) MarshalJSON() ([]byte, error) {
	var u QuotasUpdate
	for _, link := range q.links(&u) {
		link.send()
	}
	return u.MarshalJSON()
}

// UnmarshalJSON implements json.Unmarshaler.
func (q *Quotas) UnmarshalJSON(b []byte) error {
	var u QuotasUpdate
	err := u.UnmarshalJSON(b)
	for _, link := range q.links(&u) {
		link.receive()
	}
	return err
}

// MarshalJSON implements json.Marshaler.
func (q QuotasUpdate) MarshalJSON() ([]byte, error) {
	type plain QuotasUpdate
	return withApart(plain(q), q.MaxWaitingRuns, q.MaxFileBytes)
}

// UnmarshalJSON implements json.Unmarshaler.
func (q *QuotasUpdate) UnmarshalJSON(b []byte) error {
	type plain QuotasUpdate
	var a apart[Opt[*int64]]
	if err := strictjson.Unmarshal(b, &a); err != nil {
		return err
	}
	err := strictjson.Unmarshal(b, (*plain)(q))
	q.MaxWaitingRuns, q.MaxFileBytes = a.Runs.MaxWaitingRuns, a.Storage.MaxFileBytes
	return err
}

// withApart encodes quotas with the members that are apart, as far as they are set.
func withApart(quotas any, waitingRuns, fileBytes Opt[*int64]) ([]byte, error) {
	if waitingRuns.IsZero() && fileBytes.IsZero() {
		return json.Marshal(quotas)
	}
	var a apart[Opt[*int64]]
	a.Runs.MaxWaitingRuns, a.Storage.MaxFileBytes = waitingRuns, fileBytes
	members := map[string]map[string]json.RawMessage{}
	for _, part := range []any{quotas, a} {
		raw, err := json.Marshal(part)
		if err != nil {
			return nil, err
		}
		var some map[string]map[string]json.RawMessage
		if err := json.Unmarshal(raw, &some); err != nil {
			return nil, err
		}
		for name, object := range some {
			if members[name] == nil {
				members[name] = object
				continue
			}
			maps.Copy(members[name], object)
		}
	}
	return json.Marshal(members)
}
