package api

import (
	"context"
	"io"
	"time"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Tenants authenticates callers, and administers tenants and their keys.
type Tenants interface {
	Recognizes(ctx context.Context, secret string) bool
	Authenticate(ctx context.Context, secret string, src tenancy.Source) (*tenancy.Auth, error)
	Admits(ctx context.Context, auth *tenancy.Auth) error
	ActFor(auth *tenancy.Auth, tenantID string) (*tenancy.Auth, error)
	ViewFor(auth *tenancy.Auth, tenantID string) (*tenancy.Auth, error)
	Tenant(ctx context.Context, tenantID string) (*tenancy.Tenant, error)
	ReadTenant(ctx context.Context, r storage.Read, tenantID string) (*tenancy.Tenant, uint64, error)
	ListTenants(ctx context.Context, r storage.Read, cursor string, limit int) ([]tenancy.Tenant, string, uint64, error)
	Deleted(ctx context.Context, tenantID string) (bool, error)
	EraseTenant(ctx context.Context, by tenancy.Actor, tenantID string) (*tenancy.Deletion, uint64, error)
	DeleteTenant(ctx context.Context, by tenancy.Actor, tenantID string) (*tenancy.Deletion, uint64, error)
	RecordExport(ctx context.Context, by tenancy.Actor, tenantID string) (uint64, error)
	Export(ctx context.Context, r storage.Read, tenantID string, w io.Writer) error
	ListDeletions(ctx context.Context, r storage.Read, cursor string, limit int) (list []tenancy.Deletion, next string, index uint64, err error)
	CreateTenant(ctx context.Context, by tenancy.Actor, c tenancy.TenantCreate) (*tenancy.Tenant, bool, uint64, error)
	UpdateTenant(ctx context.Context, by tenancy.Actor, tenantID string, u tenancy.TenantUpdate) (*tenancy.Tenant, uint64, error)
	PutQuotas(ctx context.Context, by tenancy.Actor, tenantID string, q tenancy.Quotas) (*tenancy.Tenant, uint64, error)
	SetTenantStatus(ctx context.Context, by tenancy.Actor, tenantID string, s tenancy.TenantStatus) (*tenancy.Tenant, bool, uint64, error)
	IssueKey(ctx context.Context, by tenancy.Actor, tenantID string, c tenancy.KeyCreate) (*tenancy.IssuedKey, bool, uint64, error)
	RotateKey(ctx context.Context, by tenancy.Actor, tenantID, keyID string, overlap time.Duration) (*tenancy.IssuedKey, bool, uint64, error)
	RevokeKey(ctx context.Context, by tenancy.Actor, tenantID, keyID string) (uint64, error)
	GetKey(ctx context.Context, r storage.Read, tenantID, keyID string) (*tenancy.Key, error)
	Renew(ctx context.Context, auth tenancy.Auth) (tenancy.Auth, error)
	ListKeysOf(ctx context.Context, r storage.Read, tenantID, principalID, cursor string, limit int) ([]tenancy.Key, string, uint64, error)
	ListKeys(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) ([]tenancy.Key, string, uint64, error)
}

// Models is the model gateway.
type Models interface {
	Chat(ctx context.Context, caller model.Caller, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResult, error)
	Embed(ctx context.Context, caller model.Caller, req *model.EmbedRequest) (*model.EmbedResult, error)
	Models(ctx context.Context, t *tenancy.Tenant) ([]model.Info, error)
	Check(ctx context.Context, caller model.Caller, text, ruleset string) (model.PolicyOutcome, string, error)
	Explain(ctx context.Context, caller model.Caller, req *model.ChatRequest) (*model.Explanation, error)
	CountInput(ctx context.Context, caller model.Caller, req *model.ChatRequest) (int64, error)
	ExplainEmbed(ctx context.Context, caller model.Caller, req *model.EmbedRequest) (*model.Explanation, error)
	Probe(ctx context.Context, caller model.Caller, backend, name string) error
	Health(ctx context.Context) map[string]error
	Backends() []model.Backend
	MayUse(t *tenancy.Tenant, backend string) bool
}

var (
	_ Tenants = (*tenancy.Directory)(nil)
	_ Models  = (*model.Gateway)(nil)
)
