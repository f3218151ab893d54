package agent_test

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/fault"
)

// gatedField is a definition that meets one condition of a gate in check.go.
type gatedField struct {
	resource, feature string
	version           int
	definition        string
}

func gatedFields() []gatedField {
	return []gatedField{
		{"agent", "WaitingRuns", 3, `{"run_defaults":{"max_wait_ms":1000}}`},
		{"agent", "WaitingRuns", 3, `{"tool_ids":["tool.ask"]}`},
		{"agent", "WaitingRuns", 3, `{"tool_ids":["tool.wait"]}`},
		{"agent", "WaitingRuns", 3, `{"memory_owner":"user"}`},
		{"agent", "RunRetention", 4, `{"run_retention_ms":86400000}`},
		{"agent", "A2A", 5, `{"a2a":"tenant"}`},
		{"agent", "PartnerMemory", 6, `{"memory_owner":"partner"}`},
		{"agent", "Subcontracting", 6, `{"run_defaults":{"max_hops":1}}`},
		{"agent", "RunLimits", 6, `{"run_defaults":{"max_tokens":100}}`},
		{"agent", "RunLimits", 6, `{"run_defaults":{"max_cost_usd":1}}`},
		{"agent", "Offers", 6, `{"input_schema":{"type":"object"}}`},
		{"agent", "Offers", 6, `{"only_tool":"tool.echo"}`},
		{"agent", "ModelParameters", 7, `{"temperature":0}`},
		{"agent", "ModelParameters", 7, `{"reasoning_effort":"low"}`},
		{"agent", "ModelParameters", 7, `{"timezone":"UTC"}`},
		{"agent", "ContextSummaries", 7, `{"summarize_context":true}`},
		{"agent", "RunDefinitions", 11, `{"pin_runs":true}`},
		{"tool", "WaitingRuns", 3, `{"approval":"always"}`},
		{"tool", "WaitingRuns", 3, `{"wait_ms":1000}`},
		{"tool", "WaitingRuns", 3, `{"kind":"agent"}`},
		{"tool", "SeparateApprover", 7, `{"approval":"always","separate_approver":true}`},
		{"tool", "SeparateApprover", 7, `{"kind":"mcp","config":{"tools":{"a":{"approval":"always","separate_approver":true}}}}`},
		{"tool", "AutoApprove", 19, `{"approval":"always","auto_approve":{"required":["a"]}}`},
		{"tool", "AutoApprove", 19, `{"kind":"mcp","config":{"tools":{"a":{"approval":"always","auto_approve":{"required":["a"]}}}}}`},
		{"tool", "ToolCallers", 12, `{"send_caller":true}`},
		{"tool", "ToolCallers", 12, `{"bind":{"user":"user_id"},"input_schema":{"properties":{"user":{"type":"string"}}}}`},
		{"tool", "ToolRetries", 18, `{"retry_for_ms":0}`},
		{"tool", "FirstOrigins", 15, `{"bind":{"user":"origin"},"input_schema":{"properties":{"user":{"type":"string"}}}}`},
		{"tool", "RESTTools", 18, `{"kind":"rest"}`},
		{"tool", "RESTOptions", 19, `{"kind":"rest","config":{"unchecked_body":true}}`},
		{"tool", "RESTOptions", 19, `{"kind":"rest","config":{"omit":["token"]}}`},
		{"tool", "RESTOptions", 19, `{"kind":"rest","config":{"response_headers":["Link"]}}`},
		{"tool", "RESTOptions", 19, `{"kind":"rest","config":{"operations":[{"arguments":{"a":{"deep":true}}}]}}`},
		{"tool", "FailedIsCrash", 20, `{"kind":"a2a","config":{"failed_is_crash":true}}`},
		{"tool", "BuyerResources", 21, `{"kind":"a2a","config":{"share_memory":true}}`},
		{"tool", "Transcripts", 21, `{"kind":"a2a","config":{"stateless":true}}`},
		{"tool", "Transcripts", 21, `{"kind":"a2a","config":{"repeat_message":true}}`},
		{"tool", "A2AOAuth", 20, `{"kind":"a2a","config":{"oauth":{"grant":"client_credentials"}}}`},
		{"tool", "SearchTools", 12, `{"kind":"search"}`},
	}
}

func (g gatedField) put(t *testing.T, c *agent.Catalog) (err error) {
	a, tool := agent.Agent{ID: "agt_1"}, agent.Tool{ID: "tool.one", Kind: "http"}
	if g.resource == "agent" {
		if err = json.Unmarshal([]byte(g.definition), &a); err == nil {
			_, _, _, err = c.PutAgent(t.Context(), by("tnt_a"), a)
		}
	} else if err = json.Unmarshal([]byte(g.definition), &tool); err == nil {
		_, _, _, err = c.PutTool(t.Context(), by("tnt_a"), tool)
	}
	return err
}

// A member of an earlier release would drop or ignore these fields, so they need their store version.
func TestGates(t *testing.T) {
	for _, g := range gatedFields() {
		t.Run(g.resource+"/"+g.feature, func(t *testing.T) {
			c, setVersion := versionedCatalog(t)
			setVersion(strconv.Itoa(g.version - 1))
			if err := g.put(t, c); !fault.Is(err, fault.UnsupportedCapability) {
				t.Errorf("%s at store version %d: got %v, want unsupported_capability", g.definition, g.version-1, err)
			}
			setVersion(strconv.Itoa(g.version))
			if err := g.put(t, c); err != nil {
				t.Errorf("%s at store version %d: got %v, want no error", g.definition, g.version, err)
			}
		})
	}
}

// A program could add its own kind "search" before the built-in one existed, so that one has no gate.
func TestGates_ownSearchKind(t *testing.T) {
	c, setVersion := versionedCatalog(t, agent.KindSearch)
	setVersion("1")
	if err := (gatedField{resource: "tool", definition: `{"kind":"search"}`}).put(t, c); err != nil {
		t.Errorf("got %v, want no error", err)
	}
}

// A program's own kind "rest" has no gate, and is a single tool.
func TestGates_ownRESTKind(t *testing.T) {
	c, setVersion := versionedCatalog(t, agent.KindREST)
	setVersion("1")
	stored, _, _, err := c.PutTool(t.Context(), by("tnt_a"), agent.Tool{ID: "tool.one", Kind: agent.KindREST})
	if err != nil || stored.IsServer() {
		t.Errorf("got %+v and %v, want a tool that is no server", stored, err)
	}
}

// A gate without a row in gatedFields could be deleted unnoticed.
func TestGates_allListed(t *testing.T) {
	source, err := os.ReadFile("check.go")
	if err != nil {
		t.Fatal(err)
	}
	agents, tools, _ := strings.Cut(string(source), ") checkTool(")
	for resource, code := range map[string]string{"agent": agents, "tool": tools} {
		gates := regexp.MustCompile(`, feature\.(\w+)`).FindAllStringSubmatch(code, -1)
		if len(gates) == 0 {
			t.Errorf("check.go: got no gates of %ss, want some", resource)
		}
		for _, gate := range gates {
			tests := func(g gatedField) bool { return g.resource == resource && g.feature == gate[1] }
			if !slices.ContainsFunc(gatedFields(), tests) {
				t.Errorf("gatedFields must have a row for the %s gate feature.%s", resource, gate[1])
			}
		}
	}
}
