package browser_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/harness"
)

// The chat shows a long, bursty answer once: while it is written, after the page has reconnected, and at its end.
func TestWorkbench_LongAnswer(t *testing.T) {
	text := vendors.LongText(t.Name(), 3000)
	passage := regexp.MustCompile(`p\d+q`)

	proceed := make(chan struct{})
	finish := sync.OnceFunc(func() { close(proceed) })
	defer finish()

	wait := func() { <-proceed }
	pauses := []vendors.Pause{{After: len(text) / 2, Wait: wait}, {After: len(text), Wait: wait}}
	model := vendors.Start(t, "vllm")
	model.Play(func([]vendors.Message, []string) vendors.Reply { return vendors.Reply{Text: text, Pauses: pauses} })

	c := openConsole(t)
	c.Root.Want(t, 201, "PUT", "/v1/admin/backends/bursty",
		harness.JSON(`{"backend":{"kind":"vllm","url":%q,"key":%q},"tenants":[%q]}`, model.URL, model.Key, c.ID))
	defer c.Root.Want(t, 204, "DELETE", "/v1/admin/backends/bursty", nil)

	wantWritten := func(size int) {
		t.Helper()
		passages := passage.FindAllString(text[:size-300], -1) // redaction holds back the end
		c.await(fmt.Sprintf(`document.querySelector(".writing")?.textContent.includes(%q) === true`, passages[len(passages)-1]))

		got := eval[string](c.tab, `document.querySelector(".writing").textContent`)
		if !strings.HasPrefix(text, got) {
			t.Fatalf("the page doesn't show a beginning of the answer: %s", harness.TextDifference(got, text))
		}
	}

	c.open("agents/" + c.Agent)
	c.fill("[name=model_ref]", "bursty/"+model.Model)
	c.keys("#message", "Go on"+kb.Enter)
	wantWritten(len(text) / 2)

	for _, hidden := range []bool{true, false} { // a hidden page closes its connection
		eval[bool](c.tab, fmt.Sprintf(`Object.defineProperty(document, "hidden", {value: %t, configurable: true})
			.dispatchEvent(new Event("visibilitychange"))`, hidden))
	}
	proceed <- struct{}{}
	wantWritten(len(text))

	finish()
	c.has(".outcome .markdown", "p0q")
	c.awaitCount(".writing", 0)

	got := passage.FindAllString(eval[string](c.tab, `document.querySelector(".turn").innerText`), -1)
	if want := passage.FindAllString(text, -1); !slices.Equal(got, want) {
		t.Errorf("got the passages %v, want each of %d once", got, len(want))
	}
	c.check(c.base)
}
