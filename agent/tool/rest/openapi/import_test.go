package openapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/nexixai/agentos/agent/tool/rest/openapi"
	"github.com/nexixai/agentos/internal/objectfile"
	"github.com/nexixai/agentos/internal/rawjson"
)

func shop(tb testing.TB) string {
	text, err := os.ReadFile("testdata/shop.yaml")
	if err != nil {
		tb.Fatal(err)
	}
	return string(text)
}

func convert(text string, files fstest.MapFS, o openapi.Options) (*openapi.Result, error) {
	doc, err := openapi.Parse("api.yaml", []byte(text), files.ReadFile)
	if err != nil {
		return nil, err
	}
	o.ToolID, o.URL = "tool.shop", "http://127.0.0.1/v1"
	return doc.Import(o)
}

// outcome returns the result of an import as JSON, or its error.
func outcome(text string, files fstest.MapFS, o openapi.Options) string {
	result, err := convert(text, files, o)
	if err != nil {
		return err.Error()
	}
	return string(rawjson.MustMarshal(result))
}

const shopTools = `{"Config":{"url":"http://127.0.0.1/v1","tools":{"orders_create":{"approval":"always"}},"operations":[` +
	`{"name":"orders_list","description":"Lists the orders of a café.","method":"GET",` +
	`"path":"/customers/{customer-id}/orders{?page[size],tag*,ids}","input_schema":{"type":"object","properties":{` +
	`"customer-id":{"type":"string"},"page[size]":{"type":"integer","exclusiveMinimum":0},` +
	`"tag":{"type":"array","items":{"type":"string"}},"ids":{"type":"array","items":{"type":"string"}}},` +
	`"required":["customer-id"],"additionalProperties":false}},` +
	`{"name":"orders_create","description":"Creates an order.\nIt is charged at once.","method":"POST",` +
	`"path":"/customers/{customer-id}/orders","input_schema":{"type":"object","properties":{"customer-id":{"type":"string"},` +
	`"body":{"$ref":"#/$defs/Order"}},"required":["customer-id","body"],"additionalProperties":false,` +
	`"$defs":{"Order":{"type":"object","required":["item"],"properties":{"item":{"type":"integer","maximum":9223372036854775807},` +
	`"example":{"type":["string","null"]},"parts":{"type":"array","items":{"$ref":"#/$defs/Order"}}}}}}}]},` +
	`"LeftOut":null,"Warnings":null}`

// Documents of each version, and as people save them, give the same tools.
func TestImport_variants(t *testing.T) {
	clean := shop(t)
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(clean) }
	head, order, _ := strings.Cut(clean, "components:\n  schemas:\n    Order:\n")
	const ref = "#/components/schemas/Order"
	files := fstest.MapFS{"my models/Order.yaml": {Data: []byte("\ufeff" + strings.ReplaceAll(order, ref, "./Order.yaml"))}}
	documents, _ := objectfile.Documents([]byte(clean))
	asJSON, _ := documents[0].JSON(nil)
	for name, text := range map[string]string{
		"clean":                 clean,
		"JSON with a BOM":       "\ufeff" + string(asJSON),
		"BOM and CRLF":          "\ufeff" + with("\n", "\r\n"),
		"numeric keys":          with(`"200"`, "200", "3.0.3", "3.0"),
		"relative server":       with("https://shop.example.com", ""),
		"neighbouring file":     strings.ReplaceAll(head, ref, "my%20models/Order.yaml"),
		"required readOnly":     with("[item]", "[id, item]"),
		"flaws in unused parts": with("{description: The order.}", "{$ref: gone.yaml}", "{item: 1}", "[007, .inf]"),
		"nulls":                 with("type: integer,", "type: Integer, enum: null, not: null,", "in: query,", "in: query, content: null,"),
		"merge key":             with("servers:", "x-a: &a {in: path, required: yes}\nservers:", "in: path, required: true", "<<: *a"),
		"3.1": with("3.0.3", "3.1.0", "string, nullable: true", `[string, "null"]`,
			"minimum: 0, exclusiveMinimum: true", "exclusiveMinimum: 0"),
		"2.0": with("openapi: 3.0.3", "swagger: 2.0", "components:\n  schemas:", "definitions:", ref, "#/definitions/Order",
			"nullable", "x-nullable", "schema: {type: string}", "type: string", "explode: false, schema: {", "",
			"schema: {type: array", "collectionFormat: multi, type: array", "string}}}", "string}}",
			"schema: {type: integer", "type: integer", "true}}", "true}",
			"requestBody:\n", "parameters:\n      - in: body\n", "content:\n          application/json:\n            ", ""),
	} {
		if got := outcome(text, files, openapi.Options{}); got != shopTools {
			t.Errorf("%s:\n got %s\nwant %s", name, got, shopTools)
		}
	}
}

