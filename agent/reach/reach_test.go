package reach_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// definitions has the JSON fields of agents and tools, by id.
type definitions map[string]string

func (d definitions) decode(objectID string, into any) error {
	fields, ok := d[objectID]
	if !ok {
		return fault.New(fault.NotFound, "There is no such object.")
	}
	return json.Unmarshal([]byte("{"+fields+"}"), into)
}

func (d definitions) Agent(_ storage.Reader, _, agentID string) (*agent.Agent, error) {
	a := &agent.Agent{ID: agentID}
	return a, d.decode(agentID, a)
}

func (d definitions) StoredTools(_ storage.Reader, _, toolID string) ([]agent.Tool, error) {
	t := agent.Tool{ID: toolID}
	if err := d.decode(toolID, &t); err != nil {
		return nil, err
	}
	return []agent.Tool{t}, nil
}

// cycle returns three agents that call each other in a circle. Only the last one has the tool.
func cycle(owner, toolID, fields string) definitions {
	d := definitions{
		"a":    `"tool_ids":["tool.b","tool.missing"]`,
		"b":    `"tool_ids":["tool.c","tool.b"]`,
		"c":    fmt.Sprintf(`"tool_ids":["tool.a",%q],"memory_owner":%q`, toolID, owner),
		toolID: fields,
	}
	for _, agentID := range []string{"a", "b", "c"} {
		d["tool."+agentID] = `"kind":"agent","config":{"agent_id":"` + agentID + `"}`
	}
	return d
}

func describe(s *reach.Set) string {
	text := fmt.Sprint(s.SharedNamespaces())
	for _, m := range s.Memory {
		text += " " + string(m.Scope)
		if m.MixesUsers {
			text += " mixed"
		}
	}
	for _, a := range s.Agents {
		if !a.Defined {
			text += fmt.Sprint(" ", a.ID, a.Organizations)
		}
	}

	if s.UsesPrincipal {
		text += " principal"
	}
	if s.NeedsUser {
		text += " user"
	}
	return text
}

// emptyStore belongs to no cluster, and so has every feature.
type emptyStore struct{}

func (emptyStore) Get(string) ([]byte, error) { return nil, nil }

func (emptyStore) Scan(storage.Range, func(string, []byte) bool) error { return nil }

func TestOf(t *testing.T) {
	const named = `"kind":"search","config":{"namespace":"manual"}`

	for _, c := range []struct{ owner, toolID, fields, want string }{
		{"", "tool.kv.get", "", "[kv] memory:read"},
		{"tenant", "tool.kv.get", "", "[kv] memory:read mixed"},
		{"agent", "tool.kv.put", "", "[kv.agent.c] memory:write mixed"},
		{"partner", "tool.kv.put", "", "[] memory:write mixed"},
		{"user", "tool.kv.get", "", "[] memory:read user"},
		{"run", "tool.kv.get", "", "[] memory:read"},
		{"partner", "tool.x", `"kind":"search"`, "[] memory:read mixed"},
		{"user", "tool.x", named, "[manual] memory:read"},
		{"", "tool.x", named + `,"bind":{"who":"user_id"}`, "[] memory:read user"},
		{"user", "tool.x", `"kind":"http"`, "[]"},
		{"", "tool.x", `"kind":"http","send_caller":true`, "[] principal"},
		{"", "tool.x", `"kind":"http","bind":{"who":"principal_id"}`, "[] principal"},
		{"", "tool.x", `"kind":"agent","config":{"agent_id":"far","organization":"globex"}`, "[] far[globex]"},
	} {
		reached, err := reach.Of(emptyStore{}, cycle(c.owner, c.toolID, c.fields), "tnt_a", "a")
		if err != nil {
			t.Fatal(err)
		}

		if got := describe(reached); got != c.want {
			t.Errorf("%s {%s} with the owner %q: got %q, want %q", c.toolID, c.fields, c.owner, got, c.want)
		}
	}
}

// A tool that can't be read must not pass for one that reaches nothing.
func TestOf_damaged(t *testing.T) {
	_, err := reach.Of(nil, cycle("", "tool.x", "damaged"), "tnt_a", "a")
	if !errors.As(err, new(*json.SyntaxError)) {
		t.Errorf("got %v, want the syntax error", err)
	}
}
