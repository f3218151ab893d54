package deploy

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
	"github.com/nexixai/agentos/node"
)

func upCommand(a *cli.App) *cobra.Command {
	var d deployment
	var mode string
	var prod productionFlags
	var basePort, nodes, orgs int
	cmd := &cobra.Command{
		Use:   "up",
		Short: "Start a deployment on this machine, or set up a production cluster",
		Long: fmt.Sprintf(`Start a deployment on this machine: preflight, boot, seed, wire, validate, report. By default it has two
organisations: acme with three nodes, and globex with one. They are paired, each lets the other's tnt_demo act as its
own, and acme's tnt_demo has a route to an agent that only globex has. A second "up" starts the nodes that are down, and
creates any missing sample tenants, keys, agents and routes. It changes nothing else, not even a suspended or revoked
peering.

A node uses five consecutive ports: API, federation, cluster, gossip and admin. The first is --base-port, %d when it is
left out, and further nodes follow in steps of %d, acme's first. Settings for the nodes are in a file beside the state
directory (.agentos.env), which the first up writes and later ones keep.

With --mode prod it prepares a cluster of several machines instead, from a cluster file (--answers), and starts nothing.
On a terminal it prompts for missing values. Run it again once the nodes are running, to create the cluster.
On the first node's machine, --tenant then also creates that tenant, its administrator's key and a context.
It also writes owner.key, a platform administrator's key in that tenant, which opens every page of the console.
--organization and --host write the cluster file for a single node on this machine, and imply --tenant tnt_main.`,
			fleet.DefaultBasePort, fleet.PortStep),
		Example: "  agentos up\n  agentos up --orgs 1 --nodes 1\n" +
			"  agentos up --state-dir /var/tmp/second --base-port 9420 --output json\n  agentos up --mode prod --answers acme.yaml\n" +
			"  agentos up --mode prod --organization acme --host agents.acme.example",
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if node.Mode(mode) == node.Prod {
				return upProduction(a, cmd, prod)
			}
			if m := node.Mode(mode); prod != (productionFlags{}) && m != "" && m != node.Demo && m != node.Dev {
				return cli.UsageError("invalid --mode %q: must be demo, dev or prod", mode)
			}
			if prod != (productionFlags{}) {
				return cli.UsageError("--answers, --organization and --host require --mode prod")
			}
			for name, n := range map[string]int{"nodes": nodes, "orgs": orgs} {
				if cmd.Flags().Changed(name) && n < 1 {
					return cli.UsageError("invalid --%s %d: must be at least 1", name, n)
				}
			}
			f, r, err := act(a, d, func(o *fleet.Options) error {
				o.Mode, o.BasePort, o.Nodes, o.Orgs = node.Mode(mode), basePort, nodes, orgs
				return readShape(a, o)
			}, func(f *fleet.Fleet) (*fleet.Report, error) {
				for _, what := range f.Kept() {
					a.Say("warning: the deployment in %s keeps %s: AGENTOS_BASE_PORT and AGENTOS_MODE apply only to new deployments "+
						"(use another --state-dir, or remove this deployment first: agentos nuke --yes-really --hard)", f.StateDir(), what)
				}
				return f.Up(cmd.Context())
			})
			if r != nil && f.Exists() { // not earlier, so that a refused command leaves nothing behind
				err = errors.Join(err, writeEnvFile(a.EnvFile()))
			}
			if err != nil {
				return err
			}
			saySkipped(a, r)
			a.WarnOfContext()
			if a.Output == "json" {
				return a.PrintJSON(r.Access)
			}
			return printUp(a, r)
		},
	}
	d.flags(cmd)
	cmd.Flags().StringVar(&mode, "mode", "", "demo or dev (AGENTOS_MODE), demo when left out; or prod")
	cmd.Flags().StringVar(&prod.file, "answers", "",
		"with --mode prod: the cluster file, which lists the nodes; generated files are written next to it")
	cmd.Flags().StringVar(&prod.organization, "organization", "", "with --host: the organisation's name, which can't be changed later")
	cmd.Flags().StringVar(&prod.host, "host", "",
		"with --mode prod, for a single node: this machine's host name, or HOST:PORT with the first of six ports")
	cmd.Flags().BoolVarP(&d.verbose, "verbose", "v", false, "print every step, as the report has them")
	cmd.Flags().IntVar(&basePort, "base-port", 0, fmt.Sprintf("first port (AGENTOS_BASE_PORT); %d when left out", fleet.DefaultBasePort))
	cmd.Flags().IntVar(&nodes, "nodes", 0, "nodes of the first organisation, acme, 1 to 9; 3 when left out")
	cmd.Flags().IntVar(&orgs, "orgs", 0, "organisations, 1 to 5: acme, globex, initech, umbrella, hooli, those after acme with one node each; 2 when left out")
	return cmd
}