func TestImport_operations(t *testing.T) {
	remote := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("a reference was fetched") }))
	defer remote.Close()
	body := func(mediaType, schema string) string {
		return fmt.Sprintf("requestBody: {content: {%q: {schema: %s}}}", mediaType, schema)
	}
	asJSON := func(schema string) string { return body("application/json; charset=utf-8", schema) }
	parameter := func(members string) string { return "parameters: [{required: true, name: " + members + "}]" }
	const form = "application/x-www-form-urlencoded"
	for _, c := range [][2]string{
		{body("multipart/form-data", "{}"), `"reason":"its body must be JSON or a form, not multipart/form-data"`},
		{body("application/vnd.api+json", "{}"), `"encoding":"application/vnd.api+json"`},
		{body(form, "{properties: {a: {}, b: {type: object}}}"), `"body":{"properties":{"a":{},"b":{"type":"object"}}}`},
		{body(form, "{required: [b], properties: {b: {type: object}}}"), `"required":["b"]`},
		{asJSON("{$ref: '" + remote.URL + "/a.json'}"), `"reason":"it has the remote reference`},
		{asJSON("{$ref: gone.yaml}"), "can't be read"},
		{asJSON("{$ref: '#/gone'}"), "has no target"},
		{asJSON("{$ref: '#/x-loop'}"), "circular reference"},
		{asJSON("{type: text}"), `"reason":"The schema is not a valid`},
		{asJSON("{type: string, enum: [1.10, 007, no]}"), `"enum":["1.10","007","no"]`},
		{asJSON("{allOf: [{properties: {a: {readOnly: true}, b: {}}}, {required: [a]}]}"), `"allOf":[{"properties":{"b":{}}},{}]`},
		{parameter("a, in: cookie"), "required parameter a is a cookie"},
		{parameter("a, in: header"), "required parameter a is a header that isn't configured"},
		{parameter("x-key, in: header"), `"LeftOut":null`},
		{"parameters: [{name: a, in: header}]", `"Warnings":["POST /a/{id}: the optional parameter a is left out`},
		{parameter("id, in: query"), `"arguments":{"id_query":{"name":"id"}}`},
		{parameter("'a b,c', in: query"), "{?a%20b%2Cc}"},
		{parameter("f, in: query, style: deepObject, schema: {properties: {a: {}}}"), "{?f[a]*}"},
		{parameter("a, in: query, type: array, collectionFormat: pipes"), `separated by \"|\"`},
		{parameter("a, in: formData, type: string"), `"encoding":"form"`},
		{parameter("a, in: formData, type: file"), "needs multipart"},
		{parameter("a, in: path"), "the path has no such variable"},
		{"parameters: {name: a, in: query}", "must be a list"},
		{"requestBody: {schema: {}}", "request body is left out"},
		{"requestbody: {}", "must be spelled"},
		{"servers: [{url: /uploads}]", "its own server"},
		{"security: [{session: []}]", "its credential is a cookie"},
		{"security: [{session: []}, {token: []}]", "expects a credential in the header Authorization"},
	} {
		text := "openapi: 3.0.0\nx-loop: {$ref: '#/x-loop'}\npaths: {/ok: {get: {}}, '/a/{id}': {post: {" + c[0] + "}}}\n" +
			"components: {securitySchemes: {session: {type: apiKey, in: cookie}, token: {type: http}}}"
		got := outcome(text, nil, openapi.Options{Headers: []string{"X-Key"}})
		if !strings.Contains(got, c[1]) || !strings.Contains(got, `"name":"GET_ok"`) {
			t.Errorf("%s: got %s, want %s and the other operation", c[0], got, c[1])
		}
	}
}

