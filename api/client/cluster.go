package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

// Cluster describes the nodes that share one store, as seen by one of them.
type Cluster struct {
	ID           string   `json:"cluster_id"`
	StoreEpoch   string   `json:"store_epoch"`
	StoreVersion int      `json:"store_version"` // of the layouts and commands in use
	Leader       *string  `json:"leader"`        // a stack_id; nil while there is none
	Term         uint64   `json:"term"`
	AppliedIndex uint64   `json:"applied_index"`
	Version      string   `json:"version"`
	CanSign      bool     `json:"can_sign"` // the node can sign certificates for nodes that join
	Members      []Member `json:"members"`
	Warnings     []string `json:"warnings"`
	Upgrade      *Upgrade `json:"upgrade"`
	Organization string   `json:"organization,omitempty"`
	// ReportedLeader is the leader that other members follow while the node that answered follows none.
	ReportedLeader string `json:"reported_leader,omitempty"`
	// RunStorage is nil if the node doesn't know it.
	RunStorage *RunStorage `json:"run_storage"`
	CA         *ClusterCA  `json:"ca"`
	// SealKey is nil if the node doesn't know the cluster's key.
	SealKey *ClusterSealKey `json:"seal_key,omitempty"`
	// Drill is nil unless the cluster is one.
	Drill *Drill `json:"drill,omitempty"`
	// PostgresCopy is nil without a database.
	PostgresCopy *PostgresCopy `json:"postgres_copy,omitempty"`
}

// Drill describes a cluster that was restored or recovered as a rehearsal.
type Drill struct {
	Allow []string `json:"allow"` // what it may use, such as "models"
}

// ClusterCA is the CA that signs the certificates of an organisation's nodes.
type ClusterCA struct {
	Fingerprint string     `json:"fingerprint"` // SHA-256 of its certificate
	ExpiresAt   time.Time  `json:"expires_at"`
	Former      []FormerCA `json:"former"` // those that it has replaced, the latest first
	// WaitsFor is nil unless a former CA is still trusted. It is given up when all of these have followed, or else at RetiresAt.
	WaitsFor  *CAFollowers `json:"waits_for"`
	RetiresAt *time.Time   `json:"retires_at"`
	// RetiredAcceptedBy are the organisations that still accept a retired CA.
	RetiredAcceptedBy []string `json:"retired_accepted_by,omitempty"`
}

// FormerCA is a CA that was replaced.
type FormerCA struct {
	Fingerprint string     `json:"fingerprint"`
	ReplacedAt  time.Time  `json:"replaced_at"`
	RetiredAt   *time.Time `json:"retired_at"` // nil while it is trusted
}

// CAFollowers are those that don't use a new CA yet.
type CAFollowers struct {
	Members  []string `json:"members"`  // stack ids
	Peerings []string `json:"peerings"` // peering ids
}

// RunStorage says how much disk runs take on the node that was asked.
type RunStorage struct {
	Bytes int64 `json:"bytes"`
	// KeptForEver are the largest tenants without a RunRetentionMS.
	KeptForEver []TenantRuns `json:"kept_for_ever"`
}

// TenantRuns is how much disk the runs of one tenant take.
type TenantRuns struct {
	TenantID string `json:"tenant_id"`
	Bytes    int64  `json:"bytes"`
}

// Upgrade says whether the members of a cluster can return to an earlier release.
type Upgrade struct {
	Final           bool       `json:"final"`            // no earlier release can read the store
	StoreVersion    int        `json:"store_version"`    // the highest that any member supports
	Behind          []string   `json:"behind"`           // the members that don't support it yet
	ReversibleUntil *time.Time `json:"reversible_until"` // when the store's version rises by itself; nil if it won't
}