// readShape sets the options of a new deployment from the environment, and then from the environment file.
func readShape(a *cli.App, o *fleet.Options) error {
	look := func(name string) string { return a.Getenv(name, o.Env[name]) }
	o.FreshMode = node.Mode(look("AGENTOS_MODE"))
	if port := look("AGENTOS_BASE_PORT"); port != "" {
		n, err := strconv.Atoi(port)
		if err != nil {
			return cli.UsageError("invalid AGENTOS_BASE_PORT %q: must be a port number", port)
		}
		o.FreshBasePort = n
	}
	return nil
}

// printUp prints what a person needs to go on. With the line that names the report, these are ten lines at most.
func printUp(a *cli.App, r *fleet.Report) error {
	first := r.Access.Organizations[0]
	lines := []string{
		fmt.Sprintf("ready  %s of %s; checks: %s", cli.Pluralize(len(r.Nodes), "node"), cli.Pluralize(len(r.Access.Organizations), "organisation"), passed(r)),
		"API    " + first.Nodes[0].APIURL,
	}
	if url := r.Access.ConsoleURL; url != nil {
		lines = append(lines, "web    "+*url+"  sign in with this key:")
	}
	if name, err := first.Key(node.DefaultTenantID, cli.RoleTenantAdmin); err == nil {
		lines = append(lines, "key    "+node.DefaultTenantID+"  "+cli.RoleTenantAdmin+"  "+a.ShortPath(name))
	}
	var next []string
	for _, adv := range r.Advice {
		if adv.First {
			next = append(next, adv.Command)
		}
	}
	const most = 8 // and up to two for the report
	for i, command := range next {
		rest := len(next) - 1 - i // each needs a line
		command = strings.ReplaceAll(command, r.StateDir, a.ShortPath(r.StateDir))
		typed := asTyped(command, terminal.Width(a.Out)-len("next   "))
		if len(lines)+len(typed)+rest > most {
			typed = []string{command}
		}
		lines = append(lines, "next   "+typed[0])
		for _, line := range typed[1:] {
			lines = append(lines, "       "+line)
		}
	}
	_, err := fmt.Fprintln(a.Out, strings.Join(lines, "\n"))
	return err
}

// asTyped breaks a command between its flags, as one types it on lines of so many columns; 0 and less leave it whole.
func asTyped(command string, columns int) []string {
	const more = ` \`
	if columns <= 0 || terminal.TextWidth(command) <= columns {
		return []string{command}
	}
	var lines []string
	for i, flag := range strings.Split(command, " --") {
		if i > 0 {
			flag = "--" + flag
		}
		if last := len(lines) - 1; last >= 0 && terminal.TextWidth(lines[last]+" "+flag+more) <= columns {
			lines[last] += " " + flag
			continue
		}
		lines = append(lines, flag)
	}
	for i := range lines[:len(lines)-1] {
		lines[i] += more
	}
	return lines
}

func redeployCommand(a *cli.App) *cobra.Command {
	var d deployment
	cmd := &cobra.Command{
		Use:   "redeploy",
		Short: "Restart all nodes with this binary and the current settings, keeping data and runs",
		Long: `Drain and restart each node with this binary and the current settings, then check the deployment. Data is kept, and
no accepted run is lost: an unfinished run continues after the restart.`,
		Example: "  agentos redeploy",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return roll(a, d, func(f *fleet.Fleet) (*fleet.Report, error) { return f.Redeploy(cmd.Context()) })
		},
	}
	d.flags(cmd)
	return cmd
}

func restartCommand(a *cli.App) *cobra.Command {
	var d deployment
	cmd := &cobra.Command{
		Use:     "restart NODE",
		Short:   "Restart one node with this binary and the current settings",
		Example: "  agentos restart stk_acme_node_01",
		Args:    cli.ExactArgs(1, "one node"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return roll(a, d, func(f *fleet.Fleet) (*fleet.Report, error) {
				r, err := f.Restart(cmd.Context(), args[0])
				if r == nil && err != nil && f.Exists() {
					err = noNode(err)
				}
				return r, err
			})
		},
	}
	d.flags(cmd)
	return cmd
}

// roll performs an action that restarts nodes, and prints their state afterwards.
func roll(a *cli.App, d deployment, do action) error {
	_, r, err := act(a, d, nil, do)
	if err != nil {
		return err
	}
	saySkipped(a, r)
	return a.PrintResult(r, func(t *cli.Table) {
		for _, n := range r.Nodes {
			t.Row("node", n.StackID, fmt.Sprintf("%s, process %d, %s", n.State, n.PID, n.Version))
		}
		t.Row("checks", passed(r))
	})
}
