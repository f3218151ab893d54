package rest_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
)

// canned answers each request with 201.
type canned struct {
	header http.Header
	body   string
}

func (c canned) Do(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusCreated, Header: c.header, Body: io.NopCloser(strings.NewReader(c.body))}, nil
}

func (c canned) output(t *testing.T, server *agent.Tool) string {
	t.Helper()
	output, _, err := newSet(c).Invoke(t.Context(), callOf(t, server, "{}").Invocation("tnt_a", "tcall_a"))
	if err != nil {
		t.Fatal(err)
	}
	return string(output)
}

func TestResponses_binary(t *testing.T) {
	const workbook = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet"
	const stream = "application/octet-stream"
	for _, c := range [][3]string{
		{workbook, "PK\x03\x04\x14\x00[Content_Types].xml", "(" + workbook + ") can't be shown"},
		{stream, "\x1f\x8b\x08\x00\x00\x00", "(" + stream + ")"},
		{"", "README" + strings.Repeat("\x00", 500), "(" + stream + ")"},
		{"text/plain; charset=utf-8", "\x89PNG\r\n\x1a\n\x00\x00", "can't be shown"},
		{stream, "%PDF-1.4", "can't be shown"},
		{"Image/PNG; broken", "", "(image/png)"},
		{stream, `{"a":1}`, `{"a":1}`},
		{stream, "BM" + strings.Repeat("注", 1000) + "end", "注end"},
		{stream, "\x1b[31mfailed\x1b[0m", "failed"},
		{"text/plain", "o\x00k\x00", "can't be shown"},
		{stream, "\xff\xfeo\x00k\x00", "ok"},
		{"application/vnd.ms-excel", "M\xfcller;7", `M\\xFCller;7`},
		{"text/plain", "caf\xe9.txt\x00b.txt\x00", `caf\\xE9.txt\\x00b.txt\\x00`},
		{"text/html", "<meta charset=windows-1250>Gda\xf1sk", "Gdańsk"},
		{"text/plain; charset=utf-16le", "o\x00k\x00", `"ok"`},
		{"application/json", "\ufeff" + `{"a":1}`, `{"a":1}`},
		{"text/plain", "a" + strings.Repeat("注", 400_000), "a注注"},
		{"text/plain; charset=windows-1251", "\xe4\xe0", "да"},
		{"image/svg+xml", "<svg>lamp</svg>", "lamp"},
		{stream, "", "null"},
	} {
		response := canned{http.Header{"Content-Type": {c[0]}}, c[1]}
		if got := response.output(t, api(base, "GET /", anySchema)); !strings.Contains(got, c[2]) {
			t.Errorf("%s %.30q: got %.200s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func FuzzResponse(f *testing.F) {
	f.Add("text/plain; charset=utf-16", "\xff\xfea\x00")
	f.Fuzz(func(t *testing.T, mediaType, body string) {
		canned{http.Header{"Content-Type": {mediaType}}, body}.output(t, api(base, "GET /", anySchema))
	})
}

func TestResponses_headers(t *testing.T) {
	response := canned{header: http.Header{
		"Location": {"/7"}, "Link": {"/?key=query-secret", "/the-secret?v=2024-01-01"}, "Set-Cookie": {"a=b"},
	}}
	server := api("http://127.0.0.1:1?key=query-secret&v=2024-01-01", "POST /", anySchema)
	if got := response.output(t, server); got != "null" {
		t.Errorf("without response_headers: got %s, want null", got)
	}

	server.Config = append([]byte(`{"response_headers":["location","Link","ETag"],`), server.Config[1:]...)
	const want = `{"status":201,"headers":{"Link":"/?key=********, /********?v=2024-01-01","location":"/7"},"body":null}`
	if got := response.output(t, server); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A hand-written operation can't send an argument in place of a credential, or of a bound or reserved name.
func TestCheck_arguments(t *testing.T) {
	cases := map[string]string{
		`"h":{"header":true,"name":"If-Match"},"q":{"name":"body","deep":true},"$a":{"alias":"b"}`: "<nil>",

		`"q":{"name":"KEY"}`:                   "fixed or omitted",
		`"q":{"name":"token[]"}`:               "fixed or omitted",
		`"q":{"name":".method"}`:               "fixed or omitted",
		`"q":{"name":"user.id"}`:               "under the bound name",
		`"user_id":{"name":"q"}`:               "under the bound name",
		`"h":{"header":true,"name":"User-Id"}`: "under the bound name",
		`"$a":{"alias":"user_id"}`:             "unique alias",
		`"user_id":{"alias":"b"}`:              "must not have an alias",
		`"q":{"header":true}`:                  "neither body nor a variable",
		`"h":{"deep":true}`:                    "variable of the query",
		`"h":{"Header":true}`:                  "must not have the field",
		`"other":{}`:                           "must be a property",
	}
	for name := range strings.FieldsSeq(`authorization Host X_Shop Cookie X-HTTP-Method-Override X-Original-URL X_Forwarded_For
		Content-Type Content-Length Idempotency-Key Impersonate-User X-AgentOS-Signature`) {
		cases[`"h":{"header":true,"name":"`+name+`"}`] = "must not be an argument"
	}

	for arguments, want := range cases {
		config := `{"url":"` + base + `","headers":{"X-Shop":"a"},"omit":["token"],"operations":[{"name":"op","method":"GET",
			"path":"/{?q,user_id,$a}","input_schema":{"properties":{"q":{},"h":{},"$a":{},"user_id":{"type":"string"}}},
			"arguments":{` + arguments + `}}]}`
		err := newSet(nil).Check(&agent.Tool{Kind: agent.KindREST, Bind: caller.Bindings{"user_id": caller.UserID}, Config: []byte(config)})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", arguments, err, want)
		}
	}
}

func TestBoundHeader_spaces(t *testing.T) {
	server := &agent.Tool{ID: "tool.api", Kind: agent.KindREST, Bind: caller.Bindings{"X-User": caller.UserID}}
	server.Config = []byte(`{"url":"` + base + `","operations":[{"name":"op","method":"GET","path":"/",
		"input_schema":{"properties":{"X-User":{"type":"string"}}},"arguments":{"X-User":{"header":true}}}]}`)

	for user, want := range map[string]string{"ann lee": "<nil>", "ann ": "with a space", " ann": "with a space"} {
		if _, err := build(t, server, `{"X-User":"`+user+`"}`); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", user, err, want)
		}
	}
}

func TestUncheckedBody_references(t *testing.T) {
	server := api(base, "POST /{?id}",
		`{"properties":{"id":{"$ref":"#/properties/body/properties/id"},"body":{"properties":{"id":{"type":"integer"}}}}}`)
	server.Config = append([]byte(`{"unchecked_body":true,`), server.Config[1:]...)

	for input, want := range map[string]string{`{"id":1,"body":{"id":"x"}}`: "<nil>", `{"id":"x"}`: "want integer"} {
		if _, err := build(t, server, input); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", input, err, want)
		}
	}
}

// unmodified answers each request with 304.
type unmodified struct{}

func (unmodified) Do(*http.Request) (*http.Response, error) {
	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{StatusCode: http.StatusNotModified, Header: header, Body: http.NoBody}, nil
}

func TestResponses_notModified(t *testing.T) {
	server := &agent.Tool{ID: "tool.api", Kind: agent.KindREST}
	server.Config = []byte(`{"url":"` + base + `","headers":{"Accept":"application/json"},"response_headers":["Content-Type"],
		"operations":[{"name":"op","method":"GET","path":"/",
		"input_schema":{"properties":{"If-None-Match":{}}},"arguments":{"If-None-Match":{"header":true}}}]}`)
	call := callOf(t, server, `{"If-None-Match":"v7"}`)

	const want = `{"status":304,"headers":{"Content-Type":"application/json"},"body":"The resource has not been modified`
	got, _, err := newSet(unmodified{}).Invoke(t.Context(), call.Invocation("tnt_a", "tcall_a"))
	if err != nil || !strings.HasPrefix(string(got), want) {
		t.Errorf("got %s and %v, want %s", got, err, want)
	}
}