// Member is one node of a cluster.
type Member struct {
	StackID       string `json:"stack_id"`
	Role          string `json:"role"`   // voter, nonvoter or joining
	Status        string `json:"status"` // alive, suspect, dead or left
	State         string `json:"state"`  // active or draining
	Region        string `json:"region"`
	APIURL        string `json:"api_url"`
	ClusterAddr   string `json:"cluster_addr"`
	Version       string `json:"version"`
	StoreVersion  int    `json:"store_version"`   // the highest that its binary supports
	LastContactMS *int64 `json:"last_contact_ms"` // nil for never
	AppliedIndex  uint64 `json:"applied_index"`
	Lag           uint64 `json:"lag"` // entries behind the most advanced member
	// Problem says why the member can't serve; "" if it can, or is drained.
	Problem string `json:"problem,omitempty"`
	// Diverged says that the member has stopped serving, because its data differs from the cluster's.
	Diverged bool `json:"diverged"`
	// DiskFreeBytes is the free space of the disk with its store, and CertificateExpiresAt the end of its certificate, which it renews long
	// before. Both are zero if the member doesn't say.
	DiskFreeBytes        int64     `json:"disk_free_bytes"`
	CertificateExpiresAt time.Time `json:"certificate_expires_at"`
	// Transfer is nil unless the member needs a copy of the store.
	Transfer *StoreTransfer `json:"transfer,omitempty"`
	// Hash is the hash of its state. Members at the same AppliedIndex must have the same.
	Hash string `json:"hash,omitempty"`
}

// StoreTransfer is the progress of the copy of the store that the leader sends to a member.
type StoreTransfer struct {
	SentBytes  int64  `json:"sent_bytes"`
	TotalBytes int64  `json:"total_bytes"`
	Problem    string `json:"problem,omitempty"` // why it doesn't proceed, if it doesn't
}

// Cluster returns the cluster as the node sees it. It also works while there is no leader.
func (c *Client) Cluster(ctx context.Context) (*Cluster, error) {
	return get[Cluster](ctx, c, "cluster", "/v1/admin/cluster")
}

// BriefCluster is Cluster without what is slow: RunStorage, and the warnings about backups and backends that fail.
func (c *Client) BriefCluster(ctx context.Context) (*Cluster, error) {
	r := Request{Method: http.MethodGet, Path: "/v1/admin/cluster", Query: url.Values{"brief": {"true"}}}
	return request[Cluster](ctx, c, r, "cluster")
}

// JoinToken lets nodes join. Token is only returned on creation.
type JoinToken struct {
	ID            string    `json:"token_id"`
	Token         string    `json:"token"`
	ExpiresAt     time.Time `json:"expires_at"`
	Uses          int       `json:"uses"`
	CAFingerprint string    `json:"ca_fingerprint"`
	Addresses     []string  `json:"addresses"` // cluster addresses of members to join through
}

// CreateJoinToken creates a join token; zero values mean an hour and one node.
func (c *Client) CreateJoinToken(ctx context.Context, ttl time.Duration, uses int) (*JoinToken, error) {
	body := map[string]any{"ttl_seconds": ttlSeconds(ttl), "uses": uses}
	return request[JoinToken](ctx, c, Request{Method: http.MethodPost, Path: "/v1/admin/cluster/join-tokens", Body: body}, "join_token")
}

// TransferLeader asks the leader to transfer leadership to a member, or to the most up-to-date one if stackID is "". It returns
// when the request is recorded; Cluster then shows who leads.
func (c *Client) TransferLeader(ctx context.Context, stackID string) (*Cluster, error) {
	body := map[string]any{"stack_id": stackID}
	return request[Cluster](ctx, c, Request{Method: http.MethodPost, Path: "/v1/admin/cluster:transfer-leader", Body: body}, "cluster")
}

// RotateGossipKey replaces the key of the members' gossip. It returns when no member that responds still has the old key.
func (c *Client) RotateGossipKey(ctx context.Context) (*Cluster, error) {
	return request[Cluster](ctx, c, Request{Method: http.MethodPost, Path: "/v1/admin/cluster:rotate-gossip-key", Slow: true}, "cluster")
}

// RotateCA replaces the CA that signs the certificates of the organisation's nodes. Members and peers follow in the background; Cluster.CA says how
// far they are. While the former CA is trusted, another call changes nothing. It fails with fault.UnsupportedCapability if peers can't follow,
// unless force is set.
func (c *Client) RotateCA(ctx context.Context, force bool) (*Cluster, error) {
	return request[Cluster](ctx, c, Request{Method: http.MethodPost, Path: "/v1/admin/cluster:rotate-ca", Body: map[string]any{"force": force}}, "cluster")
}

// RetireCA ends the trust in the former CA at once, also if not all have followed.
func (c *Client) RetireCA(ctx context.Context) (*Cluster, error) {
	return request[Cluster](ctx, c, Request{Method: http.MethodPost, Path: "/v1/admin/cluster:retire-ca"}, "cluster")
}

