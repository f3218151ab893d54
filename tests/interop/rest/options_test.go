package rest_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const vendorsDocument = "../../../agent/tool/rest/openapi/testdata/vendors.yaml"

// TestForms: npm's qs reads back the nested values that a model has written. The import's options
// survive apply and export.
func TestForms(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "node")
	harness.NeedsFile(t, "../../js/node_modules/qs/package.json")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}

	w := newWorld(t)
	w.write("api.yaml", read(vendorsDocument))
	add := "tools add api --openapi api.yaml --no-approval --url " + w.serve("forms.mjs")
	w.write("tool.yaml", w.cli(0, add+" --unchecked-body --response-header ETag --omit token --header-argument If-Match --print"))
	w.cli(0, "apply --file tool.yaml")
	w.cli(0, add)
	w.cli(0, add+" --extend=false")
	w.cli(0, "diff --file tool.yaml")
	w.cli(0, "export all")
	w.cli(0, "diff --file all")
	w.putAgent("tool.api")

	for _, body := range []string{
		`{"customer":"c1","items":[{"price":"p1"},{"price":"p2","tax_rates":["t1"]}]}`,
		`{"items":["only"],"tags":["a","b"],"grid":[["a","b"],["c"]]}`,
		`{"metadata":{"a&b=c":"1+1=2 & 100%","größe.cm":"[注]=","empty":""},"a":{"b":[{"c":{"d":["e"]}}]}}`,
	} {
		var want any
		if err := json.Unmarshal([]byte(body), &want); err != nil {
			t.Fatal(err)
		}
		w.outcome(w.start(`tool.api.subscribe {"body":`+body+`}`), fmt.Sprintf("form:%v query:map[]", want))
	}
	w.outcome(w.start(`tool.api.charges {"created":{"gte":5}}`), "query:map[created:map[gte:5]]")
	w.outcome(w.start(`tool.api.find {"q":"lamp"}`), "query:map[q:lamp]")
	w.outcome(w.start(`tool.api.update {"If-Match":"v7"}`), "headers:map[ETag:v7]")

	w.Want(t, 201, "PUT", "/v1/agents/agt_b", harness.JSON(`{"agent":{"only_tool":"tool.api.subscribe"}}`))
	w.outcome(w.Ask(t, "agt_b", `{"body":{"coupon":"c"}}`), "form:map[coupon:c]")
}

// TestURLAlone runs the command that the refusal of --url without --openapi suggests.
func TestURLAlone(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	out := w.d.CLI(t, "tools", "add", "order", "--url", "http://127.0.0.1:1/order")
	hint := regexp.MustCompile(`echo '(.*)' \| agentos (.*) -`).FindStringSubmatch(out.Stderr)
	if out.Code != 2 || hint == nil {
		t.Fatalf("got %+v, want exit code 2 and a command", out)
	}

	w.write("order.yaml", strings.Replace(hint[1], "URL", "http://127.0.0.1:1/order", 1))
	w.cli(0, hint[2]+" order.yaml", "tool.order", "kind http")
}

// TestUpgradeFromRelease: after an upgrade, an import widens no stored tool unasked.
func TestUpgradeFromRelease(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	d := harness.Up(t, harness.StampedRelease(t, 18)) // the last store version without extended imports
	w := &world{d.Client(d.Key(t, "tnt_demo", "tenant_admin")), t, d}
	w.write("api.yaml", read(vendorsDocument))
	const flags = " --openapi api.yaml --url http://127.0.0.1:1"
	offers := func() string {
		all := fmt.Sprint(w.Want(t, 200, "GET", "/v1/tools/tool.old", nil).At("tool.offers"))
		return strings.ReplaceAll(all, "oneOf", "anyOf")
	}
	w.cli(0, "tools add old"+flags)
	want := offers()

	d.Binary = suite.Binary(t)
	d.Kill(t)
	d.Up(t)

	w.cli(0, "tools add old"+flags, "with --extend")
	if got := offers(); got != want {
		t.Errorf(" got %s\nwant %s", got, want)
	}
	w.cli(0, "tools add old --extend"+flags, "tool.old.send")
	w.contains(offers(), "price", "gte", "ident")
}
