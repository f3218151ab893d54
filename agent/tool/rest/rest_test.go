package rest_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/agent/tool/tooltest"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/safehttp"
)

const (
	base      = "http://127.0.0.1:1/v1/?key=k"
	anySchema = `{"properties":{"id":{},"q":{},"tag":{},"order-id":{},"page[size]":{},"body":{}}}`
)

func newSet(client tool.Doer) *tool.Set {
	return tool.New(tool.Options{Kinds: map[string]tool.Kind{agent.KindREST: &rest.Kind{Client: client}}})
}

// api returns a tool with one operation, which is given as "METHOD PATH [ENCODING]".
func api(address, operation, schema string) *agent.Tool {
	words := append(strings.SplitN(operation, " ", 3), "")
	return &agent.Tool{ID: "tool.api", Kind: agent.KindREST, Config: rawjson.MustMarshal(rest.Config{
		URL: address, Headers: map[string]string{"Authorization": "Bearer the-secret"},
		Operations: []rest.Operation{{Name: "op", Method: words[0], Path: words[1], Encoding: words[2], InputSchema: []byte(schema)}},
	})}
}

func callOf(t *testing.T, server *agent.Tool, input string) *tooltest.Call {
	t.Helper()
	err := newSet(nil).Check(server)
	if err == nil {
		server.Offers, _, err = newSet(nil).Offers(t.Context(), server)
	}
	if err != nil {
		t.Fatal(err)
	}
	return &tooltest.Call{Tool: server.Offered()[0], Input: input}
}

// recorder keeps a request instead of sending it.
type recorder struct{ request *http.Request }

func (r *recorder) Do(request *http.Request) (*http.Response, error) {
	r.request = request
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
}

func build(t *testing.T, server *agent.Tool, input string) (*http.Request, error) {
	var r recorder
	_, _, err := newSet(&r).Invoke(t.Context(), callOf(t, server, input).Invocation("tnt_a", "tcall_a"))
	if err != nil && (r.request != nil || !tool.Unsent(err) || !fault.Is(err, fault.InvalidRequest)) {
		t.Errorf("%s: got %v, want invalid_request before anything is sent", input, err)
	}
	return r.request, err
}

func serve(t *testing.T) (address string, client tool.Doer, dropped *atomic.Int32) {
	dropped = new(atomic.Int32)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/hangs":
			<-r.Context().Done()
		case "/endless":
			for r.Context().Err() == nil {
				fmt.Fprint(w, strings.Repeat("x", 1<<16))
			}
		case "/fails":
			http.Error(w, "unknown status "+r.FormValue("q")+" for "+r.Header.Get("Authorization"), http.StatusUnprocessableEntity)
		case "/moved":
			http.Redirect(w, r, "/works", http.StatusSeeOther)
		case "/page":
			fmt.Fprintf(w, `{"next":%q}`, r.URL.Query().Encode())
		case "/latin":
			w.Header().Set("Content-Type", "text/csv; charset=iso-8859-1")
			fmt.Fprint(w, "M\xfcller")
		case "/pdf":
			fmt.Fprint(w, "%PDF-1.4")
		case "/drops":
			dropped.Add(1)
			panic(http.ErrAbortHandler)
		default:
			fmt.Fprint(w, `{"id":9007199254740993}`)
		}
	}))
	safe := safehttp.New(safehttp.Options{Private: true})
	t.Cleanup(func() { safe.Close(); server.Close() })
	return server.URL, safe, dropped
}

func TestConformance(t *testing.T) {
	address, client, _ := serve(t)
	get := func(path string) *tooltest.Call { return callOf(t, api(address, "GET "+path, anySchema), "{}") }
	c := tooltest.Case{
		Name: agent.KindREST, Kind: &rest.Kind{Client: client}, Misfit: api(address, "GET /{+id}", anySchema),
		Works: get("/works"), Fails: get("/fails"), Hangs: get("/hangs"), Long: get("/endless"),
	}
	c.Works.Output, c.Fails.Code = `{"id":9007199254740993}`, fault.InvalidRequest
	tooltest.Run(t, c)
}

