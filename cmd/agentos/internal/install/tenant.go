package install

import (
	"context"
	"errors"
	"os"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

// FirstTenantID is the tenant of a new cluster, unless --tenant names another.
const FirstTenantID = "tnt_main"

// CreateFirstTenant creates a tenant, its administrator's key in the context's key file, and the
// owner's key unless ownerFile exists. It does nothing if the context's key file exists, so that an
// owner's key that was moved to a safe place isn't issued again.
func CreateFirstTenant(ctx context.Context, c *client.Client, at cli.NamedContext, tenantID, ownerFile string) error {
	if exists(at.KeyFile) {
		return nil
	}

	tenant := client.TenantCreate{ID: tenantID}
	tenant.Name = client.Some(at.Name)
	tenant.PlanTier = client.Some("standard")
	if _, err := c.CreateTenant(ctx, tenant); err != nil && !fault.Is(err, fault.Conflict) {
		return err
	}

	if ownerFile != "" && !exists(ownerFile) {
		if err := issueKey(ctx, c, tenantID, "usr_owner", cli.RolePlatformAdmin, ownerFile); err != nil {
			return err
		}
	}
	return issueKey(ctx, c, tenantID, "usr_admin", cli.RoleTenantAdmin, at.KeyFile)
}

// issueKey writes a new key of a user to a new file.
func issueKey(ctx context.Context, c *client.Client, tenantID, principalID, role, name string) error {
	file, err := cli.OpenNewOut(name)
	if err != nil {
		return err
	}
	defer file.Discard()

	request := client.KeyCreate{PrincipalID: principalID, PrincipalType: "user", Roles: []string{role}}
	key, err := c.IssueKey(ctx, tenantID, request)
	if err != nil {
		return err
	}
	if key.Secret == "" { // a replayed response doesn't contain it
		return errors.New("failed to receive the tenant's new API key; run this command again")
	}

	_, err = file.PutSecret(key.Secret)
	return err
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}
