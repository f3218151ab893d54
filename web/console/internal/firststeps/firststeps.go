// Package firststeps computes the overview's checklist from the state of the cluster.
package firststeps

import (
	"cmp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// Step is an item of the checklist.
type Step struct {
	Title, Text string
	Done        bool
	Links       []Link
}

// Link leads to the form for a step. OtherKey says that the reader must first sign in as somebody else.
type Link struct {
	Name, Path string
	OtherKey   bool
}

// Read returns the checklist, or nil if all is done. With cluster, it is that of an operator, and
// otherwise that of the tenant. A step that can't be checked counts as done, so that an outage doesn't
// bring the list back.
func Read(q *ui.Request, cluster *client.ClusterActivity, paired bool) []Step {
	if !q.May("tenants:admin") || !q.May("agents:write") {
		return nil
	}
	handOver, needs := !q.Operator(), ""
	if handOver {
		needs = " This needs the platform administrator’s key."
	}
	model := Step{
		Title: "Connect a model", Text: "Use a provider’s API key, or your own server." + needs, Done: hasModel(q, cluster),
		Links: []Link{{"Connect a model", ui.Path("backends", "new"), handOver && q.AdminAPI}},
	}
	if !q.AdminAPI {
		model.Text += " The form is on " + ui.AdminDirections(q.AdminURL)
		model.Links[0].Path = q.AdminURL + model.Links[0].Path
	}
	agent := Step{
		Title: "Create an agent", Text: "Give it instructions and tools, and try it in a chat.",
		Links: []Link{{"New agent", ui.Path("agents", "new"), false}},
	}
	if cluster != nil {
		agent.Done = cluster.HasAgents
	} else {
		agent.Done = has(q, q.API.Agents(), 1, func(client.Agent) bool { return true })
	}
	if !agent.Done && q.TenantID == ui.PlatformTenant {
		if _, likely := q.Tenants(); likely != q.TenantID {
			agent.Text += " This needs the key of an administrator of " + cmp.Or(likely, "its tenant") + "."
			agent.Links[0].OtherKey = true
		}
	}
	trade := Step{
		Title: "Invite a partner, or add a customer", Text: "A partner runs AgentOS too. A customer needs only a key." + needs,
		Done: paired || has(q, q.API.Offers(), 1, func(client.Offer) bool { return true }),
		Links: []Link{
			{"Invite a partner", ui.Path("pair", "invite"), handOver},
			{"Accept an invitation", ui.Path("pair", "accept"), handOver},
			{"Add a customer", ui.Path("offers", "new-customer"), handOver},
		},
	}
	if model.Done && agent.Done && trade.Done {
		return nil
	}
	return []Step{model, agent, trade}
}

func hasModel(q *ui.Request, cluster *client.ClusterActivity) bool {
	if cluster != nil {
		return cluster.HasBackends
	}
	return has(q, q.API.Models(), client.DefaultLimit, func(m client.Model) bool {
		return slices.Contains(m.Capabilities, "chat") && !strings.HasPrefix(m.ID, "builtin/") && !strings.HasPrefix(m.ID, "agent/")
	})
}

// has reports whether a list may have a matching item.
func has[T any](q *ui.Request, list *client.List[T], limit int, matches func(T) bool) bool {
	page, err := list.Page(q.Context(), "", limit)
	return err != nil || page.Next != "" || slices.ContainsFunc(page.Items, matches)
}
