package peers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/runs"
)

func routesCommand(a *cli.App) *cobra.Command {
	routes := cli.Resource[client.Route]{
		Noun: "route", Argument: "one route id",
		ReadRole: cli.RoleTenantAdmin, WriteRole: cli.RoleTenantAdmin, Rows: routeRows,
		Managed: (*client.Client).GetRoute,
	}
	list := cli.Listing[client.Route]{
		Role: cli.RoleTenantAdmin, Plural: "routes", From: (*client.Client).Routes,
		Heads:  []string{"route", "matches", "targets", "lost after", "redaction", "max class"},
		Layout: cli.Layout{Optional: []string{"lost after"}, Below: []string{"matches"}},
		Row: func(t *cli.Table, v client.Route) {
			redaction := perPeer(&v, func(target client.RouteTarget) string {
				return cmp.Or(t.Redaction(*cmp.Or(target.Redact, &v.Redact)), "none")
			})

			t.Row(v.ID, cli.FormatMatch(v.Match), targets(v.Targets), waitLimit(v.LostAfterMS), redaction, perPeer(&v, maxClass))
		},
	}
	return cli.Group(
		&cobra.Command{
			Use: "routes", Short: "Manage and explain where a tenant's runs are placed",
			Long: `Manage where a tenant's runs are placed. A route splits runs by weight between this cluster, single
nodes and peers. Of the routes that match a run, the most specific one applies. Without one, a run stays in this
cluster, unless its request or its tool names an organisation: it then has the protection of a new route.`,
			Example: `  agentos routes list
  agentos routes put rte_summaries --agent agt_globex_summarizer_v1 --to globex
  agentos routes set rte_summaries --to globex --to local=0
  agentos routes explain --agent agt_globex_summarizer_v1`,
		},
		list.Command(a, &cobra.Command{Use: "list", Short: "List routes", Example: "  agentos routes list"}),
		routesGetCommand(a),
		routesPutCommand(a),
		routesSetCommand(a),
		routes.Delete(a, &cobra.Command{
			Use: "delete ROUTE", Short: "Delete a route; runs that it has placed stay where they are", Example: "  agentos routes delete rte_globex",
		}, (*client.Client).DeleteRoute),
		routesExplainCommand(a),
	)
}

func routeRows(t *cli.Table, v *client.Route) {
	t.Row("route", v.ID)
	t.Row("matches", cli.FormatMatch(v.Match))
	peers := "peers get"
	for _, target := range v.Targets {
		t.Row("targets", targets([]client.RouteTarget{target}))
		if target.Terms != nil {
			t.Row("accepted price", cli.FormatPrice(*target.Terms))
		}
		if a := target.Announced; a != nil {
			t.Row("accepted future price", cli.FormatPrice(a.Terms)+", from "+a.From.UTC().Format(time.RFC3339))
		}
		if !target.Local {
			t.Row("max class", maxClass(target))
		}
		if target.Redact != nil {
			t.Row("this peer gets", "everything "+runs.RedactionExposure(t.Redaction(*target.Redact)))
			peers = "other peers get"
		}
	}
	if leavesCluster(v) {
		t.Row(peers, "input, history, answers and files, "+runs.RedactionExposure(t.Redaction(v.Redact)))
	}
	redacts := func(target client.RouteTarget) bool {
		return !target.Local && t.Redaction(*cmp.Or(target.Redact, &v.Redact)) != ""
	}
	if slices.ContainsFunc(v.Targets, redacts) {
		t.Row("never redacted", "images and PDFs")
		t.Row("not detected", cli.NotDetected)
		t.Row("values", cli.FormatRestoring(v.RestoreValues))
	}
	if leavesCluster(v) || v.NoClientTools {
		t.Row("client tools", cli.FormatClientTools(v.NoClientTools))
	}
	if v.RequireReceipts {
		t.Row("receipts", "required for priced runs")
	}
	if v.AdoptTimeout {
		t.Row("time limit", "that of the peer's agent, unless a run sets a timeout")
	}
	t.Row("max hold", waitLimit(v.MaxHoldMS))
	t.Row("lost after", waitLimit(v.LostAfterMS))
	t.Row("on lost", onLost(v.OnLost))
	failoverRows(t, v)
	t.Row("updated", v.UpdatedAt)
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

// perPeer describes a setting of the targets that aren't local: once if they agree, and otherwise
// for each of them.
func perPeer(route *client.Route, setting func(client.RouteTarget) string) string {
	var values, named []string
	for _, target := range route.Targets {
		if target.Local {
			continue
		}

		target.Weight = nil
		values = append(values, setting(target))
		named = append(named, targets([]client.RouteTarget{target})+": "+setting(target))
	}

	if len(slices.Compact(values)) == 1 {
		return values[0]
	}
	return strings.Join(named, ", ")
}

// maxClass describes a target's limit on the data class.
func maxClass(target client.RouteTarget) string {
	return cmp.Or(target.MaxDataClassification, "restricted")
}

// waitLimit describes how long a route lets a run wait.
func waitLimit(ms int64) string {
	if ms == 0 {
		return "the run's deadline"
	}
	return (time.Duration(ms) * time.Millisecond).String()
}

const onLostReplace = "replace"

// onLost says what happens to a run whose peer is lost.
func onLost(setting string) string {
	if setting == onLostReplace {
		return "replace: the run starts again at the next target, so its work may be done twice"
	}
	return setting
}

// leavesCluster reports whether a route may lead to another organisation.
func leavesCluster(r *client.Route) bool {
	return slices.ContainsFunc(r.Targets, func(t client.RouteTarget) bool { return !t.Local })
}
