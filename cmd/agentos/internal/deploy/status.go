package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/cluster"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
	"github.com/nexixai/agentos/cmd/agentos/internal/terminal"
)

func statusCommand(a *cli.App) *cobra.Command {
	var d deployment
	var verbose bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the state of the nodes of a deployment or a cluster",
		Long: `Show the state of each node of the deployment. The exit code is 0 if all are ready, and 7 if one is not. --verbose adds
the addresses, the files with keys, what the organisations were seeded with, and commands to try next.

With --context or --api-url, it shows that cluster as "cluster status" does; so it does for the current context or
AGENTOS_API_URL if there is no deployment here. Without access to the admin listener, it shows whether the called node is ready.`,
		Example: "  agentos status\n  agentos status --verbose\n  agentos status --output json",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.ContextGiven() || cmd.Flags().Changed("api-url") && !cmd.Flags().Changed("state-dir") {
				return cluster.Status(cmd.Context(), a)
			}
			f, err := openFleet(a, d, nil)
			if err != nil {
				return err
			}
			if !f.Exists() && a.NamesCluster() {
				return cluster.Status(cmd.Context(), a)
			}
			a.WarnOfContext()
			look := f.Status
			if verbose {
				look = f.Describe
			}
			s, err := look(cmd.Context())
			if err != nil {
				return err
			}
			f.AddWarnings(s, func(c *client.Client) []string { return cluster.Warnings(cmd.Context(), c, true) })
			if err = printStatus(a, s); err == nil && !s.Ready {
				err = cli.Fail(cli.ExitUnreachable, errNotReady,
					"run agentos up to start stopped nodes; run agentos logs to see why they stopped")
			}
			return err
		},
	}
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "show everything about the deployment")
	return cmd
}

