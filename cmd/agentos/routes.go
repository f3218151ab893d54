package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
)

func (a *app) routesCommand() *cobra.Command {
	routes := resource[client.Route]{noun: "route", id: "one route id", read: roleTenantAdmin, write: roleTenantAdmin, print: routeRows}
	list := listing[client.Route]{
		role: roleTenantAdmin, plural: "routes", from: (*client.Client).Routes,
		heads:  []string{"route", "matches", "leads to", "lost after"},
		narrow: narrow{leave: []string{"lost after"}, below: []string{"matches"}},
		row: func(t *table, v client.Route) {
			t.row(v.ID, matches(v.Match), targets(v.Targets), lostAfter(v.LostAfterMS))
		},
	}
	return group(
		&cobra.Command{
			Use: "routes", Short: "Manage and explain where a tenant's runs are placed",
			Long: `Manage where a tenant's runs are placed. A route splits runs by weight between this cluster, single
nodes and peers. Of the routes that match a run, the most specific one applies. Without one, a run stays in this
cluster.`,
			Example: "  agentos routes list\n  agentos routes put rte_summaries --agent agt_globex_summarizer_v1 --to globex\n  agentos routes explain --agent agt_globex_summarizer_v1",
		},
		list.command(a, &cobra.Command{Use: "list", Short: "List routes", Example: "  agentos routes list"}),
		routes.get(a, &cobra.Command{Use: "show ROUTE", Short: "Show one route", Example: "  agentos routes show rte_globex"}, (*client.Client).GetRoute),
		a.routesPutCommand(),
		routes.delete(a, &cobra.Command{
			Use: "delete ROUTE", Short: "Delete a route; runs that it has placed stay where they are", Example: "  agentos routes delete rte_globex",
		}, (*client.Client).DeleteRoute),
		a.routesExplainCommand(),
	)
}

func routeRows(t *table, v *client.Route) {
	t.row("route", v.ID)
	t.row("matches", matches(v.Match))
	peers := "peers get"
	for _, target := range v.Targets {
		t.row("leads to", targets([]client.RouteTarget{target}))
		if target.Terms != nil {
			t.row("accepted price", price(*target.Terms))
		}
		if a := target.Announced; a != nil {
			t.row("accepted later", price(a.Terms)+", from "+a.From.UTC().Format(time.RFC3339))
		}
		if target.Redact != nil {
			t.row("this peer gets", "everything "+redactionExposure(*target.Redact))
			peers = "other peers get"
		}
	}
	if leavesCluster(v) {
		t.row(peers, "input, history, answers and files, "+redactionExposure(v.Redact))
	}
	t.row("lost after", lostAfter(v.LostAfterMS))
	t.row("on lost", onLost(v.OnLost))
	t.row("updated", v.UpdatedAt)
}

// matches describes in one line which runs a route applies to.
func matches(m client.RouteMatch) string {
	var parts []string
	add := func(name, value string) {
		if value != "" {
			parts = append(parts, name+"="+value)
		}
	}
	add("agent", m.AgentID)
	for _, key := range slices.Sorted(maps.Keys(m.Labels)) {
		parts = append(parts, "label "+key+"="+m.Labels[key])
	}
	add("tier", m.ModelTier)
	add("region", m.Region)
	add("class", m.DataClassification)
	if len(parts) == 0 {
		parts = append(parts, "every run")
	}
	add("needs", strings.Join(m.RequiredCapabilities, "+"))
	return strings.Join(parts, ", ")
}

// targets describes in one line where a route leads, with any weights other than 1.
func targets(list []client.RouteTarget) string {
	parts := make([]string, len(list))
	for i, t := range list {
		switch {
		case t.Local:
			parts[i] = "local"
		case t.StackID != "" && t.Organization != "":
			parts[i] = t.Organization + "/" + t.StackID
		case t.StackID != "":
			parts[i] = "node " + t.StackID
		default:
			parts[i] = t.Organization
		}
		if t.Weight != nil && *t.Weight != 1 {
			parts[i] += fmt.Sprintf(" (%d)", *t.Weight)
		}
	}
	return strings.Join(parts, ", ")
}

func lostAfter(ms int64) string {
	if ms == 0 {
		return "the run's deadline"
	}
	return (time.Duration(ms) * time.Millisecond).String()
}

// routeFlags are the flags of routes put.
type routeFlags struct {
	file, agent, tier, region, class string
	redact, onLost                   string
	labels, capabilities, to         []string
	lostAfter                        time.Duration
}

