package cli

import (
	"context"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
)

// completionPatience is how long a node may take to say what there is. Who waits longer types on.
const completionPatience = time.Second

// completer returns what can be typed next, each with a description after a tab. args are the arguments before it. An error means
// that nothing is known, and is never shown.
type completer func(ctx context.Context, a *App, args []string) ([]string, error)

// listed returns a completer for items that a node lists. as returns an item's id and what it is, or "" for one to leave out.
func listed[T any](role string, from func(*client.Client) *client.List[T], as func(*T) (id, about string)) completer {
	return listedPages(role, from, as, math.MaxInt)
}

// listedPages is listed for the first pages of a list. If a later page fails or time runs out, it
// returns what it has found.
func listedPages[T any](role string, from func(*client.Client) *client.List[T], as func(*T) (id, about string), pages int) completer {
	return func(ctx context.Context, a *App, _ []string) (found []string, err error) {
		err = a.WithConn(role, func(c *Conn) error {
			for n, cursor := 0, ""; n < pages; n++ {
				page, err := from(c.Client).Page(ctx, cursor, client.MaxLimit)
				if err != nil && n == 0 {
					return err
				}
				if err != nil {
					break
				}

				for i := range page.Items {
					if id, about := as(&page.Items[i]); id != "" {
						found = append(found, Escape(id)+"\t"+Escape(about))
					}
				}
				cursor = page.Next
				if cursor == "" {
					break
				}
			}
			return nil
		})
		return found, err
	}
}

// arguments returns the completers of arguments, by their names in a command's usage.
func arguments() map[string]completer {
	runs := func(c *client.Client) *client.List[client.Run] { return c.Runs(client.RunFilter{}) }
	peer := func(p *client.KnownPeer) (string, string) { return p.StackID, p.Organization + ", " + PeerState(p) }
	return map[string]completer{
		"RUN": listedPages(RoleUser, runs, func(r *client.Run) (string, string) {
			if fleet.IsProbe(r) {
				return "", ""
			}
			return r.ID, r.AgentID + ", " + r.Status + " " + terminal.Ago(r.CreatedAt, time.Now())
		}, 1), // the newest
		"CALL":  openCalls,
		"AGENT": listed(RoleUser, (*client.Client).Agents, func(v *client.Agent) (string, string) { return v.ID, v.Name }),
		"TOOL":  listed(RoleUser, (*client.Client).Tools, func(v *client.Tool) (string, string) { return v.ID, terminal.Truncate(v.Description, 50) }),
		"PEER":  peerNames(true, true),
		"MEMBER": listed(RoleAny, (*client.Client).Peers, func(p *client.KnownPeer) (string, string) {
			if p.Source != "member" {
				return "", ""
			}
			return peer(p)
		}),
		"PEER_ORG":  peerNames(true, false),
		"PEER_NODE": peerNames(false, true),
		"NODE": func(_ context.Context, a *App, _ []string) ([]string, error) {
			return deployed(a, func(o *fleet.Organization) (found []string) {
				for _, n := range o.Nodes {
					found = append(found, n.StackID+"\t"+o.Name)
				}
				return found
			})
		},
		"ORG": func(_ context.Context, a *App, _ []string) ([]string, error) {
			return deployed(a, func(o *fleet.Organization) []string { return []string{o.Name} })
		},
		"CONTEXT": func(_ context.Context, a *App, _ []string) ([]string, error) {
			var all contexts
			err := a.UserConfig().Read(contextsFile, &all)
			return all.names(), err
		},
		"ORGANISATION/AGENT": listed(RoleUser, (*client.Client).Catalog, func(v *client.CatalogEntry) (string, string) {
			return v.Organization + "/" + v.AgentID, FormatPrice(v.Terms)
		}),
		"ROUTE":    listed(RoleTenantAdmin, (*client.Client).Routes, func(v *client.Route) (string, string) { return v.ID, FormatMatch(v.Match) }),
		"PEERING":  listed(RolePlatformAdmin, (*client.Client).Peerings, peeringName),
		"TENANT":   listed(RolePlatformAdmin, (*client.Client).Tenants, func(v *client.Tenant) (string, string) { return v.ID, v.Name }),
		"SCHEDULE": listed(RoleUser, (*client.Client).Schedules, func(v *client.Schedule) (string, string) { return v.ID, v.Cron }),
		"BUDGET":   listed(RoleTenantAdmin, (*client.Client).Budgets, func(v *client.BudgetRule) (string, string) { return v.BudgetID, v.Per }),
		"WEBHOOK":  listed(RoleTenantAdmin, (*client.Client).Webhooks, func(v *client.Webhook) (string, string) { return v.ID, v.URL }),
		"FILE":     listed(RoleUser, (*client.Client).Files, func(v *client.File) (string, string) { return v.ID, v.Name }),
		"RULESET":  listed(RoleTenantAdmin, (*client.Client).Rulesets, func(v *client.Ruleset) (string, string) { return v.ID, "" }),
	}
}

