// Package runbooks renders the runbooks as pages: one for each alert, and a list of them. Whoever gets the mail of an alert opens its page at any
// node, also one without internet access.
package runbooks

import (
	"bytes"
	_ "embed"
	"fmt"
	"html/template"
	"regexp"
	"strings"

	"github.com/yuin/goldmark"
)

//go:embed page.css
var style []byte

var page = template.Must(template.New("page").Parse(`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>{{.Title}}</title>
<link rel="stylesheet" href="page.css">
{{if .List}}<h1>{{.Title}}</h1>
<dl>{{range .List}}
<dt><a href="{{.Name}}">{{.Name}}</a><dd>{{.Says}}{{end}}
</dl>{{else}}<nav><a href="./">All runbooks</a></nav>
{{.Body}}{{end}}
`))

// manualLink matches a link to another page of the manual, which a node doesn't serve.
var manualLink = regexp.MustCompile(`\[([^]]+)]\(([\w/-]+\.md)(#[\w-]+)?\)`)

type content struct {
	Title string
	Body  template.HTML
	List  []entry
}

// entry is a runbook in the list, with the sentence by which people find theirs without knowing its name.
type entry struct{ Name, Says string }

// Pages returns the pages by name, from a Markdown document with a heading of the second level for each runbook. The list has the name "", and
// the style sheet that all pages use is page.css.
func Pages(document []byte) (map[string][]byte, error) {
	pages := map[string][]byte{"page.css": style}
	list := content{Title: "Runbooks"}
	parts := strings.Split(string(document), "\n## ")
	for _, text := range parts[1:] {
		name, rest, _ := strings.Cut(text, "\n")
		var body bytes.Buffer
		text = manualLink.ReplaceAllString(text, "$1 (`docs/$2`)")
		if err := goldmark.Convert([]byte("# "+text), &body); err != nil {
			return nil, fmt.Errorf("runbooks: failed to convert runbook %s to HTML: %w", name, err)
		}
		list.List = append(list.List, entry{name, firstSentence(rest)})
		if err := add(pages, name, content{Title: name, Body: template.HTML(body.String())}); err != nil {
			return nil, err
		}
	}
	return pages, add(pages, "", list)
}

// firstSentence returns the first sentence of a Markdown text that begins with a paragraph, without its marks.
func firstSentence(text string) string {
	paragraph, _, _ := strings.Cut(strings.TrimSpace(text), "\n\n")
	sentence := strings.ReplaceAll(strings.Join(strings.Fields(paragraph), " "), "`", "")
	if end := strings.Index(sentence, ". "); end >= 0 {
		sentence = sentence[:end+1]
	}
	return sentence
}

func add(pages map[string][]byte, name string, c content) error {
	var out bytes.Buffer
	if err := page.Execute(&out, c); err != nil {
		return fmt.Errorf("runbooks: failed to render page %q: %w", name, err)
	}
	pages[name] = out.Bytes()
	return nil
}
