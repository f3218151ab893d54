package federation_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/mcpserver"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// TestExact sends generated JSON with long integers, long decimals and several scripts along every path.
// Each value must arrive as it was written.
func TestExact(t *testing.T) {
	t.Parallel()
	w := newExactWorld(t)

	random := seed.Rand(t)
	var samples []exactSample
	for i := range form.Pick(2, 30) {
		samples = append(samples, newExactSample(random, fmt.Sprint("s", i)))
	}

	t.Run("client APIs", func(t *testing.T) { w.checkClientAPIs(t, samples) })
	t.Run("model APIs", func(t *testing.T) { w.checkModelAPIs(t, samples) })
	t.Run("backends", func(t *testing.T) { w.checkBackends(t, samples) })
	t.Run("tools", func(t *testing.T) { w.checkTools(t, samples) })
	t.Run("memory", func(t *testing.T) { w.checkMemory(t, samples) })
	t.Run("forwarding", func(t *testing.T) { w.checkForwarding(t, samples) })
	t.Run("triggers and webhooks", func(t *testing.T) { w.checkHooks(t, samples) })
	t.Run("exports", func(t *testing.T) { w.checkExports(t, samples) })
}

// exactCall is a request. DATA in its body stands for a sample, TEXT for the sample as a string, and NAME for its name.
type exactCall struct{ name, path, body, result, a2aVersion string }

func (w *exactWorld) checkCalls(t *testing.T, samples []exactSample, calls []exactCall) {
	for _, c := range calls {
		t.Run(c.name, func(t *testing.T) {
			for _, s := range samples {
				body := strings.NewReplacer("DATA", s.text, "TEXT", jsonText(s.text), "NAME", s.name).Replace(c.body)
				answer := w.seller.Want(t, 200, "POST", c.path, body, "A2A-Version", c.a2aVersion, "Accept", "application/json, text/event-stream")
				if answer.At(c.result) == nil {
					t.Fatalf("got %s, want %s", answer.Body, c.result)
				}
				s.wantIn(t, answer.At(c.result))
			}
		})
	}
}

func (w *exactWorld) checkClientAPIs(t *testing.T, samples []exactSample) {
	const relay, messages = `{"model":"agent/agt_relay",`, `"messages":[{"role":"user","content":TEXT}]`
	const rpc = `{"jsonrpc":"2.0","id":1,`
	w.checkCalls(t, samples, []exactCall{
		{"chat", "/v1/chat/completions", relay + messages + "}", "choices", ""},
		{"responses", "/v1/responses", relay + `"input":TEXT}`, "output", ""},
		{"messages", "/v1/messages", relay + messages + `,"max_tokens":1000}`, "content", ""},
		{"MCP", "/mcp", rpc + `"method":"tools/call","params":{"name":"agt_data","arguments":DATA}}`, "result", ""},
		{
			"A2A 1.0", "/a2a/agt_data",
			rpc + `"method":"SendMessage","params":{"message":{"messageId":"new-NAME","role":"ROLE_USER","parts":[{"data":DATA}]}}}`,
			"result.task.artifacts", "1.0",
		},
		{
			"A2A 0.3", "/a2a/agt_data",
			rpc + `"method":"message/send","params":{"configuration":{"blocking":true},` +
				`"message":{"messageId":"old-NAME","role":"user","parts":[{"kind":"data","data":DATA}]}}}`,
			"result.artifacts", "0.3",
		},
	})

	for _, s := range samples {
		runID := w.seller.Ask(t, "agt_relay", s.text, `"context":{"metadata":`+s.text+"}")
		run := await(t, w.seller.Client, runID, status("completed"))
		s.wantIn(t, run.At("run.output"))
		s.wantIn(t, run.At("run.context"))
		s.wantIn(t, harness.Decode([]byte(commandAs(t, w.acme, w.seller.Key, true, "runs", "get", runID, "--output", "json"))))

		for _, api := range harness.AnswerAPIs() {
			stream, err := w.seller.AskStreaming(api, "agt_relay", s.text)
			if err != nil {
				t.Fatal(err)
			}
			shown, err := stream.ReadAnswer(bound, func(harness.Shown) {})
			stream.Close()
			if err != nil {
				t.Fatal(err)
			}
			s.wantIn(t, shown.Text)
		}
	}
}

