package desk_test

import (
	"fmt"
	"strings"
)

func (g gate) waitingCalls() {
	const pinned = "agent: {agent_id: agt_pinned, pin_runs: true, tool_ids: [%s]}"
	tool := findTool("approval: always")
	g.apply(fmt.Sprintf(pinned, "tool.find"), agentWithFind, tool)
	callID := g.ask("agt_pinned", callFind).Str("run.waiting.calls.0.tool_call_id")
	g.files(fmt.Sprintf(pinned, "tool.look"), "tool: {tool_id: tool.look, kind: search}")
	g.run(0, "diff -f all --set all --prune", "The call "+callID)
	g.run(2, applyAll+" --strict", callID)
	g.Want(g.t, 404, "GET", "/v1/tools/tool.look", nil)
	g.files(fmt.Sprintf(pinned, ""), agentWithFind, tool)
	g.run(0, applyAll+" --strict")

	callID = g.ask("agt_a", callFind).Str("run.waiting.calls.0.tool_call_id")
	for _, agent := range []string{"agent: {agent_id: agt_a}", ""} {
		g.files(fmt.Sprintf(pinned, ""), agent, tool)
		g.run(2, applyAll+" --strict", "agent agt_a: The call "+callID)
	}
}

func (g gate) sources() {
	const schema = `{"title":"T","properties":{"from_file":{"type":"string"}},"examples":[{"from_file":"x"}]}`
	for _, file := range []string{"s.schema", "s.json"} {
		g.write("all/"+file, schema)
		g.apply("agent: {agent_id: agt_a, output_schema: {from_file: " + file + "}}")
		g.wantStored("/v1/agents/agt_a", "agent.output_schema.title", "T")
		g.run(0, "diff -f all --strict --exit-code")
	}
	g.run(0, "agents put agt_a --file all/all.yaml", "supported only by apply")
	g.remove("all/s.json")
	for field, want := range map[string]string{
		"input_schema: {from_env: SHOP_SECRET}":                        "input_schema must be a schema",
		"input_schema: {from_file: s.schema, type: object}":            "input_schema must be a schema",
		"input_schema: {properties: {from_file: s.schema}}":            "input_schema.properties must not",
		"input_schema: {properties: {default: {from_file: s.schema}}}": "properties.default must not",
		"input_schema: {anyOf: [{from_file: s.schema}]}":               "anyOf[0] must not",
		"config: {headers: {from_env: SHOP_SECRET}}":                   "config.headers must not",
		"config: {from_file: s.schema}":                                "config must not",
	} {
		g.files(findTool(field))
		g.run(2, applyAll, want)
	}
	g.files("route: {route_id: r, match: {labels: {from_env: X}}, targets: [{local: true}]}",
		"webhook: {webhook_id: w, url: '"+g.serverURL+"', secret: {from_env: SHOP_SECRET}}")
	g.run(0, "diff -f all", "match.labels is stored as written", "secret is ignored")
}

func (g gate) urls() {
	const tool = "tool: {tool_id: tool.a, kind: %s, config: {url: %s}}"
	g.apply(fmt.Sprintf(tool, "http", "'"+g.refusedURL+"/secret-of-the-past'"))
	g.env = append(g.env, "URL="+g.refusedURL+"/secret-of-the-day")
	address := strings.TrimPrefix(g.refusedURL, "http://")
	for kind, code := range map[string]int{"http": 0, "mcp": 4} { // the node refuses the address
		g.files(fmt.Sprintf(tool, kind, "{from_env: URL}"))
		g.run(0, "diff -f all")
		if out := g.run(code, applyAll+" --output json"); strings.Contains(out.Stdout+out.Stderr, address) {
			g.t.Errorf("got %s%s, want no part of the URL", out.Stdout, out.Stderr)
		}
	}
	g.env = append(g.env, "ISSUER=https://"+address+"/secret-of-the-issuer")
	g.files(fmt.Sprintf(tool, "mcp", "{from_env: URL}, oauth: {issuer: {from_env: ISSUER}}"))
	g.run(0, "diff -f all", "config.oauth.issuer: (secret)")
}

func (g gate) config() {
	for toolID, tool := range map[string]string{
		"tool.a":      "tool.a, kind: http, config: {url: '" + g.serverURL + "'",
		"tool.b.find": "tool.b, kind: mcp, config: {url: '" + g.serverURL + "'",
	} {
		g.apply("agent: {agent_id: agt_a, tool_ids: ["+toolID+"]}", "tool: {tool_id: "+tool+", timeout_ms: 25000.0}}")
		g.run(0, "runs watch --output json "+g.ask("agt_a", "/call "+toolID+" {}").Str("run.run_id"), `"timeout_ms":25000`)
	}
	g.files(findTool("config: {limt: 3}"))
	g.run(2, "diff -f all", `did you mean "tool.config.limit"?`)
}

