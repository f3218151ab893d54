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
	// ChangesStored is set by WarnOfUntested if an untested change is not just a new object.
	ChangesStored bool

	a      *cli.App
	object *object
	others []*object // the documents beside it
}

// ReadCandidate reads an agent from a file as "agents put" or "apply" takes it, or from a directory. Of
// several agents it returns the one with agentID, which may be "" if the file names its only one.
func ReadCandidate(a *cli.App, path, agentID string) (*Candidate, error) {
	r := &reader{a: a, seen: make(map[string]bool)}
	if !isDir(path) {
		r.unwrapped = kindOf(nounAgent)
	}
	if r.readAll(path); len(r.problems) > 0 {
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
	c.others = slices.DeleteFunc(r.objects, func(other *object) bool { return other == o })
	for _, warning := range o.warnings {
		a.Say("warning: %s: %s", cli.Escape(cli.SourceName(o.file)), cli.Escape(warning))
	}
	return c, nil
}

// WarnOfUntested warns of the objects that the candidate depends on and whose documents differ from
// what is stored, because a run uses the stored ones. It returns their names. c may be nil.
func (c *Candidate) WarnOfUntested(ctx context.Context, conn *cli.Conn) (untested []string) {
	if c == nil || len(c.others) == 0 {
		return nil
	}
	s := &session{a: c.a, c: conn}
	used := c.dependencies(ctx, s)
	for _, o := range c.others {
		if o.noun == nounRoute {
			agentID := decoded[client.Route](o.definition.encode()).Match.AgentID
			used[o.name] = agentID == "" || used[name{nounAgent, agentID}]
		}
		if !used[o.name] {
			continue
		}
		var one *step
		err := o.resolve(c.a)
		if err == nil {
			one, err = s.planObject(ctx, o, planned{})
		}
		switch {
		case err != nil:
			c.a.Say("warning: any changes to %s are not tested; failed to compare it: %v", cli.Escape(o.name.String()), err)
		case one.Action == unchanged:
			continue
		default:
			c.a.Say("warning: changes to %s are not tested; runs use the stored definition", o.name)
		}
		untested, c.ChangesStored = append(untested, o.name.String()), c.ChangesStored || err != nil || one.Action != create
	}
	return untested
}

// dependencies returns what the candidate uses, directly or through other documents and stored objects.
func (c *Candidate) dependencies(ctx context.Context, s *session) map[name]bool {
	root := name{nounAgent, c.AgentID}
	beside, definitions, used := make(providers), map[name]members{root: c.object.definition}, make(map[name]bool)
	var defaults []name // the rulesets that may be the tenant's default
	defaultID, known := s.defaultRuleset(ctx)
	for _, o := range c.others {
		beside.add(o.name, o.definition)
		if definitions[o.name] = o.definition; o.noun == nounRuleset && (!known || o.id == defaultID) {
			defaults = append(defaults, o.name)
		}
	}
	for queue := []name{root}; len(queue) > 0; queue = queue[1:] {
		n := queue[0]
		if used[n] {
			continue
		}
		used[n] = true
		if by, ok := beside.find(n); ok {
			queue = append(queue, by)
		} else if n != root {
			definitions[n], _ = s.stored(ctx, n) // a missing object refers to nothing
		}
		queue = append(queue, needs(n.noun, definitions[n])...)
		if n.noun == nounAgent && definitions[n].text("policy_id") == "" {
			queue = append(queue, defaults...)
		}
	}
	return used
}

// defaultRuleset returns the tenant's default ruleset. Only the admin listener serves it.
func (s *session) defaultRuleset(ctx context.Context) (policyID string, known bool) {
	if me, err := s.c.WhoAmI(ctx); err == nil {
		if tenant, err := s.c.GetTenant(ctx, me.Auth.TenantID); err == nil {
			return tenant.DefaultPolicyID, true
		}
	}
	return "", false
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
