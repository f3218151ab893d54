package markdown_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"

	"github.com/nexixai/agentos/web/console/internal/markdown"
)

var samples = []struct{ text, want string }{
	{"**a** and `b`\nc", "<strong>a</strong> and <code>b</code><br>\nc"},
	{"# Title", "<h3>Title</h3>"},
	{"1. a\n2. b", "<ol>\n<li>a</li>"},
	{"|a|\n|-:|\n|1|", `<td align="right">1</td>`},
	{"```x\" onclick=\"y\n<b>\n```", "&lt;b&gt;"},
	{"<script>alert(1)</script>", "&lt;script&gt;alert(1)&lt;/script&gt;"},
	{"<!-- hidden -->", "hidden"},
	{"[hidden]: https://example.com", "[hidden]"},
	{"[a](https://example.com/?a=1&b=\"2)", `href="https://example.com/?a=1&amp;b=%222"`},
	{"![chart](https://example.com/a.png)", ">Image: chart</a>"},
	{"<ann@example.com>", `href="mailto:ann@example.com"`},
	{"[a](javascript:alert(1))", "<p>a</p>"},
	{"[a](JaVa&#83;cript&colon;alert(1))", "<p>a</p>"},
	{"<javascript:alert(1)>", "<p>javascript:alert(1)</p>"},
	{"![a](data:image/png;base64,AAAA)", "<p>Image: a</p>"},
	{"[a](/console/runs/new) [b](//example.com) [c](http:runs)", "<p>a b c</p>"},
}

func TestRender(t *testing.T) {
	for _, s := range samples {
		if got := string(markdown.Render(s.text)); !strings.Contains(got, s.want) {
			t.Errorf("%q became %q, which lacks %q", s.text, got, s.want)
		}
	}
}

// Each of these would take time or memory that grows with the square of its size.
func TestRender_Limits(t *testing.T) {
	for name, text := range map[string]string{
		"long":     strings.Repeat("word ", 20_000),
		"brackets": strings.Repeat("[a](", 10_000),
		"emphasis": strings.Repeat("*a_\n", 10_000),
		"quotes":   strings.Repeat(">", 30_000) + "a",
		"lists":    strings.Repeat("- ", 15_000) + "a",
		"table":    strings.Repeat("|a", 5000) + "\n" + strings.Repeat("|-", 5000) + "\n" + strings.Repeat("a\n", 5000),
	} {
		if got := markdown.Render(text); got != "" {
			t.Errorf("%s was rendered as %d bytes", name, len(got))
		}
	}
	if markdown.Render(strings.Repeat("## Part\n\n- **one**: `a_b`\n- two\n\n", 1500)) == "" {
		t.Error("a long ordinary answer isn't rendered")
	}
}

// Whatever the text, the result has only harmless elements, attributes and addresses.
func FuzzRender(f *testing.F) {
	for _, s := range samples {
		f.Add(s.text)
	}
	elements := strings.Fields("p br hr h3 h4 em strong code pre blockquote ul ol li a table thead tbody tr th td")
	attributes := regexp.MustCompile(`(?i)^(href=(https?://|mailto:)|class=language-|(title|rel|target|align|start)=)`)
	f.Fuzz(func(t *testing.T, text string) {
		page := string(markdown.Render(text))
		for z := html.NewTokenizer(strings.NewReader(page)); z.Next() != html.ErrorToken; {
			token := z.Token()
			if token.Type != html.TextToken && !slices.Contains(elements, token.Data) {
				t.Fatalf("%q has %s", page, token)
			}
			for _, a := range token.Attr {
				if !attributes.MatchString(a.Key + "=" + a.Val) {
					t.Fatalf("%q has %s", page, token)
				}
			}
		}
	})
}
