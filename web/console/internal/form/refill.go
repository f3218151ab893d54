package form

import (
	"cmp"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// These expressions match only what templates have written, because all other text is escaped.
var (
	formOrField = regexp.MustCompile(`(?s)<form [^>]*>|</form>|<input [^>]*>|<textarea [^>]*>.*?</textarea>|<select [^>]*>.*?</select>`)
	option      = regexp.MustCompile(`<option[^>]*>[^<]*`)
	valueOfTag  = regexp.MustCompile(` value="[^"]*"`)
	// notRefilled matches the fields that have no typed text, or whose text is never sent back.
	notRefilled = regexp.MustCompile(` type="(hidden|checkbox|file|password)"| data-keep| readonly`)
)

// Refill returns a finished page with the values that were sent in the fields of its forms for a method and
// an action. Anybody can write a link, so the values of a GET never reach a form that changes something.
// Refill leaves alone a form with data-edits="unsaved", whose handler has filled in the fields.
func Refill(page []byte, method, action string, sent url.Values) []byte {
	inForm := false

	return formOrField.ReplaceAllFunc(page, func(match []byte) []byte {
		tag, content, _ := strings.Cut(string(match), ">")
		if strings.HasPrefix(tag, "<form") || tag == "</form" {
			target, err := url.Parse(attribute(tag, "action"))
			sameMethod := strings.EqualFold(cmp.Or(attribute(tag, "method"), http.MethodGet), method)
			inForm = err == nil && sameMethod && target.Path == action && attribute(tag, "data-edits") != "unsaved"
			return match
		}

		name := attribute(tag, "name")
		attached := method == http.MethodPost && attribute(tag, "form") != "" // only POST forms have such fields
		belongs := inForm || attached
		if !belongs || !sent.Has(name) || notRefilled.MatchString(tag) {
			return match
		}
		return []byte(withValue(tag, content, sent.Get(name)))
	})
}

// withValue returns a field with a value. tag is its start tag without the closing bracket.
func withValue(tag, content, value string) string {
	switch {
	case strings.HasPrefix(tag, "<textarea"):
		return tag + ">\n" + html.EscapeString(value) + "</textarea>"
	case strings.HasPrefix(tag, "<select"):
		return tag + ">" + option.ReplaceAllStringFunc(content, func(o string) string { return withSelection(o, value) })
	}

	attr := ` value="` + html.EscapeString(value) + `"`
	if !valueOfTag.MatchString(tag) {
		return tag + attr + ">"
	}
	return valueOfTag.ReplaceAllLiteralString(tag, attr) + ">"
}

// withSelection returns an option that is selected only if it has the value.
func withSelection(option, value string) string {
	tag, label, _ := strings.Cut(option, ">")
	own := html.UnescapeString(label)
	if valueOfTag.MatchString(tag) {
		own = attribute(tag, "value")
	}

	tag = strings.TrimSuffix(tag, " selected")
	if own == value {
		tag += " selected"
	}
	return tag + ">" + label
}

// attribute returns the value of a tag's attribute, or "".
func attribute(tag, name string) string {
	_, rest, _ := strings.Cut(tag, " "+name+`="`)
	value, _, _ := strings.Cut(rest, `"`)
	return html.UnescapeString(value)
}
