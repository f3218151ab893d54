package rule_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/internal/fault"
)

// about returns a rule in which the property a has the given keywords.
func about(keywords string) string { return `{"required":["a"],"properties":{"a":{` + keywords + `}}}` }

const upTo50 = `"type":"number","minimum":0,"maximum":50`

func ruled(schema string) *agent.Tool {
	return &agent.Tool{ID: "tool.pay", Approval: agent.Always, AutoApprove: json.RawMessage(schema)}
}

// Each of these rules would approve more than it seems to.
func TestCompile_refuses(t *testing.T) {
	for want, rules := range map[string][]string{
		"must be a JSON object": {`true`, `[]`, `"always"`, `{"anyOf":[true]}`, `{"required":["a"],"properties":{"a":true}}`},
		"must have a condition": {
			`{}`, `{"type":"object"}`, `{"required":[ ],"properties":{ }}`, `{"title":"x"}`, `{"additionalProperties":true}`,
			`{"anyOf":[{"required":["a"]},{}]}`, about(`"type":"number","anyOf":[{"maximum":5},{"type":"number"}]`),
		},
		"must not have the keyword": {
			about(`"type":"number","max":5`), about(`"type":"number","Maximum":5`), about(`"type":"string","format":"email"`),
			about(`"type":"number","nullable":true`), about(`"$ref":"#"`), `{"if":{"required":["a"]},"then":false}`,
		},
		"must be listed in required": {
			`{"properties":{"a":{"const":1}}}`, about(`"type":"object","properties":{"a":{"const":1}}`),
			`{"anyOf":[{"required":["a"]},{"properties":{"a":{"const":1}}}]}`,
		},
		"must have type, const or enum": {about(``), about(`"type":"array","minItems":1,"items":{}`)},
		"must have the single type": {
			about(`"maximum":5`), about(`"type":"string","maximum":5`), about(`"type":["number","string"],"maximum":5`),
			about(`"required":["b"]`), `{"maximum":50}`,
		},
		"must begin with ^": {
			about(`"type":"string","pattern":"a"`), about(`"type":"string","pattern":"^a"`), about(`"type":"string","pattern":"^a|b$"`),
			about(`"type":"string","pattern":"^a\\$"`), about(`"type":"string","pattern":"(?m)^a$"`),
			about(`"type":"string","pattern":"^a$|"`), about(`"type":"string","pattern":"(^a)?b$"`),
		},
		"must have only required": {
			`{"not":` + about(`"type":"number","minimum":50`) + `}`, `{"not":{"required":["a","b"]}}`, about(`"not":{"const":1}`),
		},
		"must be a valid JSON Schema": {`{"required":"a"}`, `{"required":null}`, `{"allOf":[]}`, about(`"type":"number","maximum":"5"`)},
		"RE2":                         {about(`"type":"string","pattern":"^(?!a).*$"`)},
		"must be checked":             {about(`"type":"string","pattern":"^` + strings.Repeat("[ab]{999}c", 100) + `$"`)},
		"must have minItems":          {about(`"type":"array","items":{"const":1}`)},
		"must be a number":            {about(`"type":"number","exclusiveMaximum":true`)},
		"at least one value":          {about(`"enum":[]`)},
		"without duplicate names":     {about(upTo50 + `,"maximum":5000`)},
		"at most 16384 bytes":         {about(`"const":"` + strings.Repeat("x", 16<<10) + `"`)},
	} {
		for _, schema := range rules {
			_, err := rule.Compile("when", json.RawMessage(schema))
			if !fault.Is(err, fault.InvalidRequest) || !strings.Contains(err.Error(), want) || fault.Of(err).Details["field"] != "when" {
				t.Errorf("%.100s: got %v, want %q for the field when", schema, err, want)
			}
		}
	}
}