// FinalizeUpgrade raises the version of the cluster's store to the highest that the members support. After that, none of them can
// return to its earlier release. It fails with fault.UnsupportedCapability while members are behind.
func (c *Client) FinalizeUpgrade(ctx context.Context) (*Cluster, error) {
	return request[Cluster](ctx, c, Request{Method: http.MethodPost, Path: "/v1/admin/cluster:finalize"}, "cluster")
}

// DrainMember stops giving new runs to a member; UndrainMember reverses that.
func (c *Client) DrainMember(ctx context.Context, stackID string) error {
	return c.member(ctx, http.MethodPost, stackID, ":drain")
}

// UndrainMember lets a drained member take runs again.
func (c *Client) UndrainMember(ctx context.Context, stackID string) error {
	return c.member(ctx, http.MethodPost, stackID, ":undrain")
}

// RemoveMember removes a member from its cluster permanently.
func (c *Client) RemoveMember(ctx context.Context, stackID string) error {
	return c.member(ctx, http.MethodDelete, stackID, "")
}

func (c *Client) member(ctx context.Context, method, stackID, verb string) error {
	_, err := c.Do(ctx, Request{Method: method, Path: "/v1/admin/cluster/members/" + url.PathEscape(stackID) + verb})
	return err
}

// Backup writes a copy of the node's whole store to w and returns the log index that it contains. If the transfer is interrupted,
// Backup returns an error and the copy is unusable. progress, which may be nil, is called with the number of bytes received and
// the total.
func (c *Client) Backup(ctx context.Context, w io.Writer, progress func(done, size int64)) (index uint64, err error) {
	return c.BackupWith(ctx, w, BackupOptions{Progress: progress})
}

// BackupOptions are the choices of BackupWith.
type BackupOptions struct {
	// AllowIncomplete leaves out the files that the file bucket doesn't serve, instead of failing. Only
	// the backup itself says which: see node.VerifyWithFiles.
	AllowIncomplete bool
	// Progress is that of Backup.
	Progress func(done, size int64)
}

// BackupWith is Backup with options.
func (c *Client) BackupWith(ctx context.Context, w io.Writer, o BackupOptions) (index uint64, err error) {
	r := Request{Method: http.MethodPost, Path: "/v1/admin/backup"}
	if o.AllowIncomplete {
		r.Query = url.Values{"allow_incomplete": {"true"}}
	}
	resp, err := c.send(ctx, r, nil, "application/x-tar")
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		_, err := c.read(ctx, r, resp)
		return 0, err
	}
	from := &counted{Reader: resp.Body, size: resp.ContentLength, progress: o.Progress}
	if _, err := io.Copy(w, from); err != nil {
		return 0, fmt.Errorf("backup download interrupted after %d of %d bytes: %w", from.done, from.size, withCause(ctx, err))
	}
	return (&Answer{Header: resp.Header}).Index(), nil
}

// counted reports how much was read.
type counted struct {
	io.Reader
	done, size int64
	progress   func(done, size int64)
}

// Read implements io.Reader.
func (c *counted) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.done += int64(n)
	if c.progress != nil && n > 0 {
		c.progress(c.done, c.size)
	}
	return n, err
}

// JoinSecret lets the nodes that it names join a cluster, as often as they need to, until it is revoked. Secret is only returned
// on creation.
type JoinSecret struct {
	ID        string     `json:"secret_id"`
	Secret    string     `json:"secret,omitempty"`
	Nodes     []string   `json:"nodes"` // stack ids
	CreatedAt time.Time  `json:"created_at"`
	RevokedAt *time.Time `json:"revoked_at,omitempty"`
}

// CreateJoinSecret creates a join secret for the nodes with these stack ids.
func (c *Client) CreateJoinSecret(ctx context.Context, nodes []string) (*JoinSecret, error) {
	body := map[string]any{"nodes": nodes}
	return request[JoinSecret](ctx, c, Request{Method: http.MethodPost, Path: "/v1/admin/cluster/join-secrets", Body: body}, "join_secret")
}

// JoinSecrets lists the cluster's join secrets, revoked ones too.
func (c *Client) JoinSecrets() *List[JoinSecret] {
	return &List[JoinSecret]{c: c, path: "/v1/admin/cluster/join-secrets", plural: "join_secrets"}
}

// RevokeJoinSecret revokes a join secret. Nodes that joined with it stay members.
func (c *Client) RevokeJoinSecret(ctx context.Context, secretID string) error {
	_, err := c.Do(ctx, Request{Method: http.MethodDelete, Path: "/v1/admin/cluster/join-secrets/" + url.PathEscape(secretID)})
	return err
}
