package peers

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/internal/fault"
)

func peersCheckCommand(a *cli.App) *cobra.Command {
	var o client.CheckOptions
	cmd := &cobra.Command{
		Use:   "check PEER",
		Short: "Test a peering step by step, and show how to fix what fails",
		Long: `Test a peering: connectivity in both directions for every member of this cluster, the agreement on
versions, routes, grants and prices, and how the peer handles a run. The test runs use a free built-in agent. PEER is
ORG, a peering's id, or a node to test only its address. It takes at most 30 s, and needs a platform administrator's
key.

The exit code is 1 if a step fails. Steps that the peer's release doesn't support are skipped, and don't count as passed.`,
		Example: "  agentos peers check globex\n  agentos peers check globex/agentos-0 --agent agt_globex_summarizer_v1",
		Args:    cli.ExactArgs(1, "one peer"),
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			agent, err := cli.ParseAgentName(o.AgentID)
			if err != nil {
				return err
			}
			if err := requireAgentOf(cmd.Context(), c, args[0], agent); err != nil {
				return err
			}
			o.AgentID = agent.ID

			result, err := checkPeer(cmd.Context(), c, args[0], o)
			if err != nil {
				return err
			}
			if a.Output == "json" {
				err = a.PrintJSON(c.Body())
			} else {
				err = printCheck(a, result)
			}
			if err == nil && result.Failed > 0 {
				err = cli.Fail(cli.ExitFailed, fmt.Errorf("%s failed", cli.Pluralize(result.Failed, "step")), "")
			}
			return err
		}),
	}
	cmd.Flags().StringVar(&o.AgentID, "agent", "", "also run this agent of the peer, unless it has a price")
	cmd.Flags().StringVar(&o.LocalTenantID, "for-tenant", "", "use the peer's grant for this tenant of ours; any grant when left out")
	return cmd
}

// requireAgentOf refuses an agent whose name has another organisation than the peer's.
func requireAgentOf(ctx context.Context, c *cli.Conn, peer string, agent cli.AgentName) error {
	if owner, _, _ := strings.Cut(peer, "/"); agent.Organization == "" || agent.Organization == owner {
		return nil
	}

	if p, err := c.GetPeering(ctx, peer); err == nil && p.Organization == agent.Organization {
		return nil
	}
	if p, err := c.GetPeer(ctx, peer); err == nil && p.Organization == agent.Organization {
		return nil
	}
	return cli.UsageError("invalid --agent %q: must be an agent of %s", agent, cli.Escape(peer))
}

// checkPeer checks the peering of an organisation or, if there is none of that name, of a node.
func checkPeer(ctx context.Context, c *cli.Conn, name string, o client.CheckOptions) (*client.PeeringCheck, error) {
	if !strings.Contains(name, "/") {
		if result, err := c.CheckPeering(ctx, name, o); !fault.Is(err, fault.NotFound) {
			return result, err
		}
	}
	p, err := c.GetPeer(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case len(p.Namesakes) > 0:
		return nil, cli.UsageError("%s is a member of this cluster, not a peer; did you mean %s?",
			cli.Escape(name), cli.Escape(fault.Enumerate(p.Namesakes)))
	case p.PeeringID == "":
		return nil, cli.UsageError("%s belongs to this cluster and is not a peer; use 'agentos cluster status'", cli.Escape(name))
	}
	o.StackID = p.StackID
	return c.CheckPeering(ctx, p.PeeringID, o)
}

// printCheck prints one line per step, below a heading for its group and path, and then a summary.
func printCheck(a *cli.App, r *client.PeeringCheck) error {
	const indent = "           "
	var out strings.Builder
	width := terminal.Width(a.Out)
	wrapped := func(first, text string) {
		parts := []string{text}
		if width > 0 {
			parts = terminal.Wrap(text, max(width-len(indent), 20))
		}
		out.WriteString(first + strings.Join(parts, "\n"+indent) + "\n")
	}
	heading := ""
	for _, s := range r.Steps {
		next := cli.Escape(s.Group)
		if s.Member != "" {
			next += " from " + cli.Escape(s.Member)
		}
		if next != heading {
			heading = next
			out.WriteString(heading + "\n")
		}
		status := strings.Replace(cli.Escape(s.Status), "failed", "FAILED", 1)
		if s.Warning {
			status = "warning"
		}
		wrapped(fmt.Sprintf("  %-9s", status), stepText(&s))
		if s.Remedy != "" {
			wrapped(indent, "fix: "+cli.Escape(s.Remedy))
		}
	}
	took := time.Duration(r.TookMS) * time.Millisecond
	fmt.Fprintf(&out, "%s: %d passed, %d failed, %d skipped in %v\n",
		cli.Escape(cmp.Or(r.Organization, r.PeeringID)), r.Passed, r.Failed, r.Skipped, took)
	_, err := fmt.Fprint(a.Out, out.String())
	return err
}

// stepText describes a step: its name, its connection and duration, and what it found.
func stepText(s *client.CheckStep) string {
	var facts []string
	switch {
	case s.Protocol == "tunnel":
		facts = append(facts, s.Protocol)
	case s.Address != "":
		facts = append(facts, s.Protocol+" "+s.Address)
	}
	if s.TookMS > 0 {
		facts = append(facts, fmt.Sprintf("%.1f ms", s.TookMS))
	}
	text := s.Name
	if facts != nil {
		text += " (" + strings.Join(facts, ", ") + ")"
	}
	if s.Reason != "" {
		text += ": " + s.Reason
	}
	return cli.Escape(text)
}
