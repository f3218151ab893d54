package apply

import (
	"cmp"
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
	agents := slices.DeleteFunc(r.objects, func(o *object) bool { return o.noun != nounAgent })
	if (len(agents) > 1 || isDir(path)) && agentID != "" {
		agents = slices.DeleteFunc(agents, func(o *object) bool { return o.id != agentID })
	}
	switch source := cli.Escape(cli.SourceName(path)); {
	case len(agents) == 0:
		return nil, cli.UsageError("%s", strings.TrimSpace(source+" has no agent "+cli.Escape(agentID)))
	case len(agents) > 1 && agentID != "":
		return nil, cli.UsageError("%s", agents[1].errorAt("agent_id", "%s is also defined at %s", agents[1].name, agents[0].at("agent_id")))
	case len(agents) > 1 || agentID == "" && agents[0].id == "":
		return nil, cli.UsageError("%s doesn't say which agent to run; name it with --agent", source)
	}
	o := agents[0]
	if err := o.resolve(a); err != nil {
		return nil, cli.UsageError("%s", err)
	}
	c := &Candidate{AgentID: cmp.Or(agentID, o.id), Agent: decoded[client.Agent](o.definition.encode()), a: a, object: o}
	c.Agent.ID = ""
	return c, nil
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
