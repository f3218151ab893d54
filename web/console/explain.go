package console

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// explainView is the view of explain.html.
type explainView struct {
	Agents []client.Agent
	// These are the fields of the form.
	Agent, Label, User, Session, Region, Class, Organization string
	Asked                                                    bool
	// Target is the node (ORG/NODE) to which the run would go, and Route the route that leads there; "" if there is none.
	Target, Route string
	// Redact is the ruleset that redacts what is sent, and Leaves says that the run goes to another organisation.
	Redact string
	Leaves bool
	Groups []*candidates
	// Warnings are those of the explanation.
	Warnings []string
}

// More reports whether any field beyond the agent is set.
func (v *explainView) More() bool {
	return v.Label+v.User+v.Session+v.Region+v.Class+v.Organization != ""
}

// candidates are nodes for which the same checks had the same results.
type candidates struct {
	Verdict string // first, next or no
	Nodes   []client.Candidate
	Checks  []client.Reason
}

// explainRoute shows where a run would go, and why not to the other nodes. The run is described by the address.
func (q *request) explainRoute() error {
	if !q.rights().MayView("tenants:admin") {
		return q.ui().Need("tenants:admin")
	}

	v := &explainView{
		Agent: strings.TrimSpace(q.query("agent")), Label: q.query("label"), User: q.query("user"), Session: q.query("session"), Region: q.query("region"),
		Class: q.query("class"), Organization: q.query("organization"),
	}
	if q.rights().May("agents:read") { // whoever may not list agents may still know one
		agents, err := ui.All(q.r.Context(), q.api.Agents())
		if err != nil && !fault.Is(err, fault.Forbidden) {
			return err
		}
		v.Agents = agents
	}
	if v.Agent != "" && q.problem == nil {
		if err := q.explain(v); err != nil {
			return q.again(err, q.r.URL.RequestURI(), func(q *request) error { return q.show("explain.html", "Where would a run go?", v) })
		}
	}
	return q.show("explain.html", "Where would a run go?", v)
}

func (q *request) explain(v *explainView) error {
	labels, err := labelsOf(v.Label)
	if err != nil {
		return err
	}
	ask := client.RouteExplain{AgentID: v.Agent, Context: &client.RunContext{Labels: labels, UserID: v.User, SessionID: v.Session}}
	if v.Region != "" || v.Class != "" {
		ask.PolicyContext = &client.PolicyContext{Region: v.Region, DataClassification: v.Class}
	}
	if v.Organization != "" {
		ask.Selector = &client.TargetSelector{Organization: v.Organization}
	}
	e, err := q.api.ExplainRoute(q.r.Context(), ask)
	if err != nil {
		return err
	}
	v.Asked = true
	v.Redact = e.NonRedactingRulesets.Effective(e.Redact)
	v.Warnings = e.Warnings
	if e.Decision.Target != nil {
		v.Target = *e.Decision.Target
	}
	if e.Decision.RouteID != nil {
		v.Route = *e.Decision.RouteID
	}
	for _, c := range e.Candidates {
		if v.add(c); c.Chosen && c.StackID == v.Target {
			v.Target, v.Leaves = c.Organization+"/"+c.StackID, c.Organization != q.c.o.Organization
		}
	}
	return nil
}

// add puts a candidate beside those with the same results.
func (v *explainView) add(c client.Candidate) {
	verdict := "next"
	switch {
	case slices.ContainsFunc(c.Reasons, func(r client.Reason) bool { return !r.OK }):
		verdict = "no"
	case c.Chosen:
		verdict = "first"
	}
	for _, g := range v.Groups {
		if g.Verdict == verdict && slices.EqualFunc(g.Checks, c.Reasons, func(a, b client.Reason) bool {
			return a.Check == b.Check && a.OK == b.OK && (a.OK || a.Detail == b.Detail)
		}) {
			g.Nodes = append(g.Nodes, c)
			return
		}
	}
	v.Groups = append(v.Groups, &candidates{verdict, []client.Candidate{c}, c.Reasons})
}

// Shown are the reasons to read: those against the nodes, or else those that decided for them.
func (c *candidates) Shown() []client.Reason {
	return slices.DeleteFunc(slices.Clone(c.Checks), func(r client.Reason) bool {
		if c.Verdict == "no" {
			return r.OK
		}
		return r.Check != "route" && r.Check != "live"
	})
}

// classes are the classes of data, the least confidential first.
var classes = []string{"public", "internal", "confidential", "restricted"}

// Classes are those to choose from.
func (*explainView) Classes() []string { return classes }
