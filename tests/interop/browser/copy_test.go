package browser_test

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// A copy button fills the clipboard, also without navigator.clipboard, which pages on plain HTTP lack.
func TestConsole_Copy(t *testing.T) {
	c := openConsole(t)
	for _, page := range []struct {
		path, want string
		plainHTTP  bool
	}{
		{"agents/" + c.Agent, c.Agent, false},
		{"policies/pol_default", "pol_default", true},
	} {
		c.open(page.path)
		if page.plainHTTP {
			eval[bool](c.tab, `delete Navigator.prototype.clipboard`)
		}

		c.keys(".crumb [data-copy]", kb.Enter)
		c.shows("Copied")

		c.keys(".card textarea", "")
		c.press(kb.Insert, chromedp.ModifierShift)
		if got := c.value(".card textarea"); got != page.want {
			t.Errorf("%s: pasting got %q, want %q", page.path, got, page.want)
		}
	}
	c.check(c.base)
}
