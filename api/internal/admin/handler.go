// Package admin has the handlers of administrators: tenants and their keys, issuers, the audit log,
// the cluster, backups, the bucket for files and the copy in PostgreSQL.
package admin

import (
	"context"
	"io"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/internal/warnings"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/placement"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/audit"
	"github.com/nexixai/agentos/tenancy/drill"
	"github.com/nexixai/agentos/tenancy/oidc"
)

// Services are all that the handlers of this package can reach.
type Services struct {
	// Organization is the name of this cluster's organisation.
	Organization string

	Store          storage.Store
	Tenants        Tenants
	Issuers        *oidc.Issuers
	AuditRetention *audit.Retention
	Cluster        Cluster
	Backups        *backup.Targets
	Files          *file.Service
	FileBucket     *bucket.Service
	Feed           *feed.Service
	Peerings       Peerings
	// Drill is nil unless the cluster is a drill.
	Drill *drill.State

	// These services tell what a change of a key or a tenant affects.
	Catalog    *agent.Catalog
	Routes     *placement.Routes
	RunQueries *query.Service
	Schedules  *schedule.Service

	// Recover, Rekey and Secrets are the functions of the same names in api.Options. Each function
	// may be nil.
	Recover func(ctx context.Context, correlationID string, revokeOthers bool) (*tenancy.Recovered, uint64, error)
	Rekey   func(ctx context.Context, correlationID string, r cluster.RekeyRequest) (*cluster.RekeyResponse, error)
	Secrets func(ctx context.Context, r storage.Read) ([]secret.Listed, uint64, error)
	// BackendWarnings returns a warning for each model backend that is unhealthy.
	BackendWarnings func(*request.Call) []string
	// Warnings returns the finder of the warnings that several packages of handlers share.
	Warnings func(*request.Call) warnings.Finder
}

// Tenants administers tenants and their keys.
type Tenants interface {
	Admits(ctx context.Context, auth *tenancy.Auth) error
	ReadTenant(ctx context.Context, r storage.Read, tenantID string) (*tenancy.Tenant, uint64, error)
	ListTenants(ctx context.Context, r storage.Read, cursor string, limit int) ([]tenancy.Tenant, string, uint64, error)
	EraseTenant(ctx context.Context, by tenancy.Actor, tenantID string) (*tenancy.Deletion, uint64, error)
	DeleteTenant(ctx context.Context, by tenancy.Actor, tenantID string) (*tenancy.Deletion, uint64, error)
	RecordExport(ctx context.Context, by tenancy.Actor, tenantID string) (uint64, error)
	Export(ctx context.Context, r storage.Read, tenantID string, w io.Writer) error
	ListDeletions(
		ctx context.Context, r storage.Read, cursor string, limit int,
	) (list []tenancy.Deletion, next string, index uint64, err error)
	CreateTenant(ctx context.Context, by tenancy.Actor, c tenancy.TenantCreate) (*tenancy.Tenant, bool, uint64, error)
	UpdateTenant(
		ctx context.Context, by tenancy.Actor, tenantID string, u tenancy.TenantUpdate,
	) (*tenancy.Tenant, uint64, error)
	PutQuotas(ctx context.Context, by tenancy.Actor, tenantID string, q tenancy.Quotas) (*tenancy.Tenant, uint64, error)
	SetTenantStatus(
		ctx context.Context, by tenancy.Actor, tenantID string, s tenancy.TenantStatus,
	) (*tenancy.Tenant, bool, uint64, error)
	IssueKey(
		ctx context.Context, by tenancy.Actor, tenantID string, c tenancy.KeyCreate,
	) (*tenancy.IssuedKey, bool, uint64, error)
	RotateKey(
		ctx context.Context, by tenancy.Actor, tenantID, keyID string, overlap time.Duration,
	) (*tenancy.IssuedKey, bool, uint64, error)
	RevokeKey(ctx context.Context, by tenancy.Actor, tenantID, keyID string) (uint64, error)
	GetKey(ctx context.Context, r storage.Read, tenantID, keyID string) (*tenancy.Key, error)
	Renew(ctx context.Context, auth tenancy.Auth) (tenancy.Auth, error)
	ListKeysOf(
		ctx context.Context, r storage.Read, tenantID, principalID, cursor string, limit int,
	) ([]tenancy.Key, string, uint64, error)
	ListKeys(
		ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
	) ([]tenancy.Key, string, uint64, error)
}

// Cluster manages the membership of this node's cluster.
type Cluster interface {
	Describe(ctx context.Context, brief bool) *cluster.Description
	CreateToken(ctx context.Context, by tenancy.Actor, ttl time.Duration, uses int) (*cluster.Token, bool, uint64, error)
	Transfer(ctx context.Context, by tenancy.Actor, to string) (bool, uint64, error)
	SetState(
		ctx context.Context, by tenancy.Actor, stackID string, state registry.MemberState,
	) (*registry.Member, bool, uint64, error)
	RotateGossip(ctx context.Context, by tenancy.Actor) (replayed bool, err error)
	Finalize(ctx context.Context, by tenancy.Actor) (replayed bool, index uint64, err error)
	RotateCA(ctx context.Context, by tenancy.Actor, force bool) (replayed bool, index uint64, err error)
	RetireCA(ctx context.Context, by tenancy.Actor) (replayed bool, index uint64, err error)
	Backup(ctx context.Context, by tenancy.Actor, request backup.Request) (*replica.Backup, error)
	// CreateSecret, Secrets and RevokeSecret manage the secrets with which nodes join.
	CreateSecret(ctx context.Context, by tenancy.Actor, nodes []string) (*cluster.Secret, bool, uint64, error)
	Secrets(ctx context.Context, r storage.Read) ([]cluster.Secret, uint64, error)
	RevokeSecret(ctx context.Context, by tenancy.Actor, secretID string) (uint64, error)
}

// Peerings lists the peerings, by which audit records name organisations.
type Peerings interface {
	List(ctx context.Context, r storage.Read, cursor string, limit int) ([]registry.Peering, string, uint64, error)
}

// Handler serves one request of an administrator.
type Handler struct {
	*request.Call
	services *Services
}

// For returns the handler of a request.
func (s *Services) For(c *request.Call) Handler { return Handler{Call: c, services: s} }

func (h Handler) warnings() warnings.Finder { return h.services.Warnings(h.Call) }