// checkModelAPIs checks the calls of a client's own tools.
func (w *exactWorld) checkModelAPIs(t *testing.T, samples []exactSample) {
	const model, messages = `{"model":"vllm/relay",`, `"messages":[{"role":"user","content":TEXT}],`
	const function = `"name":"f","parameters":{"type":"object"}`
	w.checkCalls(t, samples, []exactCall{
		{"chat", "/v1/chat/completions", model + messages + `"tools":[{"type":"function","function":{` + function + `}}]}`, "choices.0.message.tool_calls", ""},
		{"responses", "/v1/responses", model + `"input":TEXT,"tools":[{"type":"function",` + function + `}]}`, "output.0.arguments", ""},
		{"messages", "/v1/messages", model + messages + `"max_tokens":1000,"tools":[{"name":"f","input_schema":{"type":"object"}}]}`, "content.0.input", ""},
	})
}

// checkBackends checks each wire format of models, with arguments from the model and a result to the model.
func (w *exactWorld) checkBackends(t *testing.T, samples []exactSample) {
	for _, kind := range []string{"openai", "anthropic", "gemini", "bedrock"} { // Ollama itself rounds arguments
		t.Run(kind, func(t *testing.T) {
			w.connect(t, kind)
			w.seller.Want(t, 201, "PUT", "/v1/agents/agt_"+kind, harness.JSON(`{"agent":{"model_ref":"%s/relay","tool_ids":["tool.echo"]}}`, kind))
			for _, s := range samples {
				s.wantIn(t, outputOf(t, w.seller.Client, "agt_"+kind, s.text))
			}
		})
	}
}

// putRelay defines a tool, and an agent whose model relays to it.
func (w *exactWorld) putRelay(t *testing.T, name, kind, fields string) (agentID string) {
	t.Helper()
	w.seller.Want(t, 201, "PUT", "/v1/tools/tool."+name, harness.JSON(`{"tool":{"kind":%q,%s}}`, kind, fields))
	w.seller.Want(t, 201, "PUT", "/v1/agents/agt_"+name, harness.JSON(`{"agent":{"model_ref":"vllm/relay","tool_ids":["tool.%s"]}}`, name))
	return "agt_" + name
}