func (a *app) routesPutCommand() *cobra.Command {
	var f routeFlags
	cmd := &cobra.Command{
		Use:   "put ROUTE (--to TARGET | --file FILE | --on-lost ACTION)",
		Short: "Create or replace a route",
		Long: `Create or replace a route, from flags or from a JSON or YAML file with its fields (match, targets,
lost_after_ms, …). They stand at the top level or under "route", as "routes show --output json" prints them.

--to names a target and may be repeated: an organisation, "ORG/NODE", "node:NODE" or "local". Append "=WEIGHT" to set
its share of the runs (default 1). A target of weight 0 is only a fallback.

If the route has accepted an offer from a target for the same agent, it keeps that offer and its redaction. With only
--lost-after or --on-lost, an existing route keeps everything else.

With --on-lost replace, a run whose peer is lost starts again at the next target, so its work may be done twice.`,
		Example: `  agentos routes put rte_summaries --agent agt_globex_summarizer_v1 --to globex
  agentos routes put rte_canary --label team=red --to local=95 --to globex=5
  agentos routes put rte_globex_agt_summarizer --lost-after 30s --on-lost replace
  agentos routes put rte_eu --file route.yaml`,
		Args: exactly(1, "one route id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := a.routeOf(cmd, &f)
			if err != nil {
				return err
			}
			return a.with(roleTenantAdmin, func(c *conn) error {
				put, err := a.putRoute(cmd, c, args[0], v, &f)
				if err != nil {
					return err
				}
				err = a.print(c, func(t *table) { routeRows(t, put) })
				if err == nil {
					a.warnOfRoute(cmd.Context(), c, put)
					a.warnOfRedaction(cmd.Context(), c, put.Redact)
				}
				return err
			})
		},
	}
	flags := cmd.Flags()
	fileFlag(cmd, &f.file, "JSON or YAML file")
	flags.StringArrayVar(&f.to, "to", nil, "where runs go: ORG, ORG/NODE, node:NODE or local, with =WEIGHT; may be repeated")
	a.completeTargets(cmd, "to")
	flags.StringVar(&f.agent, "agent", "", "match runs of this agent")
	flags.StringArrayVar(&f.labels, "label", nil, "match runs with this label, KEY=VALUE; may be repeated")
	flags.StringVar(&f.tier, "tier", "", "match runs of this model tier")
	flags.StringVar(&f.region, "region", "", "match runs that are bound to this region")
	flags.StringVar(&f.class, "class", "", "match runs with data of this class")
	flags.StringArrayVar(&f.capabilities, "capability", nil, "capability that every target must have; may be repeated")
	flags.StringVar(&f.redact, "redact", "", "ruleset that redacts what is sent to another organisation, such as pol_default; none when left out")
	flags.DurationVar(&f.lostAfter, "lost-after", 0, "how long a peer may be unreachable before its runs fail; 0 waits for each run's deadline")
	flags.StringVar(&f.onLost, "on-lost", "", "what happens to a run whose peer is lost: fail (the default) or replace")
	return cmd
}

// routeOf returns the route that the flags or the file describe.
func (a *app) routeOf(cmd *cobra.Command, f *routeFlags) (client.Route, error) {
	var v client.Route
	if f.file != "" {
		for _, name := range []string{"to", "agent", "label", "tier", "region", "class", "capability", "lost-after", "on-lost", "redact"} {
			if cmd.Flags().Changed(name) {
				return v, usage("%s takes the route from --file, so --%s belongs there", cmd.CommandPath(), name)
			}
		}
		err := a.readObject(cmd, f.file, "route", &v)
		v.ID, v.TenantID = "", "" // given by the argument and the key
		return v, err
	}
	matching := []string{"agent", "label", "tier", "region", "class", "capability", "redact"}
	changed := cmd.Flags().Changed
	if len(f.to) == 0 && (!changed("lost-after") && !changed("on-lost") || slices.ContainsFunc(matching, changed)) {
		return v, usage("%s needs --to, which says where runs go, or --file", cmd.CommandPath())
	}
	labels, err := labelFlags(f.labels)
	if err != nil {
		return v, err
	}
	v.Match = client.RouteMatch{
		AgentID: f.agent, Labels: labels, ModelTier: f.tier, Region: f.region, DataClassification: f.class, RequiredCapabilities: f.capabilities,
	}
	v.LostAfterMS = f.lostAfter.Milliseconds()
	v.Redact, v.OnLost = f.redact, f.onLost
	for _, text := range f.to {
		t, err := targetFlag(text)
		if err != nil {
			return v, err
		}
		v.Targets = append(v.Targets, t)
	}
	return v, nil
}

// targetFlag parses a target: ORG, ORG/NODE, node:NODE or local, with =WEIGHT.
func targetFlag(text string) (t client.RouteTarget, err error) {
	name, share, weighted := strings.Cut(text, "=")
	if weighted {
		weight := 0
		if _, err := fmt.Sscanf(share, "%d", &weight); err != nil || fmt.Sprint(weight) != share {
			return t, usage("--to is %q, and %q is not a whole number", text, share)
		}
		t.Weight = &weight
	}
	stack, node := strings.CutPrefix(name, "node:")
	owner, owned, qualified := strings.Cut(stack, "/")
	switch {
	case owner == "" || qualified && owned == "":
		return t, usage("--to is %q, which is not ORG, ORG/NODE, node:NODE or local", text)
	case qualified:
		t.Organization, t.StackID = owner, owned
	case node:
		t.StackID = stack
	case name == "local":
		t.Local = true
	default:
		t.Organization = name
	}
	return t, nil
}
