package openapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/tool/rest"
	"github.com/nexixai/agentos/agent/tool/rest/openapi"
	"github.com/nexixai/agentos/internal/rawjson"
)

// wide returns the schema of an object with the string fields f0, f1 and so on.
func wide(fields int, keywords string) string {
	var properties []string
	for i := range fields {
		properties = append(properties, fmt.Sprintf("f%d: {type: string, %s}", i, keywords))
	}
	return "{type: object, properties: {" + strings.Join(properties, ", ") + "}}"
}

// verbose returns a schema whose fields have descriptions of 460 bytes.
func verbose(fields int) string {
	return wide(fields, "description: "+strings.Repeat("It has some meaning.   ", 20))
}

// bulky returns a schema whose fields have 1,000 bytes each, and no descriptions.
func bulky(fields int) string { return wide(fields, "default: "+strings.Repeat("x", 965)) }

func TestLargeSchemas(t *testing.T) {
	im := mustImport(t, post("/a", jsonBody(verbose(200)), ""), openapi.Options{})
	im.warns("shortened to 256 bytes")
	im.refuses("op", `{"body":{"f199":1}}`, "want string")

	document := post("/a", jsonBody(`{properties: {count: {type: integer}, a: {oneOf: [
    {properties: {b: {$ref: '#/s/Big'}}}, {properties: {b: {required: [other]}}}]}}}`), "Big: "+bulky(70))
	im = mustImport(t, document, openapi.Options{})
	im.warns("below level 2")
	im.sends("op", `{"body":{"a":{"b":{"f1":"x"}}}}`, `"f1":"x"`)
	im.refuses("op", `{"body":{"count":"x"}}`, "want integer")
	contains(t, outcome(document, nil, openapi.Options{Bind: bind("f7")}), `"reason":"its body has a field with the name of a bound`)
}

// An import that succeeds without extended parts also succeeds with them.
func TestExtendedParts_leftOut(t *testing.T) {
	im := mustImport(t, vendors(t), openapi.Options{Bind: map[string]string{"price": "user_id", "gte": "user_id", "ident": "user_id"}})
	im.warns("form field items is left out: it is not flat, and could replace a bound argument")
	im.hides("subscribe", "items")
	im.hides("charges", "created")
	im.hides("incident", "ident")

	im = mustImport(t, post("/a", bodyOf(rest.FormMediaType, "{properties: {a: {}, b: "+bulky(70)+"}}"), ""), openapi.Options{})
	im.warns("arguments are left out: its schema is too large")
	im.sends("op", `{"body":{"a":1}}`, " a=1 ")

	document := post("/a", jsonBody(bulky(70)), "Big: "+bulky(64))
	for i := range 4 {
		document += fmt.Sprintf("  /%d: {post: {%s}}\n", i, jsonBody("{$ref: '#/s/Big'}"))
	}
	im = mustImport(t, document, openapi.Options{})
	im.warns("[{op the tool's definitions would exceed 256 KiB; choose fewer operations}]")
}

func TestSecondImport_extendsOnRequest(t *testing.T) {
	document := vendors(t) + "  /big: {post: {operationId: big, " + jsonBody(verbose(140)) + "}}\n"
	basic := mustImport(t, document, openapi.Options{Basic: true})
	full := mustImport(t, document, openapi.Options{})
	same := func(got, want *imported) {
		t.Helper()
		if got, want := rawjson.MustMarshal(got.Config), rawjson.MustMarshal(want.Config); string(got) != string(want) {
			t.Errorf(" got %.5000s\nwant %.5000s", got, want)
		}
	}

	again := mustImport(t, document, openapi.Options{Stored: &basic.Config})
	same(again, basic)
	if got := fmt.Sprint(again.LeftOut, again.Warnings); strings.Count(got, "--extend") != 5 {
		t.Errorf("got %s, want --extend for big, send, charges, incident and subscribe", got)
	}

	same(mustImport(t, document, openapi.Options{Stored: &basic.Config, Extend: true}), full)
	same(mustImport(t, document, openapi.Options{Stored: &full.Config}), full)
	mustImport(t, document, openapi.Options{Stored: &basic.Config, Operations: []string{"send"}}).shows("send", "body_query")
}

func TestSecondImport_keepsNames(t *testing.T) {
	document := func(more, property string) string {
		return post("/a", `parameters: [`+more+`{name: Sent, in: query}, {name: Sent<, in: query}, {name: Sent>, in: query},
    {name: token, in: query}, {name: If-Match, in: header},
    {name: f, in: query, style: deepObject, schema: {properties: {a: {}, `+property+`}}}]`, "")
	}
	const input = `{"Sent_2":1,"Sent_3":2,"f_a":3,"If-Match":"x"}`
	const want = "?Sent<=1&Sent>=2&f[a]=3 "
	im := mustImport(t, document("", ""), openapi.Options{Omit: []string{"token"}, HeaderArguments: []string{"If-Match"}})
	im.sends("op", input, want)

	changed := document("{name: A, in: query}, {name: f_a, in: query}, ", "b: {type: object}")
	for _, extend := range []bool{false, true, false} {
		im = mustImport(t, changed, openapi.Options{Stored: &im.Config, Extend: extend})
		im.sends("op", input, want)
		im.hides("op", "token")
	}
	im.sends("op", `{"f_a_query":1,"f_b":{"c":2}}`, "?f_a=1&f[b][c]=2 ")
}

func TestSecondImport_warnsOfAdditions(t *testing.T) {
	first := mustImport(t, post("/a", jsonBody("{properties: {a: {}}}"), ""), openapi.Options{})
	changed := post("/a", "parameters: [{name: force, in: query}], "+jsonBody("{properties: {a: {}, admin: {}}}"), "") +
		"  /b: {delete: {operationId: purge}}\n"

	second := mustImport(t, changed, openapi.Options{Stored: &first.Config})
	second.warns("purge: added to the existing tool")
	second.warns("op: the model can now also set admin")
	second.warns("force")

	if got := mustImport(t, changed, openapi.Options{Stored: &second.Config}).Warnings; len(got) > 0 {
		t.Errorf("got %q for an unchanged document, want no warnings", got)
	}
}

func TestSecondImport_bindsPartOfObject(t *testing.T) {
	document := post("/a", `parameters: [{name: filter, in: query, style: deepObject,
    schema: {type: object, properties: {owner: {type: string}, size: {type: object}}}}]`, "")

	for _, basic := range []bool{false, true} {
		first := mustImport(t, document, openapi.Options{Basic: basic})
		second := mustImport(t, document, openapi.Options{Stored: &first.Config, Extend: basic, Bind: bind("filter[owner]")})
		second.sends("op", "{}", "?filter[owner]=ann ")
	}
}
