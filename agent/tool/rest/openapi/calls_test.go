package openapi_test

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/agent/tool/rest/openapi"
	"github.com/nexixai/agentos/internal/rawjson"
)

func vendors(tb testing.TB) string {
	text, err := os.ReadFile("testdata/vendors.yaml")
	if err != nil {
		tb.Fatal(err)
	}
	return string(text)
}

func bind(name string) caller.Bindings { return caller.Bindings{name: caller.UserID} }

// post returns a document whose operation op has these members. Its schemas are at #/s/NAME.
func post(path, members, schemas string) string {
	return fmt.Sprintf("openapi: 3.0.3\ns: {%s}\npaths:\n  %q: {post: {operationId: op, %s}}\n", schemas, path, members)
}

func bodyOf(mediaType, schema string) string {
	return fmt.Sprintf("requestBody: {content: {%q: {schema: %s}}}", mediaType, schema)
}

func jsonBody(schema string) string { return bodyOf("application/json", schema) }

// imported is the result of an import, which a node's checks have accepted.
type imported struct {
	*openapi.Result
	t       *testing.T
	set     *tool.Set
	tools   map[string]*agent.Tool
	request string // the last one, decoded
}

func mustImport(t *testing.T, text string, o openapi.Options) *imported {
	t.Helper()
	result, err := convert(text, nil, o)
	if err != nil {
		t.Fatal(err)
	}

	im := &imported{Result: result, t: t, tools: make(map[string]*agent.Tool)}
	im.set = tool.New(tool.Options{Kinds: map[string]tool.Kind{agent.KindREST: &rest.Kind{Client: im}}})
	server := &agent.Tool{ID: "tool.shop", Kind: agent.KindREST, Bind: o.Bind, Config: rawjson.MustMarshal(result.Config)}
	if err := im.set.Check(server); err != nil {
		t.Fatalf("got %v and %v, want a valid tool", err, result.LeftOut)
	}
	if server.Offers, _, err = im.set.Offers(t.Context(), server); err != nil {
		t.Fatal(err)
	}

	for _, offered := range server.Offered() {
		im.tools[strings.TrimPrefix(offered.ID, "tool.shop.")] = &offered
	}
	return im
}

// Do records a request instead of sending it.
func (im *imported) Do(r *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	im.request, _ = url.PathUnescape(fmt.Sprint(r.URL.RequestURI(), " ", string(body), " ", r.Header))
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
}

func (im *imported) tool(name string) *agent.Tool {
	im.t.Helper()
	if im.tools[name] == nil {
		im.t.Fatalf("got %v, want the operation %s", im.LeftOut, name)
	}
	return im.tools[name]
}

// call makes a call as a run of the user ann does.
func (im *imported) call(name, input string) error {
	t := im.tool(name)
	im.request = ""
	filled, err := t.Bind.Fill(t.ResolveAliases([]byte(input)), &caller.Caller{UserID: "ann"})
	if err == nil {
		_, _, err = im.set.Invoke(im.t.Context(), tool.Invocation{Tool: t, Input: filled})
	}
	return err
}

func (im *imported) sends(name, input, want string) {
	im.t.Helper()
	if err := im.call(name, input); err != nil || !strings.Contains(im.request, want) {
		im.t.Errorf("%s %s: got %q and %v, want a request with %s", name, input, im.request, err, want)
	}
}

func (im *imported) refuses(name, input, want string) {
	im.t.Helper()
	if err := im.call(name, input); im.request != "" || !strings.Contains(fmt.Sprint(err), want) {
		im.t.Errorf("%s %.200s: got %.300q and %v, want no request and %q", name, input, im.request, err, want)
	}
}

func (im *imported) shows(name, want string) {
	im.t.Helper()
	contains(im.t, string(im.tool(name).ModelSchema()), want)
}

func (im *imported) hides(name, text string) {
	im.t.Helper()
	if got := string(im.tool(name).ModelSchema()); strings.Contains(got, text) {
		im.t.Errorf("got %.2000s, want no %s", got, text)
	}
}

func (im *imported) warns(want string) {
	im.t.Helper()
	contains(im.t, fmt.Sprint(im.LeftOut, im.Warnings), want)
}

func contains(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("got %.2000s, want %s in it", got, want)
	}
}

func TestUncheckedBody(t *testing.T) {
	checked := mustImport(t, vendors(t), openapi.Options{})
	checked.refuses("rename", `{"body":{"name":"lamp"}}`, "missing property 'id'")

	im := mustImport(t, vendors(t), openapi.Options{UncheckedBody: true, Bind: bind("q")})
	im.shows("rename", `"required":["id","name"]`)
	im.sends("rename", `{"body":{"name":"lamp"}}`, `{"name":"lamp"}`)
	im.sends("colour", `{"body":{"colour":null}}`, `{"colour":null}`)
	im.refuses("rename", `{}`, "missing property 'body'")
	im.refuses("send", `{"body_query":7}`, "want string")
	im.refuses("find", `{"token":"a","body":{}}`, "body")
	im.refuses("rename", `{"body":{"_method":"DELETE"}}`, `named "_method"`)
	im.refuses("rename", `{"body":[{"a":{"Q":"bob"}}]}`, `named "q"`)
	im.refuses("subscribe", `{"body":{"q":"bob"}}`, `named "q"`)
	im.refuses("rename", `{"body":{"a":1,"a":2}}`, "duplicate")
}