func TestImport_names(t *testing.T) {
	long, text := strings.Repeat("long/", 20), "openapi: 3.1.0\npaths:\n"
	ids := []string{long + "a", long + "b", "a/b", "a_b", "a.b", "twice", "twice", "注文"}
	for i, id := range ids {
		text += fmt.Sprintf("  /%d: {get: {operationId: %s}}\n", i, id)
	}
	all, err := convert(text, nil, openapi.Options{})
	if err != nil || len(all.Config.Operations) != len(ids) {
		t.Fatalf("got %+v and %v, want %d operations", all, err, len(ids))
	}
	seen := make(map[string]bool)
	for _, o := range all.Config.Operations {
		alone := outcome(text, nil, openapi.Options{Operations: []string{"GET " + o.Path}})
		if seen[o.Name] || len("shop_"+o.Name) > 64 || !strings.Contains(alone, `[{"name":"`+o.Name+`"`) {
			t.Errorf("got %s, and alone %s; want the same unique name of at most 64 characters", o.Name, alone)
		}
		seen[o.Name] = true
	}
}

func TestImport_limits(t *testing.T) {
	const head = "openapi: 3.0.0\n"
	many, aliases := head+"paths:\n", head+"x0: &x0 {type: string}\n"
	for i := range 129 {
		many += fmt.Sprintf("  /%d: {get: {tags: [t%d]}}\n", i, i%2)
	}
	for i := range 20 {
		aliases += fmt.Sprintf("x%d: &x%[1]d {<<: [*x%d, *x%[2]d], anyOf: [*x%[2]d, *x%[2]d, *x%[2]d, *x%[2]d]}\n", i+1, i)
	}
	for _, c := range [][2]string{
		{many, "at most 128 operations, not 129; choose some by id or tag. Tags: t0 (65), t1 (64)"},
		{strings.Repeat(" ", openapi.MaxSize+1), "at most 32 MiB"},
		{head + "x: [" + strings.Repeat("0,", 3_000_000) + "]", "lines and values"},
		{head + "x: " + strings.Repeat("[", 200) + strings.Repeat("]", 200), "at most 128 levels"},
		{`{"x":` + strings.Repeat("[", 100_000), "depth"},
		{head + "x: &x [*x]", "at most 128 levels"},
		{aliases + "paths: {/: {get: {parameters: [{name: a, in: query, schema: *x20}]}}}", "too large"},
		{"openapi: 4.0.0", "version 3.0 or 3.1"},
		{"<html>", "not a valid JSON or YAML object"},
	} {
		if got := outcome(c[0], nil, openapi.Options{}); !strings.Contains(got, c[1]) {
			t.Errorf("%.50q: got %.300s, want %s", c[0], got, c[1])
		}
	}
}

func FuzzImport(f *testing.F) {
	f.Add(shop(f))
	f.Add(vendors(f))
	f.Add("swagger: 2\npaths: {'/{a}': {put: {parameters: [{in: formData, type: array}, {in: path, name: a}, null]}}}")
	f.Fuzz(func(_ *testing.T, text string) {
		o := openapi.Options{Omit: []string{"token"}, HeaderArguments: []string{"If-Match"}, Bind: bind("user")}
		if first, err := convert(text, nil, openapi.Options{}); err == nil {
			o.Stored = &first.Config
		}
		outcome(text, nil, o)
	})
}