func TestResponses(t *testing.T) {
	address, client, _ := serve(t)
	for operation, want := range map[string]string{
		"GET /fails{?q}": "status 422. Response: unknown status backordered for Bearer ********",
		"GET /moved":     `to "/works" (status 303), which is not followed.`,
		"POST /moved":    tool.CheckFirst,
		"GET /latin":     "Müller",
		"GET /drops":     "closed the connection",
		"GET /pdf":       "(application/pdf) can't be shown",
	} {
		in := callOf(t, api(address, operation, anySchema), `{"q":"backordered"}`).Invocation("tnt_a", "tcall_a")
		if output, _, err := newSet(client).Invoke(t.Context(), in); !strings.Contains(fmt.Sprint(string(output), err), want) {
			t.Errorf("%s: got %s and %v, want %q", operation, output, err, want)
		}
	}
}

// net/http resends some requests by itself when a reused connection breaks.
func TestBrokenConnection_notResent(t *testing.T) {
	address, client, dropped := serve(t)
	for method, input := range map[string]string{"POST": `{"body":{}}`, "DELETE": "{}", "GET": "{}"} {
		var err error
		for _, path := range []string{" /works", " /drops"} {
			in := callOf(t, api(address, method+path, anySchema), input).Invocation("tnt_a", "tcall_a")
			in.Tool.Idempotent, in.Tool.RetryForMS, in.MayRetry = false, new(int64(1000)), func() bool { return true }
			_, _, err = newSet(client).Invoke(t.Context(), in)
		}
		if n := dropped.Swap(0); n != 1 || !fault.Of(err).Uncertain() {
			t.Errorf("%s: got %d requests and %v, want 1 and an unknown outcome", method, n, err)
		}
	}
}

func TestRequests(t *testing.T) {
	for _, c := range [][3]string{
		{"GET /o/{id}", `{"id":"a/b?c#d é%"}`, "/v1/o/a%2Fb%3Fc%23d%20%C3%A9%25?key=k"},
		{"GET /o{/id}{.q}", `{"id":9007199254740993,"q":"csv"}`, "/v1/o/9007199254740993.csv?key=k"},
		{"GET /{order-id}{?page[size]}", `{"order-id":7.0,"page[size]":1e2}`, "/v1/7?key=k&page%5Bsize%5D=100"},
		{"GET /{?order%2Did,q}", `{"order-id":false,"q":null}`, "/v1/?key=k&order-id=false"},
		{"GET /o?v=2{&q,tag*}", `{"q":["a,b",1.50],"tag":["a&b",""]}`, "/v1/o?key=k&v=2&q=a%2Cb,1.50&tag=a%26b&tag="},
		{"GET /o{?tag*}", `{"tag":{"tag":1,"b":[2,3]}}`, "/v1/o?key=k&tag=1&b=2&b=3"},
		{"POST /{id}", `{"id":1,"body":[{"id":9007199254740993}]}`, `/v1/1?key=k application/json [{"id":9007199254740993}]`},
		{"PUT /o form", `{"body":{"a b":["1","&"]}}`, "/v1/o?key=k " + rest.FormMediaType + " a%20b=1&a%20b=%26"},
		{"PATCH /o application/merge-patch+json", `{"body":{"a":null}}`, `/v1/o?key=k application/merge-patch+json {"a":null}`},
	} {
		r, err := build(t, api(base, c[0], anySchema), c[1])
		if err != nil {
			t.Fatalf("%s: %v", c[0], err)
		}
		body, _ := io.ReadAll(r.Body)
		if got := strings.TrimSpace(fmt.Sprintln(r.URL.RequestURI(), r.Header.Get("Content-Type"), string(body))); got != c[2] {
			t.Errorf("%s with %s: got %s, want %s", c[0], c[1], got, c[2])
		}
	}
}

func TestRequests_refused(t *testing.T) {
	for _, members := range []string{
		``, `"id":""`, `"id":"."`, `"id":".."`, `"id":null`, `"id":[]`, `"id":[".."]`, `"id":"a/../b"`, `"id":"%252E."`, `"id":"..;x"`,
		`"id":"a\n"`, `"id":{}`, `"id":1,"id":2`, `"id":1,"headers":{}`, `"id":1,"tag":{"KEY":1}`, `"id":1,"tag":{"q[]":1}`,
		`"id":1,"tag":{".method":"DELETE"}`, `"id":1,"body":{"Q":"bob"}`, `"id":"` + strings.Repeat("x", 20_000) + `"`,
		`"id":1,"body":{"key":1}`, `"id":1,"body":[{"a":{"q":1}}]`, `"id":1,"body":{"a[q]":1}`, `"id":1,"tag":{"a.q":1}`,
	} {
		server := api(base, "POST /o/{id}{?q,tag*}", strings.Replace(anySchema, `"q":{}`, `"q":{"type":"string"}`, 1))
		server.Bind = caller.Bindings{"q": caller.UserID}
		if r, err := build(t, server, "{"+members+"}"); err == nil {
			t.Errorf("%.100s: got a request to %.100s, want none", members, r.URL)
		}
	}
}

