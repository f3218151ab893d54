package client

import (
	"context"
	"net/http"
	"time"
)

// ClusterSealKey describes the key that encrypts a cluster's secrets, and how far its replacement is.
type ClusterSealKey struct {
	Fingerprint string `json:"fingerprint"`
	// Former are the replaced keys, the latest first.
	Former []FormerSealKey `json:"former"`
	// Next is nil unless a new key is announced.
	Next *NextSealKey `json:"next,omitempty"`
	// Exposed names what a former key still decrypts and the cluster replaces by itself: "ca" and "gossip_key".
	Exposed []string `json:"exposed"`
	// OldNodeKeys are the members whose private key from before the replacement still admits them.
	OldNodeKeys []string `json:"old_node_keys"`
}

// FormerSealKey is a key that only backups from before ReplacedAt need.
type FormerSealKey struct {
	Fingerprint string    `json:"fingerprint"`
	ReplacedAt  time.Time `json:"replaced_at"`
}

// NextSealKey is a key that the cluster will use once all members have it.
type NextSealKey struct {
	Fingerprint string   `json:"fingerprint"`
	WaitsFor    []string `json:"waits_for"` // stack ids
}

// ListedSecret describes a secret that only its source can replace.
type ListedSecret struct {
	TenantID string `json:"tenant_id,omitempty"` // "" for a secret of the whole cluster
	Kind     string `json:"kind"`
	ID       string `json:"id"`
	Count    int    `json:"count,omitempty"` // of personal logins
	// Exposed says that whoever had the machines before the last "cluster rekey" may know the secret.
	Exposed bool   `json:"exposed"`
	Replace string `json:"replace"` // how to replace it
}

// ClusterSecrets lists the cluster's secrets without their values, administrators' keys first.
func (c *Client) ClusterSecrets(ctx context.Context) ([]ListedSecret, error) {
	type secretList struct {
		Secrets []ListedSecret `json:"secrets"`
	}

	list, err := whole[secretList](ctx, c, Request{Method: http.MethodGet, Path: "/v1/admin/cluster/secrets"})
	if err != nil {
		return nil, err
	}
	return list.Secrets, nil
}
