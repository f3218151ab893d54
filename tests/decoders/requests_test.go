package decoders_test

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/trigger"
)

const (
	// requestSize is the length of the costly value in a request.
	requestSize = 60 << 10
	// usualPerByte allows for strictjson.MaxExpansion, and for the copies that a growing list leaves behind.
	usualPerByte = 128
)

// requestRows returns the decoders of requests.
func requestRows(t *testing.T) []row {
	n := startNode(t)
	n.mustAccept(t, "PUT /v1/agents/agt_x", `{"agent":{"name":"X","model_ref":"tier:fast","a2a":"tenant"}}`)
	return slices.Concat(formatRows(t, n), operationRows(t, n, ""), []row{{
		name:    "the event of a trigger",
		inputs:  fill(`{"a":HOLE}`, requestSize),
		decode:  func(_ *testing.T, data []byte) { _, _ = trigger.Parse(data) },
		perByte: usualPerByte,
	}, consoleRow(t, n)})
}

// A format is a route with requests that are valid if their hole has the given value.
type format struct {
	route, template, valid string
	// items are valid items, of which a long list is tried too.
	items []string
}

// perByte returns the format's bound, which is higher where a library takes part.
func (f format) perByte() int {
	switch {
	case f.route == "POST /mcp": // the SDK decodes the parameters into maps, several times
		return 350
	case strings.Contains(f.template, `put_schema":`) && f.route != messagesRoute: // the schema is compiled
		return 400
	case strings.Contains(f.template, "extra_content"): // policy scans each of its values
		return 250
	}
	return usualPerByte
}

const (
	chatRoute      = "POST /v1/chat/completions"
	messagesRoute  = "POST /v1/messages"
	responsesRoute = "POST /v1/responses"
	runRoute       = "POST /v1/agents/agt_x/runs"
	userMessage    = `{"role":"user","content":"a"}`
	textPart       = `{"type":"text","text":"a"}`
	runMessage     = `{"role":"user","content":[` + textPart + `]}`
	anySchema      = `{"type":"object","properties":{"a":{"enum":HOLE}}}`
	manyProperties = `{"type":"object","properties":HOLE}`
)

