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

// MarshalJSON implements json.Marshaler.
func (q Quotas) MarshalJSON() ([]byte, error) {
	type plain Quotas
	return withApart(plain(q), Some(q.MaxWaitingRuns), Some(q.MaxFileBytes))
}

// UnmarshalJSON implements json.Unmarshaler.
func (q *Quotas) UnmarshalJSON(b []byte) error {
	type plain Quotas
	var a apart[*int64]
	if err := strictjson.Unmarshal(b, &a); err != nil {
		return err
	}
	err := strictjson.Unmarshal(b, (*plain)(q))
	q.MaxWaitingRuns, q.MaxFileBytes = a.Runs.MaxWaitingRuns, a.Storage.MaxFileBytes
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