// Whatever the arguments are, a request stays under the base URL and within its operation.
func TestRequests_stayWithinOperation(t *testing.T) {
	special := rapid.SampledFrom(strings.Split(". .. / \\ ? # & = % %2e %2F @ : ; {id} \r\n key q a", " "))
	text := rapid.Map(rapid.SliceOfN(rapid.OneOf(special, special, rapid.StringMatching(`[ -~é]+`), rapid.String()), 0, 4),
		func(s []string) string { return strings.Join(s, "") })
	value := rapid.OneOf(text.AsAny(), rapid.Float64().AsAny(), rapid.SliceOf(text).AsAny(), rapid.MapOf(text, text).AsAny())
	sent := 0
	rapid.Check(t, func(rt *rapid.T) {
		encoding := rapid.SampledFrom([]string{rest.JSON, rest.Form}).Draw(rt, "encoding")
		id, q := text.Draw(rt, "id"), text.Draw(rt, "q")
		input := rawjson.MustMarshal(map[string]any{"id": id, "q": q, "tag": value.Draw(rt, "tag"), "body": value.Draw(rt, "body")})
		r, err := build(t, api(base, "POST /orders/{id}/notes{?q,tag*} "+encoding, anySchema), string(input))
		if err != nil {
			return
		}
		sent++
		_ = r.ParseForm()
		u, _ := url.Parse(r.URL.String())
		query, err := url.ParseQuery(u.RawQuery)
		got := fmt.Sprintln(r.Method, u.Host, u.Path, strings.Count(u.EscapedPath(), "/"), r.Form["key"], query["q"], len(r.Header), err)
		want := fmt.Sprintln("POST 127.0.0.1:1", "/v1/orders/"+id+"/notes", 4, "[k]", []string{q}, 6, nil)
		if clean := path.Clean(u.Path); got != want || !strings.HasPrefix(path.Dir(clean), "/v1/orders/") {
			rt.Fatalf("got %s (%s), want %s", got, clean, want)
		}
	})
	if sent == 0 {
		t.Error("got no request, want some")
	}
}

func TestCheck(t *testing.T) {
	refused := func(server *agent.Tool, field string) {
		t.Helper()
		if err := newSet(nil).Check(server); err == nil || fault.Of(err).Details["field"] != field {
			t.Errorf("%s: got %v, want an error for %s", server.Config, err, field)
		}
	}
	for path := range strings.FieldsSeq(`http://127.0.0.1/a //127.0.0.1/a {id} /{+id} /{#id} /{other} /{body} /{id /{} /a{/id*}
		/a/../b /%2e%2e /a#b /a?b={id} /a{?q}/b /%zz`) {
		refused(api(base, "GET "+path, anySchema), "tool.config.operations[0].path")
	}
	refused(api(base, "CONNECT /", anySchema), "tool.config.operations[0].method")
	refused(api(base, "POST / xml", anySchema), "tool.config.operations[0].encoding")
	refused(api("/v1", "GET /", anySchema), "tool.config.url")
	refused(&agent.Tool{Kind: agent.KindREST, Config: []byte(`{"Headers":{}}`)}, "tool.config.Headers")
	for _, schema := range []string{
		`{"properties":{"user":{}}}`,
		`{"properties":{"body":{"properties":{"user":{}}}}}`,
		`{"properties":{"body":{"$ref":"#/$defs/a"}},"$defs":{"a":{"items":{"$ref":"#/$defs/a"},"allOf":[{"properties":{"User":{}}}]}}}`,
	} {
		server := api(base, "POST /", schema)
		server.Bind = caller.Bindings{"user": caller.UserID}
		refused(server, "tool.bind.user")
	}
}