// formats returns the places in which a request's values go further than the first decoder.
func formats() []format {
	chat := func(fields string) string {
		return `{"model":"tier:fast","max_tokens":9,"messages":[` + userMessage + `],` + fields + `}`
	}
	message := func(m string) string { return `{"model":"tier:fast","max_tokens":9,"messages":[` + m + `]}` }
	rpc := func(method, params string) string {
		return `{"jsonrpc":"2.0","id":1,"method":"` + method + `","params":` + params + `}`
	}
	a2a := func(messageID, parts string) string {
		return rpc("message/send", `{"message":{"messageId":"`+messageID+`","role":"user","parts":`+parts+`}}`)
	}
	run := func(fields string) string { return `{"input":{"type":"text","text":"a"},` + fields + `}` }
	tool := func(fields string) string {
		return `{"tool":{"name":"X","description":"X","kind":"worker","config":{"queue":"q"},` + fields + `}}`
	}
	const call = `{"id":"c","function":{"name":"f"}}`
	const result = `{"role":"tool","tool_call_id":"c","content":"a"}`
	calls := message(userMessage + `,{"role":"assistant","tool_calls":HOLE},` + result)

	return []format{
		{chatRoute, `{"model":"tier:fast","messages":HOLE}`, "[" + userMessage + "]", []string{userMessage, `{"role":"assistant"}`}},
		{chatRoute, message(`{"role":"user","content":HOLE}`), `"a"`, []string{textPart}},
		{chatRoute, calls, "[" + call + "]", []string{call}},
		{chatRoute, message(`{"role":"assistant","content":"a","extra_content":HOLE},` + userMessage), `{}`, nil},
		{chatRoute, chat(`"tools":HOLE`), `[]`, nil},
		{chatRoute, chat(`"tools":[{"type":"function","function":{"name":"f","parameters":` + anySchema + `}}]`), `[1]`, nil},
		{chatRoute, chat(`"stop":HOLE`), `["x"]`, nil},
		{chatRoute, chat(`"metadata":HOLE`), `{}`, nil},
		{chatRoute, chat(`"reasoning":HOLE`), `{}`, nil},
		{"POST /v1/embeddings", `{"model":"builtin/hash-embed-1","input":HOLE}`, `["a"]`, nil},
		{"POST /v1/embeddings", `{"model":"builtin/hash-embed-1","input":["a",HOLE]}`, `"a"`, nil},
		{messagesRoute, `{"model":"tier:fast","max_tokens":9,"messages":HOLE}`, "[" + userMessage + "]", []string{userMessage}},
		{messagesRoute, message(`{"role":"user","content":HOLE}`), `"a"`, []string{textPart}},
		{messagesRoute, chat(`"system":HOLE`), `"a"`, []string{textPart}},
		{messagesRoute, chat(`"tools":[{"name":"f","input_schema":` + anySchema + `}]`), `[1]`, nil},
		{responsesRoute, `{"model":"tier:fast","input":HOLE}`, `"a"`, []string{userMessage, `{"type":"reasoning"}`}},
		{responsesRoute, `{"model":"tier:fast","input":[{"role":"user","content":HOLE}]}`, `"a"`, []string{textPart}},
		{responsesRoute, `{"model":"tier:fast","input":[{"type":"reasoning","summary":HOLE},` + userMessage + `]}`, `[]`, nil},
		{responsesRoute, `{"model":"tier:fast","input":"a","tools":HOLE}`, `[]`, []string{`{"type":"web_search"}`}},
		{responsesRoute, `{"model":"tier:fast","input":"a","metadata":HOLE}`, `{}`, nil},
		{"POST /mcp", rpc("ping", `{"_meta":{"a":HOLE}}`), `0`, nil},
		{"POST /mcp", rpc("initialize", `{"protocolVersion":"2025-06-18","clientInfo":{"name":"x","version":"1","icons":HOLE}}`), `[]`, nil},
		{"POST /mcp", rpc("tools/call", `{"name":"agt_x","arguments":{"text":HOLE}}`), `"a"`, nil},
		{"POST /mcp", rpc("tools/call", `{"name":"agt_x","arguments":{"text":"a"},"_meta":{"agentos/files":HOLE}}`), `[]`, nil},
		{"POST /a2a/agt_x", a2a("m1", `HOLE`), `[{"text":"a"}]`, []string{`{"text":"a"}`}},
		{"POST /a2a/agt_x", a2a("m2", `[{"data":HOLE}]`), `{}`, nil},
		{runRoute, run(`"context":{"metadata":{"a":HOLE}}`), `0`, nil},
		{runRoute, `{"input":{"type":"messages","messages":HOLE}}`, "[" + runMessage + "]", []string{runMessage}},
		{runRoute, run(`"run_options":{"dry_run":true},"output_schema":` + anySchema), `[1]`, nil},
		{"PUT /v1/agents/agt_y", `{"agent":{"name":"Y","model_ref":"tier:fast","output_schema":` + manyProperties + `}}`, `{}`, nil},
		{"PUT /v1/tools/tool.x", tool(`"input_schema":` + manyProperties), `{}`, nil},
		{"PUT /v1/tools/tool.x", tool(`"input_schema":` + anySchema), `[1]`, nil},
		{"PUT /v1/memory/x/x", `{"value":HOLE}`, `0`, nil},
	}
}

// formatRows returns a row for each format. The node handles these requests to their end.
func formatRows(t *testing.T, n *testNode) (rows []row) {
	for _, f := range formats() {
		n.mustAccept(t, f.route, strings.Replace(f.template, hole, f.valid, 1))
		rows = append(rows, row{
			name:    f.route + " " + f.template,
			inputs:  fill(f.template, requestSize, f.items...),
			perByte: f.perByte(),
			decode: func(t *testing.T, data []byte) {
				status, response := n.send(t, f.route, "application/json", data)
				if status == http.StatusTooManyRequests || status >= 500 {
					t.Errorf("got %d %.200s, want the request served or refused as invalid", status, response)
				}
			},
		})
	}
	return rows
}

var formToken = regexp.MustCompile(`name="token" value="([^"]+)"`)

// consoleRow returns the row of a console form that has a definition in JSON.
func consoleRow(t *testing.T, n *testNode) row {
	const formType = "application/x-www-form-urlencoded"
	_, page := n.send(t, "POST /console/sign-in", formType, []byte(url.Values{"key": {n.key()}}.Encode()))
	token := formToken.FindStringSubmatch(page)
	if token == nil {
		t.Fatalf("the page after signing in has no form: %s", page)
	}

	return row{
		name:    "a definition in the console",
		inputs:  fillAll([]string{`{"name":"X","tool_ids":HOLE}`, `{"name":"X","output_schema":` + anySchema + `}`}, requestSize),
		perByte: 1300, // the page has an input for each item, and reserves memory accordingly
		decode: func(t *testing.T, data []byte) {
			form := "token=" + url.QueryEscape(token[1]) + "&id=agt_z&do=form&editor=json&text=" + string(data)
			status, _ := n.send(t, "POST /console/agents/new", formType, []byte(form))
			if status != http.StatusOK && status != http.StatusBadRequest {
				t.Errorf("got %d, want the form shown again", status)
			}
		},
	}
}