// Requirements: A8.
func TestCache_Permits(t *testing.T) {
	var rules rule.Cache
	for _, c := range []struct{ rule, pass, wait string }{ // the arguments are separated by spaces
		{
			about(upTo50), `{"a":50} {"a":0} {"a":5e1} {"a":49.990} {"a":1,"b":[{"a":1},{"A":2}]} {"a":1,"id":9007199254740993}`,
			`{"a":50.01} {"a":"50"} {"a":-1} {} {"a":null} {"a":[1]} {"A":1} {"a":50.0000000000000001} {"a":1e400} {"a":-1e-400}
			{"a":1e999999999} null [] 7 "x" {"a":1 {"a":1}{"a":99} {"a":99,"a":1} {"a":1,"A":99} {"\u0061":99,"a":1}
			{"a":1,"a\u0000":99} {"a":1,"a\ud800":99} {"a":1,"b":[{"k":1,"\u212a":2}]} {"a":1,"b":{"c":1},"B":2}`,
		},
		{about(`"type":"number","exclusiveMaximum":50`), `{"a":49.99}`, `{"a":49.99999999999999999999} {"a":-1e400}`},
		{about(`"type":"number","multipleOf":0.01`), `{"a":19.99}`, `{"a":19.991}`},
		{about(`"const":9007199254740993`), `{"a":9007199254740993}`, `{"a":9007199254740992} {"a":"9007199254740993"}`},
		{about(`"type":"string","pattern":"^(x|y)$|^z$"`), `{"a":"x"} {"a":"z"}`, `{"a":"xz"} {"a":"x\n"} {"a":1}`},
		{about(`"type":"string","not":{"const":"bot"}`), `{"a":"ann"}`, `{"a":"bot"} {"a":["bot"]} {}`},
		{`{"required":["a"],"not":{"required":["force"]}}`, `{"a":1}`, `{"a":1,"force":true} {"a":1,"Force":true}`},
		{
			about(`"type":"array","minItems":1,"items":{"type":"object","required":["b"],"properties":{"b":{"const":1}}}`),
			`{"a":[{"b":1}]}`, `{"a":[]} {"a":[{"b":1},{"b":2}]} {"a":[{}]} {"a":[1]} {"a":{"b":1}}`,
		},
		{`{"anyOf":[` + about(upTo50) + `,` + about(`"const":"all"`) + `]}`, `{"a":1} {"a":"all"}`, `{"a":"1"} {} 1`},
		{ // the second call exceeds the budget
			about(`"type":"string","pattern":"^(x*|y{900})$"`), `{"a":"xx"}`, `{"a":"` + strings.Repeat("x", 100_000) + `"}`,
		},
		{`{}`, ``, `{}`},
		{``, ``, `{}`},
	} {
		for want, list := range map[bool]string{true: c.pass, false: c.wait} {
			for arguments := range strings.FieldsSeq(list) {
				if got := rules.Permits(ruled(c.rule), json.RawMessage(arguments)); got != want {
					t.Errorf("%.80s under %s: got %t, want %t", arguments, c.rule, got, want)
				}
			}
		}
	}
}

func TestCache_Match_explains(t *testing.T) {
	err := new(rule.Cache).Match(json.RawMessage(about(`"const":"opened"`)), json.RawMessage(`{"a":"closed"}`))
	if want := "/a: value must be 'opened'"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %q", err, want)
	}
}

// A server's rule must not approve the calls of a tool that has its own settings.
func TestServerRules(t *testing.T) {
	server := ruled(about(upTo50))
	server.Kind = "mcp"
	server.Config = json.RawMessage(`{"tools":{"strict":{"approval":"always"},"own":{"auto_approve":` +
		about(`"type":"object","required":["b","c"]`) + `}}}`)
	schema := json.RawMessage(`{"properties":{"a":{"properties":{"b":{}}}}}`)
	for _, name := range []string{"plain", "strict", "own"} {
		server.Offers = append(server.Offers, agent.Offer{ToolID: "tool.pay." + name, Name: name, InputSchema: schema})
	}

	var permitted []string
	for _, offered := range server.Offered() {
		if new(rule.Cache).Permits(&offered, json.RawMessage(`{"a":1}`)) {
			permitted = append(permitted, offered.ID)
		}
	}
	if want := []string{"tool.pay.plain"}; !slices.Equal(permitted, want) {
		t.Errorf("got approvals for %v, want %v", permitted, want)
	}

	got := rule.ToolWarnings(server)
	if len(got) != 2 || !strings.Contains(got[0], `"a.c"`) || !strings.Contains(got[1], "tool.pay.strict") {
		t.Errorf("got the warnings %q, want warnings about a.c and tool.pay.strict", got)
	}
}

// No rule or call panics, and a tool that is written in Go reads an approved amount within the limits.
func FuzzPermits(f *testing.F) {
	f.Add(about(upTo50), `{"a":50}`)
	f.Add(about(`"type":"string","pattern":"^a$"`), `{"a":1,"A":99}`)
	f.Add(`{"anyOf":[{"not":{"required":["a"]}}]}`, `{"a":4.9e1,"b":[{}]}`)

	var rules rule.Cache
	f.Fuzz(func(t *testing.T, schema, arguments string) {
		rules.Permits(ruled(schema), json.RawMessage(arguments))
		if !rules.Permits(ruled(about(upTo50)), json.RawMessage(arguments)) {
			return
		}

		read := struct{ A float64 }{A: -1}
		if err := json.Unmarshal([]byte(arguments), &read); err != nil || read.A < 0 || read.A > 50 {
			t.Errorf("%s was approved: got %v (%v), want 0 to 50", arguments, read.A, err)
		}
	})
}