func (w *exactWorld) checkTools(t *testing.T, samples []exactSample) {
	const anyObject, anyClass = `"input_schema":{"type":"object"}`, `,"max_data_classification":"restricted"`
	at := func(url, more string) string { return fmt.Sprintf(`"config":{"url":%q%s}`, url, more) }
	operation := `,"operations":[{"name":"call","description":"Calls.","method":"POST","path":"/body",` +
		`"input_schema":{"type":"object","properties":{"body":{"type":"object"}}}}]`

	// input and serve may be nil.
	type exactTool struct {
		kind, fields string
		input        func(exactSample) string
		serve        func()
	}
	tools := map[string]exactTool{
		"http":    {kind: "http", fields: at(w.echo.URL+"/body", "")},
		"rest":    {kind: "rest", fields: at(w.echo.URL, operation), input: func(s exactSample) string { return `{"body":` + s.text + "}" }},
		"mcp_new": {kind: "mcp", fields: at(startEchoMCP(t, mcpserver.Latest), "")},
		"mcp_old": {kind: "mcp", fields: at(startEchoMCP(t, mcpserver.Sessions), "")},
		"a2a_new": {kind: "a2a", fields: at(w.echo.URL+"/a2a/1.0", anyClass) + "," + anyObject},
		"a2a_old": {kind: "a2a", fields: at(w.echo.URL+"/a2a/0.3", anyClass) + "," + anyObject},
		"child":   {kind: "agent", fields: `"config":{"agent_id":"agt_data"},` + anyObject},
		"worker":  {kind: "worker", fields: `"config":{"queue":"echo"}`, serve: func() { w.serveEcho(t) }},
	}

	tested := map[string]bool{"builtin": true, "search": true} // by agt_relay, and with memory
	for name, tool := range tools {
		tested[tool.kind] = true
		t.Run(name, func(t *testing.T) {
			agentID := w.putRelay(t, name, tool.kind, tool.fields)
			for _, s := range samples {
				input := s.text
				if tool.input != nil {
					input = tool.input(s)
				}

				runID := w.seller.Ask(t, agentID, input)
				if tool.serve != nil {
					tool.serve()
				}
				s.wantIn(t, await(t, w.seller.Client, runID, final).At("run.output"))
			}
		})
	}
	if got, want := slices.Sorted(maps.Keys(tested)), slices.Sorted(maps.Keys(quotedKinds)); !slices.Equal(got, want) {
		t.Errorf("got the kinds %v, want %v", got, want)
	}

	// Agents that use protobuf send 42.0 for 42.
	w.seller.Want(t, 201, "PUT", "/v1/agents/agt_count", `{"agent":{"only_tool":"tool.a2a_new","input_schema":{"type":"object"},`+
		`"output_schema":{"type":"object","required":["count"],"properties":{"count":{"type":"integer"}}}}}`)
	mentions(t, jsonText(outputOf(t, w.seller.Client, "agt_count", `{"count":42.0}`)), "42.0")
	fraction := await(t, w.seller.Client, w.seller.Ask(t, "agt_count", `{"count":42.5}`), final)
	mentions(t, jsonText(fraction.At("run.error")), "output_schema")

	agentID := w.putRelay(t, "orders", "rest", at(w.echo.URL, `,"operations":[{"name":"get","description":"Gets.","method":"GET",`+
		`"path":"/orders/{id}{?share}","input_schema":{"type":"object","properties":{"id":{"type":"integer"},"share":{"type":"number"}}}}]`))
	output := outputOf(t, w.seller.Client, agentID, `{"id":18446744073709551615,"share":0.10000000000000000001}`)
	mentions(t, jsonText(output), "/orders/18446744073709551615 0.10000000000000000001")
}

// serveEcho is a worker that returns the input of one call.
func (w *exactWorld) serveEcho(t *testing.T) {
	fetched := w.seller.Want(t, 200, "POST", "/v1/tools:fetch", `{"fetch":{"worker_id":"wrk_a","queue":"echo","wait_ms":20000}}`)
	path := "/v1/runs/" + fetched.Str("calls.0.run_id") + "/calls/" + fetched.Str("calls.0.tool_call_id") + ":resolve"
	w.seller.Want(t, 200, "POST", path, `{"resolve":{"output":`+jsonText(fetched.At("calls.0.input"))+"}}")
}