func FuzzRequest(f *testing.F) {
	f.Add("/o/{id}{.q}?a=b{&tag*}", `{"id":"a","q":1e3,"tag":{"b":[1]},"body":{"a":1}}`)
	f.Add("/o{?tag*}", `{"tag":{"a":{"b":[1]}},"body":{"a":[{"b":null},[2]]}}`)
	f.Fuzz(func(t *testing.T, template, input string) {
		server := api(base, "POST "+template+" form", anySchema)
		if newSet(nil).Check(server) != nil || !json.Valid([]byte(input)) {
			return
		}
		r, err := build(t, server, input)
		if err == nil && (r.URL.Host != "127.0.0.1:1" || !strings.HasPrefix(path.Clean(r.URL.Path)+"/", "/v1/")) {
			t.Errorf("got %s, want a URL below %s", r.URL, base)
		}
	})
}

func TestRequests_otherOperation(t *testing.T) {
	for _, c := range [][4]string{ // the path, another operation, ids that are refused, and ids that are sent
		{"/users/{id}", "GET /users/export", `export EXPORT export/ /export export;a export%2F`, "exports a/export * ?"},
		{"/users/{id}", "POST /users/export", "", "export"},
		{"/users/export", "GET /users/{id}", "", "a"},
		{"/projects/{id}", "GET /projects/{id}/variables", `7/variables 7\variables`, "group/project variables"},
		{"/p/a%2Fb/{id}", "GET /p/{id}/export", "export", "a"},
		{"/contents/{id}", "GET /{q}/{id}", "", "a docs/a.md"},
		{"/jobs/{id}", "GET /jobs/{id}:cancel{?q}", "7:cancel", "7:8"},
	} {
		method, other, _ := strings.Cut(c[1], " ")
		server := api(base, "GET /", anySchema)
		server.Config = rawjson.MustMarshal(rest.Config{URL: base, Operations: []rest.Operation{
			{Name: "a", Method: "GET", Path: c[0], InputSchema: []byte(anySchema)},
			{Name: "b", Method: method, Path: other, InputSchema: []byte(anySchema)},
		}})
		for sent, ids := range map[bool]string{false: c[2], true: c[3]} {
			for id := range strings.FieldsSeq(ids) {
				if _, err := build(t, server, fmt.Sprintf(`{"id":%q}`, id)); (err == nil) != sent {
					t.Errorf("%s with %s beside %s: got %v, want sent=%t", c[0], id, c[1], err, sent)
				}
			}
		}
	}
}

// Only a JSON body whose schema says so may repeat a name of the literal query.
func TestRequests_fixedQuery(t *testing.T) {
	for encoding, sent := range map[string]bool{rest.JSON: true, rest.Form: false} {
		server := api(base, "POST /?action=query "+encoding, `{"properties":{"body":{"properties":{"action":{}}}}}`)
		if _, err := build(t, server, `{"body":{"action":"delete"}}`); (err == nil) != sent {
			t.Errorf("%s: got %v, want sent=%t", encoding, err, sent)
		}
	}
}

func TestResponses_keyInQuery(t *testing.T) {
	address, client, _ := serve(t)
	in := callOf(t, api(address+"?api_key=the/secret&v=2024-01-01", "GET /page", anySchema), "{}").Invocation("tnt_a", "tcall_a")
	const want = `{"next":"api_key=********&v=2024-01-01"}`
	if got, _, err := newSet(client).Invoke(t.Context(), in); string(got) != want {
		t.Errorf("got %s and %v, want %s", got, err, want)
	}
}

type noToken struct{}

func (noToken) Do(*http.Request) (*http.Response, error) { return nil, toolauth.ErrUnauthorized }

func TestOAuth_undelivered(t *testing.T) {
	for _, setup := range []error{nil, io.EOF} {
		kind := &rest.Kind{OAuth: func(*agent.Tool) (tool.Doer, error) { return noToken{}, setup }}
		in := callOf(t, api(base, "POST /", anySchema), "{}").Invocation("tnt_a", "tcall_a")
		in.Tool.Config = append([]byte(`{"oauth":{},`), in.Tool.Config[1:]...)
		if _, err := kind.Invoke(t.Context(), &in); !tool.Unsent(err) {
			t.Errorf("got %v, want an undelivered call", err)
		}
	}
}
