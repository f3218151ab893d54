package console_test

import (
	"strings"
	"testing"
)

// The form that imports an OpenAPI file has the options of the command line.
func TestImport_options(t *testing.T) {
	const document = `{openapi: 3.0.3, paths: {/a: {put: {operationId: update, parameters: [
  {name: token, in: header, required: true}, {name: If-Match, in: header, required: true}]}}}}`
	api := of(map[string]string{
		"GET /v1/tools":           `{"tools":[],"next_cursor":null}`,
		"PUT /v1/tools/tool.shop": `{"tool":{"tool_id":"tool.shop"}}`,
	})
	b, base := signedIn(t, api)
	fields := map[string]string{
		"token": token(t, b.page(base+"/tools/import")), "tool_id": "shop", "url": "http://127.0.0.1:1", "operations": "update",
		"text": "{}", "unchecked_body": "true", "omit": "token", "header_arguments": "Authorization", "response_headers": "Location, ETag",
	}

	status, page := b.send(base+"/tools/import", fields, "api.yaml", document)
	if status != 400 || !strings.Contains(page, "must not be an argument") {
		t.Errorf("got %d and %s, want the credential to be refused", status, page)
	}

	fields["header_arguments"] = "If-Match"
	b.send(base+"/tools/import", fields, "api.yaml", document)
	for _, want := range []string{
		`"unchecked_body":true,"omit":["token"],"response_headers":["ETag","Location"]`, `"If-Match":{"header":true}`,
	} {
		if len(api.asked) != 1 || !strings.Contains(api.asked[0], want) {
			t.Errorf("got the requests %v, want one with %s", api.asked, want)
		}
	}
}