// peerNames returns a completer for the known organisations, their nodes as ORG/NODE, or both.
func peerNames(organizations, nodes bool) completer {
	all := listed(RoleAny, (*client.Client).Peers, func(p *client.KnownPeer) (string, string) { return p.FullName(), PeerState(p) })
	return func(ctx context.Context, a *App, args []string) (found []string, err error) {
		names, err := all(ctx, a, args)
		slices.Sort(names)
		for _, name := range names {
			if owner, _, _ := strings.Cut(name, "/"); organizations && !slices.Contains(found, owner) {
				found = append(found, owner)
			}
		}
		if nodes {
			found = append(found, names...)
		}
		return found, err
	}
}

// peeringName returns the organisation of a live peering, and the id of any other.
func peeringName(p *client.Peering) (name, about string) {
	if p.State == "active" || p.State == "suspended" {
		return p.Organization, p.ID + ", " + p.State
	}
	return p.ID, p.Organization + ", " + p.State
}

// openCalls completes the calls of the run that is the argument before.
func openCalls(ctx context.Context, a *App, args []string) ([]string, error) {
	from := func(c *client.Client) *client.List[client.OpenCall] {
		return c.Calls(client.CallFilter{RunID: args[len(args)-1]})
	}
	return listed(RoleUser, from, func(v *client.OpenCall) (string, string) { return v.ID, v.ToolID + " needs " + v.Needs })(ctx, a, args)
}

// deployed returns what names returns for each organisation of the deployment.
func deployed(a *App, names func(*fleet.Organization) []string) (found []string, err error) {
	access, err := fleet.ReadAccess(a.StateDir)
	if err != nil {
		return nil, err
	}
	for i := range access.Organizations {
		found = append(found, names(&access.Organizations[i])...)
	}
	return found, nil
}

// flagArguments says which flags take the same as an argument does.
var flagArguments = map[string]string{
	"agent": "AGENT", "org": "ORG", "run": "RUN", "parent": "RUN", "allow-tool": "TOOL", "deny-tool": "TOOL", "require-approval": "TOOL",
	"to-stack": "PEER_NODE", "to-organization": "PEER_ORG", "context": "CONTEXT", "ruleset": "RULESET",
}

// flagValues lists the values of flags that have only a few.
var flagValues = map[string][]string{
	"output": {"table", "json", "yaml"}, "as": {RoleUser, RoleTenantAdmin, RolePlatformAdmin}, "priority": {"low", "normal", "high"},
	"status": {"queued", "running", "waiting", "completed", "failed", "canceled"}, "needs": {"approval", "answer", "result", "run", "timer"},
	"if-busy": {"reject", "enqueue", "cancel"}, "class": {"public", "internal", "confidential", "restricted"},
}

// complete lets a shell complete the arguments and flags of a command and of those below it.
func (a *App) complete(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		a.complete(sub)
	}
	known := arguments()
	var takes []completer
	for _, word := range strings.Fields(cmd.Use)[1:] {
		name := strings.Trim(word, "[].")
		if strings.ToUpper(name) != name || strings.HasPrefix(name, "(") || strings.HasPrefix(name, "--") {
			break
		}
		if name == "NODE" && cmd.Parent().Name() == "cluster" { // otherwise it is one of the deployment
			name = "MEMBER"
		}
		takes = append(takes, known[name])
	}
	if cmd.ValidArgsFunction == nil && !cmd.HasSubCommands() && !strings.Contains(cmd.Use, " PATH") { // which the shell completes itself
		cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) >= len(takes) {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return a.suggest(cmd, takes[len(args)], args)
		}
	}
	for name, argument := range flagArguments {
		if cmd.Flags().Lookup(name) != nil || cmd.PersistentFlags().Lookup(name) != nil {
			_ = cmd.RegisterFlagCompletionFunc(name, func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
				return a.suggest(cmd, known[argument], args)
			})
		}
	}
	for name, values := range flagValues {
		if cmd.Flags().Lookup(name) != nil || cmd.PersistentFlags().Lookup(name) != nil {
			_ = cmd.RegisterFlagCompletionFunc(name, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
		}
	}
}

// CompleteTargets lets a shell complete a flag that takes the target of a route.
func (a *App) CompleteTargets(cmd *cobra.Command, flag string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		found, directive := a.suggest(cmd, peerNames(true, true), nil)
		return append(found, "local"), directive
	})
}

// suggest asks a completer. It is quick, and silent whatever goes wrong.
func (a *App) suggest(cmd *cobra.Command, what completer, args []string) ([]string, cobra.ShellCompDirective) {
	if what == nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	a.Err, a.probeTimeout = io.Discard, completionPatience/2
	ctx, cancel := context.WithTimeout(cmd.Context(), completionPatience)
	defer cancel()
	found, err := what(ctx, a, args)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	found = slices.DeleteFunc(found, func(one string) bool { // an argument that is there already, such as the first of two peers
		id, _, _ := strings.Cut(one, "\t")
		return slices.Contains(args, id)
	})
	return found, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
}
