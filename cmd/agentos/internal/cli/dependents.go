package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/dependents"
)

// NameDependents makes a command that deletes its argument warn of the objects that use it, and adds
// --if-unused. It never prompts, because scripts also run on terminals. kind is as in dependents.Find;
// the search uses the key of each role for which the user has one.
func (a *App) NameDependents(cmd *cobra.Command, kind string, roles ...string) *cobra.Command {
	ifUnused := cmd.Flags().Bool("if-unused", false, "fail instead of warning if other objects of the tenant use it")
	remove := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		found, unknown := a.findDependents(cmd.Context(), kind, args[0], roles)
		name, users := Escape(args[0]), Escape(strings.Join(found, ", "))
		switch {
		case *ifUnused && unknown != nil:
			return unknown
		case *ifUnused && users != "":
			return Fail(ExitConflict, fmt.Errorf("can't delete %s: it is used by %s",
				name, users), "update or delete the dependent objects first")
		}
		if err := remove(cmd, args); err != nil {
			return err
		}
		if unknown != nil {
			a.Say("warning: failed to check which objects use %s: %s", name, a.DescribeError(unknown))
		}
		if users != "" {
			a.Say("warning: %s is still used by %s; runs may fail until you update those objects", name, users)
		}
		if strings.Contains(users, "offer ofr_") {
			a.Say("warning: its offers were deleted too; if you create it again, repeat agentos offers put, " +
				"or a grant for all agents gives it away")
		}
		return nil
	}
	return cmd
}

func (a *App) findDependents(ctx context.Context, kind, id string, roles []string) (names []string, err error) {
	for _, role := range roles {
		c, noKey := a.Dial(role, client.DefaultPatience)
		if noKey != nil {
			continue
		}
		found, failed := dependents.Find(ctx, c.Client, kind, id)
		c.Close()
		err = cmp.Or(err, failed)
		for _, d := range found {
			names = append(names, d.String())
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}
