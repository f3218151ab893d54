package client

import (
	"context"
	"encoding/json"
	"net/http"
)

// MemoryChange is a put or a delete in a batch.
type MemoryChange struct {
	Key string `json:"key"`
	// Value is any JSON, and Metadata an optional JSON object.
	Value    json.RawMessage `json:"value,omitempty"`
	Metadata json.RawMessage `json:"metadata,omitempty"`
	// OnlyNew makes the put fail with a conflict if the key has a value.
	OnlyNew bool `json:"only_new,omitempty"`
	// Delete deletes the key's value, if it has one. The change then has only a key.
	Delete bool `json:"delete,omitempty"`
}

// BatchMemory applies up to 1,000 changes of together 1 MiB to a namespace, in their order, in one commit.
// It returns how many of the first were applied: send the rest again. If the first change fails,
// it returns that error.
func (c *Client) BatchMemory(ctx context.Context, namespace string, changes []MemoryChange) (applied int, err error) {
	body, err := verbatim(struct {
		Changes []MemoryChange `json:"changes"`
	}{changes})
	if err != nil {
		return 0, err
	}

	count, err := change[int](ctx, c, http.MethodPost, "applied", "/v1/memory/{ns}:batch", body, namespace)
	if err != nil {
		return 0, err
	}
	return *count, nil
}