func TestNestedValues(t *testing.T) {
	im := mustImport(t, vendors(t), openapi.Options{})
	im.sends("subscribe", `{"body":{"customer":"c","items":[{"price":"p1"},{"price":"p2"}]}}`,
		" customer=c&items[0][price]=p1&items[1][price]=p2 ")
	im.sends("charges", `{"created":{"gte":5}}`, "?created[gte]=5 ")
	im.sends("charges", `{"created":5}`, "?created=5 ")
	im.refuses("charges", `{"created":{"a][b":5}}`, "brackets")

	im = mustImport(t, post("/a", `parameters: [
    {name: expand, in: query, style: deepObject, schema: {type: array}},
    {name: "sort[]", in: query, schema: {type: array, items: {type: object}}},
    {name: f, in: query, style: deepObject, schema: {properties: {a: {type: object}}}}],
    requestBody: {content: {application/x-www-form-urlencoded: {
      schema: {properties: {deep: {type: array}, plain: {type: array}, json: {type: object}}},
      encoding: {deep: {style: deepObject}, json: {contentType: application/json}}}}}`, ""), openapi.Options{})
	im.sends("op", `{"expand":["a"],"sort":[{"by":"b"}],"f":{"a":{"b":[1]}}}`, "?expand[0]=a&sort[0][by]=b&f[a][b][0]=1 ")
	im.sends("op", `{"body":{"deep":["a"],"plain":[1,2]}}`, " deep[0]=a&plain=1&plain=2 ")
	im.warns("form field json is left out")
	im.refuses("op", `{"body":{"a":{"`+strings.Repeat("x", 50_000)+`":[`+strings.Repeat("1,", 99)+`1]}}}`, "must total at most")
}

// No spelling of a nested name reaches a parameter that is bound, fixed, omitted or reserved.
func TestNestedValues_reservedNames(t *testing.T) {
	const parameters = `parameters: [{name: "f[owner]", in: query, schema: {type: string}},
    {name: g, in: query, style: deepObject, schema: {anyOf: [{type: object}, {type: string}]}},
    {name: free, in: query, schema: {type: object}}], `
	for _, mediaType := range []string{rest.FormMediaType, "application/json"} {
		document := post("/a?key=k&g[shop]=1", parameters+bodyOf(mediaType, "{}"), "")
		im := mustImport(t, document, openapi.Options{Bind: bind("f[owner]"), Omit: []string{"token"}, UncheckedBody: true})
		im.sends("op", `{"f_owner":"bob","g":{"key":1},"body":{"f":{"size":1}}}`, "?key=k&g[shop]=1&f[owner]=ann&g[key]=1 ")

		for value := range strings.FieldsSeq(`{"f":{"owner":1}} {"F":{"Owner":[1]}} {"f[owner][]":1} {"f.owner":1} {"[f]":{"owner":1}}
			{"key":{"a":1}} {"g":{"shop":2}} {"token":[[1]]} {"_method":{"a":1}}`) {
			im.refuses("op", `{"body":`+value+`}`, "must not")
			im.refuses("op", `{"free":`+value+`}`, "must not")
		}
		for input := range strings.FieldsSeq(`{"g":{"shop":2}} {"g":{"shop":{"ne":1}}} {"g":{"shop]":2}} {"g":"all"}
			{"free":{"f":1}} {"free":{"":{"key":1}}} {"free":{"[":{"key":1}}}`) {
			im.refuses("op", input, "must not")
		}
	}
}

func TestDiscriminator(t *testing.T) {
	const cat = `{"body":{"kind":"Cat","lives":9}}`
	im := mustImport(t, vendors(t), openapi.Options{})
	im.sends("pet", cat, `"lives":9`)
	im.refuses("pet", `{"body":{}}`, "missing property 'kind'")

	without := strings.Replace(vendors(t), "discriminator:", "x-none:", 1)
	mustImport(t, without, openapi.Options{}).refuses("pet", cat, "oneOf")
}

func TestPatchMediaType(t *testing.T) {
	mustImport(t, vendors(t), openapi.Options{}).sends("scale", `{"body":{}}`, "application/merge-patch+json")

	list := strings.Replace(vendors(t), "schema: {type: object}", "schema: {type: array}", 1)
	mustImport(t, list, openapi.Options{}).sends("scale", `{"body":[]}`, "application/json-patch+json")
}