func (g gate) status() {
	const path = "/v1/schedules/sch_a"
	schedule := func(text, more string) {
		g.files("agent: {agent_id: agt_a}",
			"schedule: {schedule_id: sch_a, cron: '0 8 29 2 *', run_request: {agent_id: agt_a, input: {text: "+text+"}}"+more+"}")
	}
	schedule("one", "")
	g.run(0, applyAll)
	schedule("one", ", status: paused")
	g.run(0, applyAll, "status paused is ignored")
	g.Want(g.t, 200, "POST", path+":pause", nil)
	schedule("two", ", status: paused")
	g.run(0, applyAll+" --strict", "updated schedule", "stays paused")
	g.wantStored(path, "schedule.status", "paused")
	g.wantStored(path, "schedule.run_request.input.text", "two")
	schedule("two", ", status: active")
	g.run(2, applyAll+" --strict", "status active is ignored")
}

func (g gate) cutText() {
	const agent = "agent:\n  agent_id: agt_a\n  "
	for field, code := range map[string]int{
		"instructions: Post outages in #ops and never promise a refund.": 2,
		"instructions: #ops gets outages.":                               2,
		"output_schema: {description: A name, or nothing}":               2,
		"instructions: Press the # key.":                                 0,
		"name: Desk #2":                                                  0,
	} {
		g.files(agent + field)
		g.run(code, "diff -f all", "line 3 is cut off")
		g.run(code, "agents put agt_a --file all/all.yaml", "line 3 is cut off")
	}
	g.files(agent + "instructions: Be brief. # why\n  name: The desk # why\n  description: 'In #ops' #why\n  model_ref: tier:fast #cheap")
	g.run(0, "diff -f all --strict")
}

func (g gate) freedNames() {
	const agent = "agent: {agent_id: agt_a, tool_ids: [tool.erp.find]}"
	tool := func(id, kind string) string {
		return fmt.Sprintf("tool: {tool_id: %s, kind: %s, config: {url: %q}}", id, kind, g.serverURL)
	}
	single, server := tool("tool.erp.find", "http"), tool("tool.erp", "mcp")
	g.apply(agent, single)
	g.files(agent, strings.Replace(server, g.serverURL, g.refusedURL, 1)) // the node refuses the address
	g.run(4, applyAll)
	g.wantStored("/v1/tools/tool.erp.find", "tool.kind", "http")
	g.apply(agent, server)
	g.wantStored("/v1/tools/tool.erp.find", "tool.kind", "mcp")
	g.apply(agent, single)
	g.apply(agent, server)
	g.apply(agent, single, tool("tool.erp", "http"))
	g.files(tool("tool.erp_find", "http"))
	g.run(5, "diff -f all", "already used")
	g.run(0, applyAll, "1 created, 0 updated, 3 deleted")
}

func (g gate) bindRef() {
	for property, code := range map[string]int{
		"{$ref: '#/$defs/a~1b'}": 0, "{allOf: [{$ref: '#/$defs/alias'}]}": 0, "{$ref: '#/$defs/count'}": 2,
		"{anyOf: [{$ref: '#/properties/user'}, {$ref: '#/properties/user'}]}": 2,
	} {
		g.files(findTool("bind: {user: user_id}, input_schema: {properties: {query: {}, user: " + property +
			"}, $defs: {a/b: {type: string}, alias: {$ref: '#/$defs/a~1b'}, count: {type: integer}}}"))
		g.run(code, applyAll)
	}
}

func (g gate) references() {
	g.files("agent: {agent_id: agt_a, policy_id: pol_dsk}")
	g.run(0, applyAll, "pol_dsk", "--strict")
	before := g.state()
	g.files("ruleset: {policy_id: pol_desk}", "agent: {agent_id: agt_a, policy_id: pol_dsk, tool_ids: [tool.no1], model_ref: no2}",
		"tool: {tool_id: tool.a, kind: agent, config: {agent_id: agt_no3}}", "agent: {agent_id: agt_b, only_tool: tool.no4}",
		"route: {route_id: r, match: {agent_id: agt_no5}, targets: [{local: true}]}",
		"webhook: {webhook_id: w, url: '"+g.serverURL+"', agent_ids: [agt_no6]}")
	g.run(2, applyAll+" --strict --secrets-out secrets", "pol_dsk", "no1", "no2", "no3", "no4", "no5", "no6")
	if after := g.state(); after != before {
		g.t.Errorf("got\n%s\nwant\n%s", after, before)
	}
	g.files("agent: {agent_id: agt_b, tool_ids: [tool.erp.fnd]}", "tool: {tool_id: tool.erp, kind: mcp, config: {url: '"+g.serverURL+"'}}")
	g.run(2, applyAll+" --strict", "tool.erp.fnd not found")
	g.Want(g.t, 404, "GET", "/v1/agents/agt_b", nil)
}
