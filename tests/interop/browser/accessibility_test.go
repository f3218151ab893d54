package browser_test

import (
	"context"
	"os"
	"path/filepath"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/nexixai/agentos/tests/harness"
)

// runAxe fails the test for each serious or critical finding of axe-core in the open page. The
// library is evaluated, because the content policy allows no added script element.
func (b *tab) runAxe(name string) {
	b.t.Helper()
	if !eval[bool](b, `"axe" in window`) {
		harness.Needs(b.t, "npm")
		source, err := os.ReadFile(filepath.Join(harness.NodeModules(b.t, "../../js"), "node_modules/axe-core/axe.min.js"))
		if err != nil {
			b.t.Fatal(err)
		}
		eval[bool](b, string(source)+";true")
	}
	ctx, cancel := context.WithTimeout(b.ctx, soon)
	defer cancel()
	findings, err := chromedp.Run(ctx, chromedp.Evaluate[[]string](`axe.run({resultTypes: ["violations"], preload: false})
		.then(r => r.violations.filter(v => v.impact === "serious" || v.impact === "critical")
		.map(v => v.id + " at " + v.nodes[0].html.slice(0, 150) + ": " + v.nodes[0].failureSummary))`, chromedp.EvalAwaitPromise))
	if err != nil || len(findings) > 0 {
		b.t.Errorf("%s: got the findings %q and the error %v, want none", name, findings, err)
	}
}

// tabThrough fails the test unless the Tab key reaches every visible control, with a visible focus.
func (b *tab) tabThrough(name string) {
	b.t.Helper()
	controls := eval[int](b, `(() => {
		const all = document.querySelectorAll("a[href], button, summary, input, select, textarea");
		window.unreached = new Set([...all].filter(e => !e.disabled && e.checkVisibility()));
		onkeyup = () => getComputedStyle(document.activeElement).outlineStyle !== "none" && unreached.delete(document.activeElement);
		document.querySelector(".skip").focus();
		unreached.delete(document.activeElement);
		return unreached.size;
	})()`)
	for range 2 * controls { // dates have several stops, and so have scrolling areas
		if b.press(kb.Tab); eval[int](b, `unreached.size`) == 0 {
			break
		}
	}
	if left := eval[[]string](b, `[...unreached].map(e => e.outerHTML.slice(0, 100))`); len(left) > 0 {
		b.t.Errorf("%s: got controls that Tab doesn't reach, want none: %q", name, left)
	}
}

// freeze keeps the page from replacing its live parts, until the result is called.
func (b *tab) freeze() (thaw func()) {
	eval[bool](b, `(window.frozen = [...document.querySelectorAll("[data-live][id]")].filter(e => delete e.dataset.live)) && true`)
	return func() { eval[bool](b, `frozen.every(e => e.toggleAttribute("data-live", true))`) }
}
