package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// Status is "agentos status" for the cluster of a context or URL. Without access to the admin
// listener, as on another machine or with a tenant's key, it shows the readiness of the called node.
func Status(ctx context.Context, a *cli.App) error {
	var view *client.Cluster
	err := a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
		got, err := c.Cluster(ctx)
		if err != nil {
			return err
		}
		view = got
		return reportCluster(a, c, view, printCluster)
	})
	if view == nil {
		c, noKey := a.Dial(cli.RoleUser, client.DefaultPatience)
		if noKey != nil {
			return err
		}
		defer c.Close()
		a.Say("failed to list members, so only one node is checked (%s): %s", c.BaseURL(), a.DescribeError(err))
		return showReadiness(ctx, a, c, "")
	}
	for _, m := range view.Members {
		if err == nil && (m.Status != "alive" || m.State != "active" || m.Diverged) {
			hint := ""
			if m.State == "draining" {
				hint = undrainHint(m.StackID)
			}
			err = cli.Fail(cli.ExitUnreachable, fmt.Errorf("node %s is not ready", cli.Escape(m.StackID)), hint)
		}
	}
	return err
}

// showReadiness prints whether a node is ready, and fails with the hint if it isn't.
func showReadiness(ctx context.Context, a *cli.App, c *cli.Conn, hint string) error {
	r, err := c.Ready(ctx)
	if r == nil {
		return cmp.Or(err, errors.New("the server is not an AgentOS node"))
	}
	err = a.PrintResult(r, func(t *cli.Table) {
		t.Row("status", r.Status)
		for _, name := range slices.Sorted(maps.Keys(r.Dependencies)) {
			t.Row(name, r.Dependencies[name])
		}
	})
	if err == nil && !r.Ready() {
		if r.Drained() {
			hint = undrainHint("NODE")
		}
		err = cli.Fail(cli.ExitUnreachable, fmt.Errorf("the node is not ready: %s", r.Status), hint)
	}
	return err
}

func undrainHint(node string) string {
	return "agentos cluster drain " + cli.Escape(node) + " --undo makes the node accept runs again"
}
