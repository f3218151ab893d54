package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
)

// Status is "agentos status" for the cluster of a context or URL. Without access to the admin
// listener, as on another machine or with a tenant's key, it shows the readiness of the called node.
// If a context's admin URL is unreachable, it also checks the members that this node lists.
func Status(ctx context.Context, a *cli.App) error {
	var view *client.Cluster
	listed := false

	err := a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
		if c.UnreachableAdminURL() != "" {
			if members, err := membersOf(ctx, c); err == nil {
				listed = true
				defer sayWarnings(ctx, a, c, nil)
				return showMembers(ctx, a, c, members)
			}
		}

		got, err := c.Cluster(ctx)
		if err != nil {
			return err
		}
		view = got
		defer sayWarnings(ctx, a, c, view.Warnings)
		return reportCluster(a, c, view, printCluster)
	})
	if listed {
		return err
	}

	if fault.Is(err, fault.Unauthorized) { // a script must notice that its key was revoked
		return err
	}

	if view == nil {
		c, noKey := a.Dial(cli.RoleUser, client.DefaultPatience)
		if noKey != nil {
			return err
		}
		defer c.Close()
		a.Say("failed to list members, so only one node is checked (%s): %s", c.BaseURL(), a.DescribeError(err))
		defer sayWarnings(ctx, a, c, nil)
		return showReadiness(ctx, a, c, "")
	}

	// The loss of the leader also makes the others unready for a moment, so all are named.
	failures := []error{err}
	for _, m := range view.Members {
		serves := m.Status == "alive" && m.State == "active" && !m.Diverged && m.Problem == ""
		if !serves {
			hint := ""
			if m.State == "draining" {
				hint = undrainHint(m.StackID)
			}
			failures = append(failures, cli.Fail(cli.ExitUnreachable, fmt.Errorf("node %s is not ready", cli.Escape(m.StackID)), hint))
		}
	}
	return errors.Join(failures...)
}

// membersOf returns the members of the called node's cluster from its list of peers. It fails for
// a tenant's key, whose status is that of the called node alone.
func membersOf(ctx context.Context, c *cli.Conn) (members []client.KnownPeer, err error) {
	who, err := c.WhoAmI(ctx)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(who.Auth.Roles, cli.RolePlatformAdmin) && !slices.Contains(who.Auth.Roles, cli.RolePlatformViewer) {
		return nil, errors.New("the key is neither a platform administrator's nor a viewer's")
	}

	for peer, err := range c.Peers().All(ctx) {
		if err != nil {
			return nil, err
		}
		if peer.Source == "member" {
			members = append(members, peer)
		}
	}
	return members, nil
}

// showMembers prints the readiness of the called node, and fails if a member is known not to be ready.
func showMembers(ctx context.Context, a *cli.App, c *cli.Conn, members []client.KnownPeer) error {
	a.Say("the admin URL %s can't be reached, so this is the view of %s", c.UnreachableAdminURL(), c.BaseURL())
	failures := []error{showReadiness(ctx, a, c, "")}

	t := a.NewTable("node", "status")
	for _, m := range members {
		status := memberStatus(ctx, a, c, &m)
		t.Row(m.StackID, status)
		if status != "ready" {
			failures = append(failures, fmt.Errorf("node %s is %s", cli.Escape(m.StackID), status))
		}
	}

	if a.Output != "json" {
		fmt.Fprintln(a.Out)
		failures = append(failures, t.Flush())
	}

	if err := errors.Join(failures...); err != nil {
		return cli.Fail(cli.ExitUnreachable, err, "for details, run this on a member's machine: sudo agentos cluster status")
	}
	return nil
}

// memberStatus says whether a member is ready. It also asks the member itself, because gossip takes
// seconds to notice a crash, and doesn't say whether a member is misconfigured.
func memberStatus(ctx context.Context, a *cli.App, c *cli.Conn, m *client.KnownPeer) string {
	if !m.Reachable {
		return "unreachable"
	}

	own, err := a.ReadinessAt(ctx, m.Endpoints.StackA)
	deniesReadiness := own != nil && !own.Ready()
	switch {
	case errors.Is(err, syscall.ECONNREFUSED) && confirmDown(ctx, a, c, m):
		return "unreachable"
	case deniesReadiness || !m.Ready:
		return "not ready"
	}
	return "ready"
}

// gossipPatience is how long the members may take to notice a crash.
const gossipPatience = 20 * time.Second

// confirmDown reports whether the cluster, too, loses a member that has refused this machine's connection.
// The refusal alone may come from a firewall.
func confirmDown(ctx context.Context, a *cli.App, c *cli.Conn, m *client.KnownPeer) bool {
	a.Say("%s refuses this machine's connection; waiting up to %v for the members' view of it", cli.Escape(m.StackID), gossipPatience)

	ctx, cancel := context.WithTimeout(ctx, gossipPatience)
	defer cancel()

	err := retry.Poll(ctx, 250*time.Millisecond, func() bool {
		members, _ := membersOf(ctx, c)
		return slices.ContainsFunc(members, func(now client.KnownPeer) bool { return now.StackID == m.StackID && !now.Reachable })
	})
	return err == nil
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