func TestReadOnlyObjects(t *testing.T) {
	im := mustImport(t, vendors(t), openapi.Options{})
	im.shows("incident", `"Link":{"type":"object","properties":{"ident":{"type":"string"}}}`)
	im.sends("incident", `{"body":{"service":{"ident":"s1"}}}`, `"ident":"s1"`)

	const base = "Base: {required: [id], properties: {id: {readOnly: true}}}"
	im = mustImport(t, post("/a", jsonBody("{allOf: [{$ref: '#/s/Base'}, {properties: {name: {}}}]}"), base), openapi.Options{})
	im.hides("op", `"id"`)

	im = mustImport(t, post("/a", jsonBody("{allOf: [{$ref: '#/s/Base'}, {required: [id]}]}"), base), openapi.Options{})
	im.shows("op", `"id"`)
	im.hides("op", "required")
}

func TestOmit(t *testing.T) {
	const schemas = "Base: {required: [token], properties: {token: {}, a: {}}}"
	for _, members := range []string{
		"parameters: [{name: token, in: query, required: true}]",
		"parameters: [{name: token, in: header, required: true}]",
		"parameters: [{name: token, in: cookie, required: true}]",
		"parameters: [{name: token, in: formData, required: true}]",
		bodyOf(rest.FormMediaType, "{$ref: '#/s/Base'}"),
		jsonBody("{allOf: [{$ref: '#/s/Base'}]}"),
	} {
		document := post("/a", members, schemas)
		contains(t, outcome(document, nil, openapi.Options{}), "--omit token")

		im := mustImport(t, document, openapi.Options{Omit: []string{"token", "tokn"}})
		im.hides("op", "token")
		im.sends("op", "{}", "/v1/a ")
		im.refuses("op", `{"body":{"token":"other"}}`, "body")
		im.warns(`[no chosen operation has the parameter "tokn"]`)
	}

	contains(t, outcome(post("/{id}", "", ""), nil, openapi.Options{Omit: []string{"id"}}), "its path needs")
	contains(t, outcome(vendors(t), nil, openapi.Options{Omit: []string{"Q"}, Bind: bind("q")}), "which is bound")
}

func TestHeaderArguments(t *testing.T) {
	mustImport(t, vendors(t), openapi.Options{}).warns("--header-argument If-Match")

	im := mustImport(t, vendors(t), openapi.Options{HeaderArguments: []string{"if-match", "X-Continuation-Token"}})
	im.sends("update", `{"If-Match":"\"7\""}`, `If-Match:["7"]`)
	im.refuses("update", `{"If-Match":"a\r\nX-Other: b"}`, "must be one line")
	im.refuses("update", `{}`, "missing property")

	im = mustImport(t, vendors(t), openapi.Options{HeaderArguments: []string{"If-Match"}, Bind: bind("If-Match")})
	im.sends("update", `{"if-match":"bob"}`, "If-Match:[ann]")
	im = mustImport(t, vendors(t), openapi.Options{HeaderArguments: []string{"If-Match"}, Bind: bind("if_match")})
	im.warns("has the name of a bound argument")

	document := post("/a", "", "") + "components: {securitySchemes: {a: {type: apiKey, in: header, name: X-Door}}}"
	for name := range strings.FieldsSeq("Authorization host Cookie Set-Cookie X-Api-Key Private-Token x_shop X-Door") {
		for _, o := range []openapi.Options{{HeaderArguments: []string{name}}, {ResponseHeaders: []string{name}}} {
			o.Headers = []string{"X-Shop"}
			contains(t, outcome(document, nil, o), name+`" must not`)
		}
	}
}

func TestCollidingNames(t *testing.T) {
	im := mustImport(t, vendors(t), openapi.Options{})
	im.shows("messages", `"Sent_1":{"type":"string","description":`+string(rawjson.Quote(agent.RealNameNote("Sent<")+" Filters by date.")))
	im.sends("messages", `{"Sent_1":"a","Sent_2":"b"}`, "?Sent<=a&Sent>=b ")
	im.shows("send", agent.RealNameNote("body"))
	im.sends("send", `{"body_query":"hi"}`, "/send?body=hi ")

	document := post("/{id}/{body}", "parameters: [{name: id, in: header}, {name: id, in: query}, {name: id_query, in: query}]", "")
	o := openapi.Options{HeaderArguments: []string{"id"}}
	im = mustImport(t, document, o)
	im.sends("op", `{"id":"a","body_path":"b","id_query_":"c","id_query":"d"}`, "/a/b?id=c&id_query=d ")
	im.sends("op", `{"id":"a","body_path":"b","id_header":"e"}`, "Id:[e]")

	o.Bind = bind("id")
	im = mustImport(t, document, o)
	im.warns("could replace a bound argument")
	im.hides("op", "id_query_")
	im.hides("op", "id_header")
}

func TestVendorExtensions(t *testing.T) {
	members := "parameters: [{name: scope, in: path, x-ms-skip-url-encoding: true}], " +
		jsonBody("{properties: {port: {type: string, format: int-or-string}}}")
	im := mustImport(t, post("/{scope}", members, "")+"x-ms-paths: {/b: {get: {}}}\n", openapi.Options{})

	im.warns("under x-ms-paths are left out")
	im.warns("a slash in scope is sent as %2F")
	im.sends("op", `{"scope":"a","body":{"port":80}}`, `"port":80`)
	im.sends("op", `{"scope":"a","body":{"port":"http"}}`, `"port":"http"`)
}
