package cli

import (
	"bytes"
	"io"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

// NeedTenantAdmin makes a user's command choose its key as a tenant administrator's command does.
// A key that flags, the environment or a context name is still used.
func (a *App) NeedTenantAdmin() { a.needsTenantAdmin = true }

// OrAsTenantAdmin completes a user's command that needs an administrator for some objects. If the
// node says so, and the key was chosen from a local deployment, the command runs again with
// NeedTenantAdmin.
func (a *App) OrAsTenantAdmin(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		in := a.In
		var consumed bytes.Buffer
		a.In = io.TeeReader(in, &consumed)

		err := run(cmd, args)
		lacksScope := fault.Is(err, fault.Forbidden) && fault.Of(err).Details["scope"] == string(tenancy.TenantsAdmin)
		keyIsNamed := a.keyFile != "" || a.as != "" || a.calledContext != "" || a.byToken
		if !lacksScope || keyIsNamed {
			return err
		}

		a.In = io.MultiReader(&consumed, in)
		a.NeedTenantAdmin()
		return run(cmd, args)
	}
	return cmd
}
