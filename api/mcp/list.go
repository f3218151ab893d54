package mcp

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/internal/callable"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/mcp/server"
)

// The tools that act on a run.
const (
	waitTool   = "wait_for_run"
	answerTool = "answer_question"
	cancelTool = "cancel_run"
)

const (
	// maxName is the longest tool name that all model vendors accept.
	maxName = 64
	// maxPage is the size in bytes after which a page of tools ends. It is large because many clients
	// read only the first page.
	maxPage = 2 << 20
	// cursorPrefix precedes the name of a page's first tool in a cursor.
	cursorPrefix = "from:"
)

func runTools() []server.Tool {
	const runID = `"run_id":{"type":"string","description":"The run's id, from an earlier result."}`
	const onlyRunID = `{"type":"object","properties":{` + runID + `},"required":["run_id"],"additionalProperties":false}`
	return []server.Tool{{
		Name: waitTool, Title: "Wait for a run", ReadOnly: true, InputSchema: json.RawMessage(onlyRunID),
		Description: "Waits for an unfinished run of an agent and returns its result. Call it again while the run is unfinished.",
	}, {
		Name: answerTool, Title: "Answer a run's question",
		Description: "Answers a question that a run has asked, then waits for the run. It can't approve anything.",
		InputSchema: json.RawMessage(`{"type":"object","properties":{` + runID + `,
			"question_id":{"type":"string","description":"The question's id, from an earlier result."},
			"answer":{"type":"string","description":"The answer: text, or JSON if the question has a schema."}},
			"required":["run_id","question_id","answer"],"additionalProperties":false}`),
	}, {
		Name: cancelTool, Title: "Cancel a run", InputSchema: json.RawMessage(onlyRunID),
		Description: "Cancels an unfinished run of an agent. What the run has already done isn't undone.",
	}}
}

// List implements server.Tools.
func (t *tools) List(ctx context.Context, cursor string) (list []server.Tool, next string, err error) {
	first, ok := strings.CutPrefix(cursor, cursorPrefix)
	if cursor == "" {
		list = runTools()
	} else if !ok {
		return nil, "", fmt.Errorf("%w: invalid pagination cursor", server.ErrInvalidParams)
	}
	agents, err := t.agentsByName(ctx)
	if err != nil {
		return nil, "", errors.New(describe(err))
	}
	size := 0
	for _, name := range slices.Sorted(maps.Keys(agents)) {
		if name < first {
			continue
		}
		if size > maxPage {
			return list, cursorPrefix + name, nil
		}

		a, err := t.withSchemas(ctx, agents[name])
		if err != nil {
			return nil, "", errors.New(describe(err))
		}
		tool := toolOf(name, a)
		list = append(list, tool)
		size += len(tool.Description) + len(tool.InputSchema) + len(tool.OutputSchema)
	}
	return list, "", nil
}

func toolOf(name string, a *callable.Agent) server.Tool {
	tool := server.Tool{
		Name: name, Title: a.Name, Description: cmp.Or(a.Description, "Runs the agent "+cmp.Or(a.Name, a.ID)+"."),
		InputSchema: inputSchema(a.InputSchema), OutputSchema: outputSchema(a.OutputSchema),
	}
	if a.Organization != "" {
		tool.Description = "Hosted by the organisation " + a.Organization + ". " + tool.Description
	}
	return tool
}

// agentsByName returns the callable agents by the names of their tools. If an id equals the derived
// name of another agent, the tenant's own agent wins over a partner's, and then the one with that id.
func (t *tools) agentsByName(ctx context.Context) (map[string]*callable.Agent, error) {
	list, err := t.Agents(ctx)
	agents := make(map[string]*callable.Agent, len(list))
	for i := range list {
		a, name := &list[i], toolName(list[i].ID)
		own, other := a.Organization == "", agents[name]
		if other == nil || own && other.Organization != "" || own == (other.Organization == "") && name == a.ID {
			agents[name] = a
		}
	}
	return agents, err
}

// agentNamed returns the agent of a tool.
func (t *tools) agentNamed(ctx context.Context, name string) (*callable.Agent, error) {
	if id.Valid(name) && toolName(name) == name { // the usual case needs no list
		if a, err := t.OwnAgent(ctx, name); a != nil || err != nil {
			return a, err
		}
	}
	agents, err := t.agentsByName(ctx)
	if err == nil && agents[name] == nil {
		err = fmt.Errorf("%w: unknown tool %.130q", server.ErrInvalidParams, name)
	}
	if err != nil {
		return nil, err
	}
	return t.withSchemas(ctx, agents[name])
}

// withSchemas adds the schemas that the list omits for the tenant's own agents.
func (t *tools) withSchemas(ctx context.Context, listed *callable.Agent) (*callable.Agent, error) {
	if listed.Organization != "" {
		return listed, nil
	}
	whole, err := t.OwnAgent(ctx, listed.ID)
	return cmp.Or(whole, listed), err
}

// toolName returns an agent's id if clients accept it as the name of a tool, and otherwise a name that
// is derived from it. One unacceptable name makes clients fail with all tools.
func toolName(agentID string) string {
	name := strings.ReplaceAll(agentID, ".", "_")
	if c := name[0]; c == '-' || '0' <= c && c <= '9' {
		name = "_" + name
	}
	if name == agentID && len(name) <= maxName && name != waitTool && name != answerTool && name != cancelTool {
		return name
	}
	sum := sha256.Sum256([]byte(agentID))
	suffix := fmt.Sprintf("_%x", sum[:4])
	return name[:min(len(name), maxName-len(suffix))] + suffix
}