func printStatus(a *cli.App, s *fleet.Status) error {
	if a.Output == "json" {
		return a.PrintJSON(s)
	}
	t := a.NewTable("node", "organisation", "state", "pid", "uptime", "version", "leader", "api", "detail")
	t.Layout = cli.Layout{Optional: []string{"version", "leader", "uptime", "pid"}, Below: []string{"detail"}}
	for _, n := range s.Nodes {
		if a.Org != "" && n.Organization != a.Org {
			continue
		}
		t.Row(n.StackID, n.Organization, n.State, n.PID, n.Uptime, n.Version, n.Leader, n.APIURL, n.Detail)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	sayWarnings(a, s)
	sayRunStorage(a, s)
	if s.Facts == nil {
		return nil
	}
	fmt.Fprintln(a.Out)
	t = a.NewTable()
	accessRows(a, t, s.Access)
	factRows(t, s.Facts)
	s.Advice = slices.DeleteFunc(s.Advice, func(adv fleet.Advice) bool { return strings.Contains(adv.Command, "agentos status --verbose") }) // this very command
	if !t.OnTerminal() {
		for _, adv := range s.Advice {
			t.Row("next", adv.What+": "+adv.Command)
		}
		return t.Flush()
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, adv := range s.Advice {
		command := strings.ReplaceAll(adv.Command, s.StateDir, a.ShortPath(s.StateDir))
		fmt.Fprintf(a.Out, "\nTo %s:\n  %s\n", adv.What, strings.Join(asTyped(command, terminal.Width(a.Out)-len(cli.Gap)), "\n    "))
	}
	return nil
}

// sayWarnings says what the nodes warn of, each thing once.
func sayWarnings(a *cli.App, s *fleet.Status) {
	var texts []string
	from := map[string][]string{}
	for _, n := range s.Nodes {
		if a.Org != "" && n.Organization != a.Org {
			continue
		}
		for _, text := range n.Warnings {
			if from[text] == nil {
				texts = append(texts, text)
			}
			from[text] = append(from[text], n.StackID)
		}
	}
	for _, text := range texts {
		a.Say("warning from %s: %s", cli.Escape(strings.Join(from[text], ", ")), cli.Escape(text))
	}
}

// accessRows says where the nodes are reached, and with which keys.
func accessRows(a *cli.App, t *cli.Table, access *fleet.Access) {
	for _, o := range access.Organizations {
		t.Row("organisation", o.Name+", trust domain "+o.TrustDomain)
		if o.CAFile != nil {
			t.Row("CA", a.ShortPath(*o.CAFile))
		}
		for _, n := range o.Nodes {
			t.Row("node", n.StackID)
			t.Row("API", n.APIURL)
			t.Row("peers", n.FederationURL)
			t.Row("metrics", n.AdminURL+"/metrics")
			t.Row("log", a.ShortPath(n.LogFile))
		}
		for _, tenant := range o.Tenants {
			for _, p := range tenant.Principals {
				t.Row("key", fmt.Sprintf("%-13s  %-14s  %s", tenant.ID, p.Role, a.ShortPath(p.KeyFile)))
			}
		}
	}
	if access.ConsoleURL != nil {
		t.Row("web", *access.ConsoleURL)
	}
	t.Row("docs", access.Organizations[0].Nodes[0].APIURL+"/docs/  API documentation")
	if n := len(access.Reports); n > 0 {
		t.Row("report", strings.TrimSuffix(a.ShortPath(access.Reports[n-1]), "json")+"md")
	}
}

// factRows says what the organisations were seeded with.
func factRows(t *cli.Table, f *fleet.Facts) {
	if s := f.Seeded; s != nil {
		t.Row("seeded", fmt.Sprintf("tenant %s, agents %s, tools %s", s.DefaultTenantID, strings.Join(s.SampleAgentIDs, ", "), strings.Join(s.SampleToolIDs, ", ")))
	}
	for _, v := range f.Agents {
		if f.Seeded == nil || !slices.Contains(f.Seeded.SampleAgentIDs, v.AgentID) {
			t.Row("agent", v.AgentID+", only at "+v.Organization)
		}
	}
	for _, at := range f.Peerings {
		v := at.Peering
		t.Row("peering", fmt.Sprintf("%s  %s with %s, %s, our fingerprint %s", v.ID, at.At, v.Organization, v.State, v.Fingerprints.Ours))
	}
	for _, v := range f.Routes {
		t.Row("route", fmt.Sprintf("%s  of %s, for %s to %s", v.ID, v.Organization, cmp.Or(v.AgentID, "any agent"), strings.Join(v.To, ", ")))
	}
	for _, v := range f.Tenants {
		if f.Seeded != nil && v.TenantID == f.Seeded.DefaultTenantID {
			t.Row("quotas", fmt.Sprintf("%s at %s: %s", v.TenantID, v.Organization, inWords(&v.Quotas)))
		}
	}
	t.Row("alerts", f.Alerts.Detail+"; how to test: "+f.Alerts.HowToTest)
}

// inWords describes a tenant's quotas in one line.
func inWords(q *client.Quotas) string {
	text := fmt.Sprintf("%s concurrent runs, %s new runs per second (burst %s), %s tool calls per minute",
		cli.FormatLimit(q.Runs.MaxConcurrentRuns),
		cli.FormatLimit(q.Runs.RunCreateQPS), cli.FormatLimit(q.Runs.RunCreateBurst), cli.FormatLimit(q.Tools.ToolCallsPerMinute))
	if b := q.Models.TokenBudget; b != nil {
		text += fmt.Sprintf(", %s tokens and %s USD per %s", cli.FormatLimit(b.MaxTokens), cli.FormatLimit(b.MaxCostUSD), b.Window)
	}
	return text + fmt.Sprintf(", %s tokens per request, %s bytes of memory",
		cli.FormatLimit(q.Models.MaxTokensPerRequest), cli.FormatLimit(q.Storage.MaxMemoryBytes))
}

var errNotReady = errors.New("some nodes are not ready")

// sayRunStorage says how much disk the runs of each organisation take, and how to bound that for the largest tenant that keeps them for ever.
func sayRunStorage(a *cli.App, s *fleet.Status) {
	for _, n := range s.Nodes {
		if n.StackID == n.Leader && n.RunStorage != nil {
			cluster.SayRunStorage(a, "the runs of "+cli.Escape(n.Organization), n.RunStorage, " --org "+cli.Escape(n.Organization))
		}
	}
}