func (w *exactWorld) checkMemory(t *testing.T, samples []exactSample) {
	search := w.putRelay(t, "find", "search", `"config":{"namespace":"kb","mode":"keyword"},`+
		`"input_schema":{"type":"object","properties":{"query":{"type":"string"},"id":{"type":"integer"}}}`)
	w.seller.Want(t, 201, "PUT", "/v1/agents/agt_notes", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.kv.put","tool.kv.get"]}}`)

	for _, s := range samples {
		commandAs(t, w.acme, w.seller.Key, true, "memory", "put", "kb", s.name, "--value", `"lamp"`, "--metadata", s.text)
		commandAs(t, w.acme, w.seller.Key, true, "memory", "put", "kb", s.name, "--value", `["lamp",`+s.text+"]") // keeps the metadata
		stored := w.seller.Want(t, 200, "GET", "/v1/memory/kb/"+s.name, nil)
		s.wantIn(t, stored.At("memory.value"))
		s.wantIn(t, stored.At("memory.metadata"))

		// The neighbour's id is the same float64.
		id := fmt.Sprint(stored.At("memory.metadata.id"))
		neighbour := id[:len(id)-1] + "0"
		w.seller.Want(t, 201, "PUT", "/v1/memory/kb/beside_"+s.name, `{"value":"lamp","metadata":{"id":`+neighbour+"}}")
		for _, filter := range []string{id, jsonText(id)} {
			found := w.seller.Want(t, 200, "POST", "/v1/memory/kb:search", `{"query":"lamp","filters":{"id":`+filter+"}}")
			s.wantIn(t, found.At("results.0"))
			if found.At("results.1") != nil {
				t.Errorf("got %s, want only the id %s", found.Body, id)
			}
		}

		output := outputOf(t, w.seller.Client, search, `{"query":"lamp","id":`+id+"}")
		s.wantIn(t, output)
		if strings.Contains(jsonText(output), "beside_") {
			t.Errorf("got %s, want only the id %s", jsonText(output), id)
		}

		outputOf(t, w.seller.Client, "agt_notes", `/call tool.kv.put {"key":"a","value":`+s.text+"}")
		s.wantIn(t, outputOf(t, w.seller.Client, "agt_notes", `/call tool.kv.get {"key":"a"}`))
	}
}

// checkForwarding buys agents with the default redaction, which has an address to replace and to restore.
func (w *exactWorld) checkForwarding(t *testing.T, samples []exactSample) {
	for _, agentID := range []string{"agt_relay", "agt_data"} {
		offerAt(t, w.acme, w.seller, agentID, "--to", "globex/"+w.buyer.ID)
		commandAs(t, w.globex, w.buyer.Key, true, "offers", "use", "acme/"+agentID)

		for _, s := range samples {
			sent := `{"mail":"ann@example.com","order":` + s.text + "}"
			s.wantIn(t, outputOf(t, w.buyer.Client, agentID, sent, `"context":{"metadata":`+sent+"}"))

			runID := w.seller.Want(t, 200, "GET", "/v1/runs?limit=1", nil).Str("runs.0.run_id")
			atSeller := w.seller.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
			s.wantIn(t, atSeller.At("run.context"))
			s.wantIn(t, atSeller.At("run.output"))
			if strings.Contains(string(atSeller.Body), "ann@") {
				t.Errorf("got %s, want a redacted run", atSeller.Body)
			}
		}
	}
}

func (w *exactWorld) checkHooks(t *testing.T, samples []exactSample) {
	const secret = "the-secret-of-the-trigger"
	w.seller.Want(t, 201, "PUT", "/v1/schedules/sch_event", harness.JSON(`{"schedule":{"event":{"verify":"bearer","secret":%q},`+
		`"run_request":{"agent_id":"agt_data","input":{"type":"text","text":""}}}}`, secret))

	for _, s := range samples {
		accepted := w.seller.As(secret).Want(t, 202, "POST", "/hooks/"+w.seller.ID+"/sch_event", s.text)
		s.wantIn(t, await(t, w.seller.Client, accepted.Str("run_id"), final).At("run.output"))

		// Of what a user writes, a webhook carries only the labels.
		sample := harness.Decode([]byte(s.text))
		labels := jsonText(map[string]string{"id": fmt.Sprint(harness.At(sample, "id")), "words": fmt.Sprint(harness.At(sample, "words"))})
		w.seller.Ask(t, "agt_data", s.text, `"context":{"labels":`+labels+"}")
		if !harness.Poll(bound, 20*time.Millisecond, func() bool { return strings.Contains(jsonText(w.echo.received()), labels) }) {
			t.Fatalf("got %s, want the labels %s", jsonText(w.echo.received()), labels)
		}
	}
}

// checkExports checks the runs and the memory that the other checks have left.
func (w *exactWorld) checkExports(t *testing.T, samples []exactSample) {
	dir := filepath.Join(t.TempDir(), "export")
	commandAs(t, w.acme, w.acme.AdminKey(t), true, "tenants", "export", w.seller.ID, "--out", dir)

	var records []any
	files, _ := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			records = append(records, harness.Decode([]byte(line)))
		}
	}

	importer := harness.NewTenant(t, w.globex.Admin(t, 0), nil)
	commandAs(t, w.globex, importer.Key, true, "tenants", "import", importer.ID, "--from", dir, "--only", "memory")
	for _, s := range samples {
		s.wantIn(t, records)
		s.wantIn(t, importer.Want(t, 200, "GET", "/v1/memory/kb/"+s.name, nil).At("memory"))
	}
}
