package client

import (
	"context"
	"net/http"
	"time"
)

// DeletionOrder names what DeleteRuns is about: a run, a user, or all waiting requests of a buyer.
type DeletionOrder struct {
	RunID  string `json:"run_id,omitempty"`
	UserID string `json:"user_id,omitempty"`
	// Buyer is ORGANIZATION, ORGANIZATION/TENANT, or a tenant of this cluster.
	Buyer string `json:"buyer,omitempty"`
	// Refusal refuses the buyer's requests, for this reason.
	Refusal string `json:"refusal,omitempty"`
	// Without Confirm, nothing changes.
	Confirm bool `json:"confirm,omitempty"`
}

// RunDeletion is a request to delete runs or a user's data.
type RunDeletion struct {
	// ID is "" while Status is planned.
	ID string `json:"deletion_id,omitempty"`
	// Status is that of the tenant's own copy: planned, waiting, deleting, deleted or refused.
	Status string `json:"status"`
	Reason string `json:"reason,omitempty"`
	// UserID is known only until the own copy is deleted.
	UserID      string    `json:"user_id,omitempty"`
	RunIDs      []string  `json:"run_ids,omitempty"`
	Buyer       string    `json:"buyer,omitempty"`
	RequestedAt time.Time `json:"requested_at,omitzero"`
	// Remaining is nil in lists, and once the status is deleted or refused, unless there are later runs.
	Remaining *DeletionRemaining `json:"remaining,omitempty"`
	Peers     []DeletionPeer     `json:"peers"`
}

// DeletionRemaining is what a RunDeletion has yet to delete in its own tenant.
type DeletionRemaining struct {
	Runs int `json:"runs"`
	// RunIDs are those of the first 100 runs.
	RunIDs        []string `json:"run_ids"`
	Conversations int      `json:"conversations"`
	Files         int      `json:"files"`
	MemoryValues  int      `json:"memory_values"`
	Responses     int      `json:"responses"`
	// These runs stay: the user's that are newer than the request, and those of other buyers' users, or of
	// the tenant's own, with the same id.
	LaterRuns    int `json:"later_runs"`
	NamesakeRuns int `json:"namesake_runs"`
	// OtherUsersRuns are those of Runs that other users have created, such as turns of a shared conversation.
	OtherUsersRuns int `json:"other_users_runs"`
}

// DeletionPeer is the outcome of a RunDeletion at an organisation that was sent the data.
type DeletionPeer struct {
	Organization string `json:"organization"`
	// SellerTenantID is set for a seller in this cluster.
	SellerTenantID string `json:"seller_tenant_id,omitempty"`
	// Status is planned, waiting, deleted, refused or unable.
	Status string `json:"status"`
	Reason string `json:"reason,omitempty"`
}

// DeletionResult is the response to a DeletionOrder.
type DeletionResult struct {
	Deletions []RunDeletion `json:"deletions"`
	// Notes say what no deletion removes.
	Notes []string `json:"notes"`
}

// DeleteRuns deletes a run or a user's data, also at the peers that were sent it, or decides about a
// buyer's requests. Repeating it without Confirm shows the progress. It requires a tenant's administrator.
func (c *Client) DeleteRuns(ctx context.Context, o DeletionOrder) (*DeletionResult, error) {
	body := struct {
		Deletion DeletionOrder `json:"deletion"`
	}{o}
	return whole[DeletionResult](ctx, c, Request{Method: http.MethodPost, Path: "/v1/run-deletions", Body: body})
}

// RunDeletions lists the tenant's deletion requests that have not ended.
func (c *Client) RunDeletions() *List[RunDeletion] {
	return &List[RunDeletion]{c: c, path: "/v1/run-deletions", plural: "deletions"}
}
