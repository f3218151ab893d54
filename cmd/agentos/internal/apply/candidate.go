package apply

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// A Candidate is an agent's definition that is tried without being stored.
type Candidate struct {
	// AgentID is the agent that it is for. Agent itself names none.
	AgentID string
	Agent   client.Agent

	a      *cli.App
	object *object
	others []*object // the tools and rulesets beside it
}

// ReadCandidate reads an agent from a file as "agents put" or "apply" takes it, or from a directory. Of
// several agents it returns the one with agentID, which may be "" if the file names its only one.
func ReadCandidate(a *cli.App, path, agentID string) (*Candidate, error) {
	r := &reader{a: a, seen: make(map[string]bool)}
	if !isDir(path) {
		r.unwrapped = kindOf(nounAgent)
	}
	if r.readPath(path); len(r.problems) > 0 {
		return nil, r.err()
	}
	agents := slices.DeleteFunc(slices.Clone(r.objects), func(o *object) bool { return o.noun != nounAgent })
	if (len(agents) > 1 || isDir(path)) && agentID != "" {
		agents = slices.DeleteFunc(agents, func(o *object) bool { return o.id != agentID })
	}
	switch source := cli.Escape(cli.SourceName(path)); {
	case len(agents) == 0:
		return nil, cli.UsageError("%s", strings.TrimSpace(source+" has no agent "+cli.Escape(agentID)))
	case len(agents) > 1 && agentID != "":
		return nil, cli.UsageError("%s", agents[1].errorAt("agent_id", "%s is also defined at %s", agents[1].name, agents[0].at("agent_id")))
	case len(agents) > 1 || agentID == "" && agents[0].id == "":
		return nil, cli.UsageError("can't determine which agent in %s to run; specify --agent", source)
	}
	o := agents[0]
	if err := o.resolve(a); err != nil {
		return nil, cli.UsageError("%s", err)
	}
	if agentID != "" && o.id != "" && o.id != agentID { // nothing is stored, so it isn't refused
		a.Say("warning: %s defines %s, but the definition will run as %s",
			cli.Escape(cli.SourceName(path)), cli.Escape(o.id), cli.Escape(agentID))
	}
	c := &Candidate{AgentID: cmp.Or(agentID, o.id), Agent: decoded[client.Agent](o.definition.encode()), a: a, object: o}
	c.Agent.ID = ""
	c.others = slices.DeleteFunc(r.objects, func(o *object) bool { return o.noun != nounTool && o.noun != nounRuleset })
	return c, nil
}

// WarnOfUntested warns of the candidate's tools and rulesets whose documents differ from what is stored,
// because a run uses the stored ones. Those that the caller can't plan are passed over. c may be nil.
func (c *Candidate) WarnOfUntested(ctx context.Context, conn *cli.Conn) {
	if c == nil {
		return
	}
	s, beside := &session{a: c.a, c: conn}, make(providers)
	for _, o := range c.others {
		beside.add(o.name, o.definition)
	}
	used := make(map[name]bool)
	for _, ref := range needs(nounAgent, c.object.definition) {
		if by, ok := beside.find(ref); ok {
			used[by] = true
		}
	}
	for _, o := range c.others {
		if !used[o.name] || o.resolve(c.a) != nil {
			continue
		}
		if one, err := s.planObject(ctx, o, nil); err == nil && one.Action != unchanged {
			c.a.Say("warning: changes to %s are not tested; runs use the stored definition", o.name)
		}
	}
}

// Locate adds the file and line to a node's error about the candidate. It returns any other unchanged.
func (c *Candidate) Locate(err error) error {
	if err == nil || c == nil {
		return err
	}
	if field := strings.TrimPrefix(fieldOf(err), "replay."); strings.HasPrefix(field, "agent.") {
		return c.a.Annotate(c.object.at(field), err)
	}
	return err
}
