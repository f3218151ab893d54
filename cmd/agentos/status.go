package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/fleet"
)

func (a *app) statusCommand() *cobra.Command {
	var d deployment
	var verbose bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the state of the deployment's nodes",
		Long: `Show the state of each node of the deployment. The exit code is 0 if all are ready, and 7 if one is not. --verbose adds
the addresses, the files with keys, what the organisations were seeded with, and commands to try next.`,
		Example: "  agentos status\n  agentos status --verbose\n  agentos status --output json",
		Args:    none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f, err := a.fleet(d, nil)
			if err != nil {
				return err
			}
			look := f.Status
			if verbose {
				look = f.Describe
			}
			s, err := look(cmd.Context())
			if err != nil {
				return err
			}
			if err = a.printStatus(s); err == nil && !s.Ready {
				err = failure(exitUnreachable, errNotReady, "agentos up starts what is down; agentos logs says why")
			}
			return err
		},
	}
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "show everything about the deployment")
	return cmd
}

func (a *app) printStatus(s *fleet.Status) error {
	if a.output == "json" {
		return a.json(s)
	}
	t := a.newTable("node", "organisation", "state", "pid", "uptime", "version", "leader", "api", "detail")
	t.narrow = narrow{leave: []string{"version", "leader", "uptime", "pid"}, below: []string{"detail"}}
	for _, n := range s.Nodes {
		if a.org != "" && n.Organization != a.org {
			continue
		}
		t.row(n.StackID, n.Organization, n.State, n.PID, n.Uptime, n.Version, n.Leader, n.APIURL, n.Detail)
	}
	if err := t.flush(); err != nil {
		return err
	}
	a.sayWarnings(s)
	a.sayRunStorage(s)
	if s.Facts == nil {
		return nil
	}
	fmt.Fprintln(a.out)
	t = a.newTable()
	a.accessRows(t, s.Access)
	factRows(t, s.Facts)
	s.Advice = slices.DeleteFunc(s.Advice, func(adv fleet.Advice) bool { return strings.Contains(adv.Command, "agentos status --verbose") }) // this very command
	if !t.onTerminal() {
		for _, adv := range s.Advice {
			t.row("next", adv.What+": "+adv.Command)
		}
		return t.flush()
	}
	if err := t.flush(); err != nil {
		return err
	}
	for _, adv := range s.Advice {
		command := strings.ReplaceAll(adv.Command, s.StateDir, a.near(s.StateDir))
		fmt.Fprintf(a.out, "\nTo %s:\n  %s\n", adv.What, strings.Join(asTyped(command, screenWidth(a.out)-len(gap)), "\n    "))
	}
	return nil
}

// sayWarnings says what the nodes warn of, each thing once.
func (a *app) sayWarnings(s *fleet.Status) {
	var texts []string
	from := map[string][]string{}
	for _, n := range s.Nodes {
		if a.org != "" && n.Organization != a.org {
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
		a.say("warning of %s: %s", plain(strings.Join(from[text], ", ")), plain(text))
	}
}

// accessRows says where the nodes are reached, and with which keys.
func (a *app) accessRows(t *table, access *fleet.Access) {
	for _, o := range access.Organizations {
		t.row("organisation", o.Name+", trust domain "+o.TrustDomain)
		if o.CAFile != nil {
			t.row("CA", a.near(*o.CAFile))
		}
		for _, n := range o.Nodes {
			t.row("node", n.StackID)
			t.row("API", n.APIURL)
			t.row("peers", n.FederationURL)
			t.row("metrics", n.AdminURL+"/metrics")
			t.row("log", a.near(n.LogFile))
		}
		for _, tenant := range o.Tenants {
			for _, p := range tenant.Principals {
				t.row("key", fmt.Sprintf("%-13s  %-14s  %s", tenant.ID, p.Role, a.near(p.KeyFile)))
			}
		}
	}
	if access.ConsoleURL != nil {
		t.row("web", *access.ConsoleURL)
	}
	t.row("docs", access.Organizations[0].Nodes[0].APIURL+"/docs/  how to call the API, in a browser")
	if n := len(access.Reports); n > 0 {
		t.row("report", strings.TrimSuffix(a.near(access.Reports[n-1]), "json")+"md")
	}
}

// factRows says what the organisations were seeded with.
func factRows(t *table, f *fleet.Facts) {
	if s := f.Seeded; s != nil {
		t.row("seeded", fmt.Sprintf("tenant %s, agents %s, tools %s", s.DefaultTenantID, strings.Join(s.SampleAgentIDs, ", "), strings.Join(s.SampleToolIDs, ", ")))
	}
	for _, v := range f.Agents {
		if f.Seeded == nil || !slices.Contains(f.Seeded.SampleAgentIDs, v.AgentID) {
			t.row("agent", v.AgentID+", only at "+v.Organization)
		}
	}
	for _, at := range f.Peerings {
		v := at.Peering
		t.row("peering", fmt.Sprintf("%s  %s with %s, %s, our fingerprint %s", v.ID, at.At, v.Organization, v.State, v.Fingerprints.Ours))
	}
	for _, v := range f.Routes {
		t.row("route", fmt.Sprintf("%s  of %s, for %s to %s", v.ID, v.Organization, cmp.Or(v.AgentID, "any agent"), strings.Join(v.To, ", ")))
	}
	for _, v := range f.Tenants {
		if f.Seeded != nil && v.TenantID == f.Seeded.DefaultTenantID {
			t.row("quotas", fmt.Sprintf("%s at %s: %s", v.TenantID, v.Organization, inWords(&v.Quotas)))
		}
	}
	t.row("alerts", f.Alerts.Detail+"; how to test: "+f.Alerts.HowToTest)
}

// inWords describes a tenant's quotas in one line.
func inWords(q *client.Quotas) string {
	text := fmt.Sprintf("%s concurrent runs, %s creates a second (burst %s), %s tool calls a minute", amount(q.Runs.MaxConcurrentRuns),
		amount(q.Runs.RunCreateQPS), amount(q.Runs.RunCreateBurst), amount(q.Tools.ToolCallsPerMinute))
	if b := q.Models.TokenBudget; b != nil {
		text += fmt.Sprintf(", %s tokens and %s USD a %s", amount(b.MaxTokens), amount(b.MaxCostUSD), b.Window)
	}
	return text + fmt.Sprintf(", %s tokens a request, %s bytes of memory", amount(q.Models.MaxTokensPerRequest), amount(q.Storage.MaxMemoryBytes))
}

var errNotReady = errors.New("not every node is ready")

// sayRunStorage says how much disk the runs of each organisation take, and how to bound that for the largest tenant that keeps them for ever.
func (a *app) sayRunStorage(s *fleet.Status) {
	for _, n := range s.Nodes {
		if n.StackID == n.Leader && n.RunStorage != nil {
			a.sayStorageOf("the runs of "+plain(n.Organization), n.RunStorage, " --org "+plain(n.Organization))
		}
	}
}
