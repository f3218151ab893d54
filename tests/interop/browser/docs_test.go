package browser_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// operations returns the number of operations in the source file of a document.
func operations(t *testing.T, document string) int {
	t.Helper()
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, "docs", "api", document, "openapi.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	return len(regexp.MustCompile(`(?m)^ +operationId:`).FindAll(text, -1))
}

// TestDocs checks that the API page shows every operation of each document, with a content security policy that permits
// only its own resources, and that it sends requests only to the node.
func TestDocs(t *testing.T) {
	base := suite.Shared(t).Node().APIURL
	b := open(t)
	b.goTo(base + "/docs")
	if at := eval[string](b, "location.pathname"); at != "/docs/" {
		t.Errorf("/docs leads to %s", at)
	}
	for _, document := range []string{"stack-a", "stack-b", "federation"} {
		if at := eval[string](b, `document.getElementById("document").value`); at != document {
			eval[bool](b, `(() => {
				const choice = document.getElementById("document");
				choice.value = "`+document+`";
				return choice.dispatchEvent(new Event("change"));
			})()`)
			b.await(`location.search === "?document=` + document + `"`)
		}
		b.await(`document.querySelectorAll(".opblock").length > 0 || document.querySelectorAll(".errors-wrapper").length > 0`)
		if text := eval[string](b, `[...document.querySelectorAll(".errors-wrapper")].map(e => e.innerText).join("\n")`); text != "" {
			t.Errorf("%s: the page reports %s", document, text)
		}
		if shown, want := eval[int](b, `document.querySelectorAll(".opblock").length`), operations(t, document); shown != want {
			t.Errorf("%s: %d operations are shown, want %d", document, shown, want)
		}
		// An expanded operation shows its responses, including those shared between documents.
		eval[bool](b, `document.querySelector(".opblock-summary-control").click() || true`)
		b.await(`document.querySelectorAll(".opblock.is-open .responses-table tr.response").length > 0`)
		if text := eval[string](b, `document.querySelector(".opblock.is-open").innerText`); regexp.MustCompile(`Could not resolve|\$ref`).MatchString(text) {
			t.Errorf("%s: an operation shows %s", document, text)
		}
	}
	b.check(base)
}

// TestDocs_TryItOut enters a key and tries out an operation, which must show the node's response: the page's policy
// permits requests to its own node, and the documents name no other server. The page must not store the key.
func TestDocs_TryItOut(t *testing.T) {
	d := suite.Shared(t)
	base := d.Node().APIURL
	b := open(t)
	b.goTo(base + "/docs/?document=stack-b")
	b.await(`document.querySelector("#operations-models-models .opblock-summary-control") !== null`)
	click := func(selector string) {
		t.Helper()
		b.await(`document.querySelector("` + selector + `") !== null`)
		eval[bool](b, `document.querySelector("`+selector+`").click() || true`)
	}
	click(".btn.authorize")
	b.await(`document.querySelector(".modal-ux input") !== null`)
	eval[bool](b, `(() => {
		const field = document.querySelector(".modal-ux input");
		Object.getOwnPropertyDescriptor(HTMLInputElement.prototype, "value").set.call(field, "`+d.Key(t, "tnt_demo", "tenant_user")+`");
		return field.dispatchEvent(new Event("input", {bubbles: true}));
	})()`)
	click(".modal-ux .btn.authorize")
	click(".modal-ux .btn-done")
	click("#operations-models-models .opblock-summary-control")
	click("#operations-models-models .try-out__btn")
	click("#operations-models-models .execute")
	b.await(`document.querySelector("#operations-models-models .live-responses-table .response-col_status") !== null`)
	answer := eval[string](b, `document.querySelector("#operations-models-models .live-responses-table").innerText`)
	if !strings.Contains(answer, "200") || !strings.Contains(answer, "builtin/echo-1") {
		t.Errorf("trying it out shows %s", answer)
	}
	if kept := eval[int](b, `localStorage.length + sessionStorage.length + document.cookie.length`); kept != 0 {
		t.Errorf("the page keeps %d things", kept)
	}
	b.check(base)
}
