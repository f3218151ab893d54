package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/tenancy"
)

// seed completes a first start: it creates the first platform administrator in every mode, and the samples in demo and
// dev. It does so once in the life of a data directory. The next start completes an interrupted one, since every part is
// idempotent. What an operator deletes later is not created again.
func (n *Node) seed(ctx context.Context) error {
	if n.dir.id.Seeded {
		return nil
	}
	hash, err := n.platformKey()
	if err != nil {
		return fmt.Errorf("failed to set up the initial admin key: %w", err)
	}
	home := platformTenant()
	samples := n.o.Mode != Prod
	tenants := SampleTenants()
	if samples {
		home = tenants[0]
	}
	admin := tenancy.KeyCreate{PrincipalID: PlatformAdminID, PrincipalType: tenancy.User}
	if _, _, err := n.w.directory.Bootstrap(ctx, home, admin, hash); err != nil {
		return fmt.Errorf("failed to create the first platform administrator: %w", err)
	}
	if samples {
		for _, t := range tenants {
			if _, _, err := n.w.directory.EnsureTenant(ctx, t); err != nil {
				return fmt.Errorf("failed to create sample tenant %s: %w", t.ID, err)
			}
		}
		if _, _, err := n.w.catalog.EnsureAgent(ctx, seeder(), SampleAgent(DefaultTenantID)); err != nil {
			return fmt.Errorf("failed to create sample agent %s: %w", SampleAgentID, err)
		}
	}
	n.dir.id.Seeded = true
	if err := n.dir.save(); err != nil {
		return err
	}
	n.log.Info("seeded", zap.Bool("samples", samples), zap.String("home_tenant_id", home.ID))
	return nil
}

// seeder returns the actor that the audit log names as the creator of the sample agent.
func seeder() tenancy.Actor {
	return tenancy.Actor{
		Auth: &tenancy.Auth{
			TenantID: DefaultTenantID, HomeTenantID: DefaultTenantID,
			Principal: tenancy.Principal{ID: PlatformAdminID, Type: tenancy.User},
			Roles:     []tenancy.Role{tenancy.RolePlatformAdmin}, Scopes: tenancy.ScopesOf([]tenancy.Role{tenancy.RolePlatformAdmin}),
		},
		CorrelationID: id.New(id.Correlation),
	}
}

// platformKey creates the first key and writes it to its file before the store knows it: if the file were lost after
// that, everybody would be locked out. It returns the key's hash.
func (n *Node) platformKey() (hash string, err error) {
	name := filepath.Join(n.dir.Path, PlatformKeyName)
	key, err := textfile.ReadKey(name)
	if err == nil {
		return tenancy.HashSecret(key), nil
	}
	if !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	secret, hash := tenancy.NewSecret()
	return hash, WriteFile(name, []byte(secret+"\n"), 0o600)
}

// The ids of what a first start creates.
const (
	DefaultTenantID   = "tnt_demo"
	IsolationTenantID = "tnt_isolation"
	// PlatformTenantID is the home tenant of the platform administrator in prod, where there are no sample tenants.
	PlatformTenantID = "tnt_platform"

	PlatformAdminID = "usr_platform_admin"
	TenantAdminID   = "usr_tnt_demo_admin"
	TenantUserID    = "usr_tnt_demo_user"
	IsolationUserID = "usr_tnt_isolation_user"

	SampleAgentID = "agt_sample_echo_v1"
)

// Seeded lists what a deployment was seeded with.
type Seeded struct {
	DefaultTenantID          string   `json:"default_tenant_id"`
	PlatformAdminPrincipalID string   `json:"platform_admin_principal_id"`
	TenantAdminPrincipalID   string   `json:"tenant_admin_principal_id"`
	SampleAgentIDs           []string `json:"sample_agent_ids"`
	SampleToolIDs            []string `json:"sample_tool_ids"`
}

// Samples returns what is seeded in the modes demo and dev.
func Samples() Seeded {
	return Seeded{
		DefaultTenantID: DefaultTenantID, PlatformAdminPrincipalID: PlatformAdminID, TenantAdminPrincipalID: TenantAdminID,
		SampleAgentIDs: []string{SampleAgentID}, SampleToolIDs: []string{"tool.echo"},
	}
}

// SampleTenants returns the sample tenants: one to work in, and one with no token budget for trying out tenant isolation.
func SampleTenants() []tenancy.TenantCreate {
	demo := tenancy.TenantCreate{ID: DefaultTenantID}
	demo.Name, demo.PlanTier = tenancy.Some("Demo"), tenancy.Some("demo")
	demo.Entitlements.ToolIDsAllowed = tenancy.Some[[]string](nil) // also those that its users define
	apart := tenancy.TenantCreate{ID: IsolationTenantID}
	apart.Name, apart.PlanTier = tenancy.Some("Isolation"), tenancy.Some("demo")
	apart.Quotas.Models.TokenBudget = tenancy.Some(&tenancy.TokenBudget{Window: "day", MaxTokens: new(int64), MaxCostUSD: new(float64)})
	return []tenancy.TenantCreate{demo, apart}
}

// SampleAgent returns the sample agent, as an agent of the given tenant.
func SampleAgent(tenantID string) agent.Agent {
	return agent.Agent{
		ID: SampleAgentID, TenantID: tenantID, Name: "Echo", Version: "1.0.0", Status: "active", ModelRef: "tier:fast",
		Description:  "Answers with what it was told, and calls the built-in tools when a line says so.",
		Instructions: "Repeat what the user says. Use a tool when asked to.",
		ToolIDs:      []string{"tool.echo", "tool.http.fetch", "tool.kv.get", "tool.kv.put"},
	}
}
