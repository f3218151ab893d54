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
	// Next marks the first step that isn't done. Its first link is shown as a button.
	Next  bool
	Links []Link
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
		needs = " For this step, you sign in with a platform administrator’s key."
	}
	model := Step{
		Title: "Connect a model",
		Text:  "Enter a model provider’s API key, or the URL of your own model server." + needs,
		Done:  hasModel(q, cluster),
		Links: []Link{{"Connect a model", ui.NewPath("backends"), handOver}},
	}
	if !q.AdminAPI {
		model.Text += " The form is on " + ui.AdminDirections(q.AdminURL)
		model.Links[0].Path = q.AdminURL + model.Links[0].Path
		if handOver { // a sign-in can't continue on another listener, so it returns to this list
			model.Links[0] = Link{"Sign in again", ui.Root, true}
		}
	}
	agent := Step{
		Title: "Create an agent", Text: "Write the agent’s instructions, choose its tools, and try it in a chat.",
		Links: []Link{{"New agent", ui.NewPath("agents"), false}},
	}
	if cluster != nil {
		agent.Done = cluster.HasAgents
	} else {
		agent.Done = has(q, q.API.Agents(), 1, func(client.Agent) bool { return true })
	}
	if !agent.Done && q.TenantID == ui.PlatformTenant {
		if _, likely := q.Tenants(); likely != q.TenantID {
			agent.Text += " For this step, you sign in as an administrator of " + cmp.Or(likely, "the agent’s tenant") + "."
			agent.Links[0].OtherKey = true
		}
	}
	trade := Step{
		Title: "Invite a peer, or add a customer",
		Text:  "A peer is another organisation that runs AgentOS. A customer only needs an API key from you." + needs,
		Done:  paired || has(q, q.API.Offers(), 1, func(client.Offer) bool { return true }),
		Links: []Link{
			{"Invite a peer", ui.Path("pair", "invite"), handOver},
			{"Accept an invitation", ui.Path("pair", "accept"), handOver},
			{"Add a customer", ui.Path("offers", "new-customer"), handOver},
		},
	}

	steps := []Step{model, agent, trade}
	next := slices.IndexFunc(steps, func(s Step) bool { return !s.Done })
	if next < 0 {
		return nil
	}

	steps[next].Next = true
	return steps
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
