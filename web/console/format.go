package console

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"html/template"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/web/console/internal/markdown"
	"github.com/nexixai/agentos/web/console/internal/objectform"
	"github.com/nexixai/agentos/web/console/internal/partners"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// functions are those of the templates, beside the parts in parts.html.
var functions = template.FuncMap{
	"redaction":     describeRedaction,
	"redactionHint": func() string { return objectform.RedactionHint },
	"count":         count, "size": size, "money": roundedDollars, "took": took, "utc": utc, "stamp": stamp,
	"short": short, "clip": clip, "pretty": pretty, "line": line, "path": ui.Path, "label": label,
	"dollars": dollars, "price": price, "quote": shellQuote, "reached": reachedBy, "schema": schema, "peer": peerPath,
	"exact": exactDollars, "words": words, "partner": partners.Path, "partnerName": partners.Name,
	"plural": ui.Plural, "noun": ui.Noun, "toolName": toolName, "reason": reason,
	"markdown": renderMarkdown, "input": (*client.Text).LastText, "results": resultFiles,
	"encodings": ui.Encodings,
	"millis":    func(ms int64) string { return took(time.Duration(ms) * time.Millisecond) },
	"age":       func(t time.Time) string { return took(time.Since(t)) },
}

// renderMarkdown returns "" for JSON, whose escapes Markdown would change.
func renderMarkdown(text string) template.HTML {
	if json.Valid([]byte(text)) {
		return ""
	}
	return markdown.Render(text)
}

// modified is the time of static files, which are told apart by their ETag.
var modified time.Time

func etagOf(text []byte) string {
	sum := sha256.Sum256(text)
	return `"` + hex.EncodeToString(sum[:12]) + `"`
}

// count writes a number with separators: 1,234.
func count(n any) string { return ui.Count(n) }

// roundedDollars writes an amount in dollars, with as many digits as small amounts need: $12.50, $0.0031.
func roundedDollars(usd float64) string {
	switch {
	case usd == 0:
		return "$0"
	case usd < 0:
		return "−" + roundedDollars(-usd)
	case usd >= 0.1:
		whole, cents, _ := strings.Cut(strconv.FormatFloat(usd, 'f', 2, 64), ".")
		return "$" + count(whole) + "." + cents
	}
	digits := 2
	for small := usd; small < 0.1 && digits < 12; small *= 10 {
		digits++
	}
	return "$" + strings.TrimRight(strconv.FormatFloat(usd, 'f', digits, 64), "0")
}

// took writes a duration with two significant parts: 12 ms, 1.4 s, 3 min 20 s, 2 d 4 h.
func took(d time.Duration) string {
	switch {
	case d < 0:
		return "0 ms"
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < 10*time.Second:
		return strings.Replace(fmt.Sprintf("%.1f s", d.Seconds()), ".0 s", " s", 1)
	case d < time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < time.Hour:
		return parts(int(d.Minutes()), "min", int(d.Seconds())%60, "s")
	case d < 24*time.Hour:
		return parts(int(d.Hours()), "h", int(d.Minutes())%60, "min")
	}
	return parts(int(d.Hours())/24, "d", int(d.Hours())%24, "h")
}

func parts(a int, unitA string, b int, unitB string) string {
	if b == 0 {
		return fmt.Sprintf("%d %s", a, unitA)
	}
	return fmt.Sprintf("%d %s %d %s", a, unitA, b, unitB)
}

// utc writes a time for readers without JavaScript; the script replaces it by that of the reader's time zone.
func utc(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// stamp writes a time for programs.
func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// short abbreviates an id to its prefix and the end of its ULID, which is what differs between the ids of one day.
func short(id string) string {
	prefix, rest, ok := strings.Cut(id, "_")
	if !ok || len(rest) != 26 {
		return id
	}
	return prefix + "_…" + rest[18:]
}

// maxClip is how much of a text a page shows of an event, in bytes.
const maxClip = 4 << 10

// clip cuts a long text.
func clip(text string) string { return truncate.WithEllipsis(text, maxClip) }

// line returns the beginning of a text as a single line.
func line(text string) string {
	const most = 400
	cut := len(text) > 4*most
	text = strings.Join(strings.Fields(text[:min(len(text), 4*most)]), " ")
	if runes := []rune(strings.ToValidUTF8(text, "")); len(runes) > most || cut {
		text = string(runes[:min(len(runes), most)]) + "…"
	}
	return text
}

// pretty writes JSON for people: a string as its text, what is short on one line, and anything else indented.
func pretty(raw json.RawMessage) string {
	var text string
	if json.Unmarshal(raw, &text) == nil {
		return text
	}
	const short = 72
	raw = strictjson.Readable(raw)
	var b bytes.Buffer
	if json.Compact(&b, raw) == nil && b.Len() <= short {
		return b.String()
	}
	b.Reset()
	if indent(&b, raw) != nil {
		return string(raw)
	}
	return b.String()
}

// indent is json.Indent, except that it compacts deeply nested JSON, whose indentation would grow
// with the square of its size.
func indent(b *bytes.Buffer, raw []byte) error {
	const maxDepth = 32
	if rawjson.Deeper(raw, maxDepth) {
		return json.Compact(b, raw)
	}
	return json.Indent(b, raw, "", "  ")
}

// schema formats a partner's JSON Schema: indented, unless that makes it very long.
func schema(raw json.RawMessage) string {
	if text := pretty(raw); len(text) <= 128<<10 {
		return text
	}
	return string(strictjson.Readable(raw))
}

// visible replaces the characters of a text that would be invisible, or would change the order of those around them, by something that
// can be seen. The pages' own markup has none, so these come from what users, models and tools have written.
func visible(page []byte) []byte {
	if bytes.IndexFunc(page, hidden) < 0 {
		return page
	}
	out := make([]byte, 0, len(page)+len(page)/16)
	for len(page) > 0 {
		r, size := utf8.DecodeRune(page)
		switch {
		case !hidden(r):
			out = append(out, page[:size]...)
		case r == '\r' && size < len(page) && page[size] == '\n': // an ordinary end of a line
		case r < ' ':
			out = utf8.AppendRune(out, '␀'+r)
		case r == 0x7f:
			out = append(out, "␡"...)
		default:
			out = fmt.Appendf(out, "[U+%04X]", r)
		}
		page = page[size:]
	}
	return out
}

// fields are the form fields of a page. What they contain is escaped, and so has neither quotes nor angle brackets.
var fields = regexp.MustCompile(`(?s)<input [^>]*>|<textarea[^>]*>.*?</textarea>`)

// legible makes the hidden characters of a finished page visible. Those in form fields stay, since they are sent back with the form.
func legible(page []byte) []byte {
	if bytes.IndexFunc(page, hidden) < 0 {
		return page
	}
	out := make([]byte, 0, len(page)+len(page)/16)
	at := 0
	for _, f := range fields.FindAllIndex(page, -1) {
		out = append(out, visible(page[at:f[0]])...)
		out = append(out, referred(page[f[0]:f[1]])...)
		at = f[1]
	}
	return append(out, visible(page[at:])...)
}

// referred writes the hidden characters of a form field as references, which browsers turn back. HTML has none for U+0080 to U+009F.
func referred(field []byte) []byte {
	var out []byte
	for _, r := range string(field) {
		if hidden(r) && (r < 0x80 || r > 0x9f) {
			out = fmt.Appendf(out, "&#%d;", r)
		} else {
			out = utf8.AppendRune(out, r)
		}
	}
	return out
}

// hidden reports whether r is a control character, or one of those that override the direction of text or carry hidden text.
func hidden(r rune) bool {
	switch {
	case r < ' ':
		return r != '\n' && r != '\t'
	case r < 0x7f:
		return false
	}
	return r <= 0x9f || r == 0x200b || r == 0x200e || r == 0x200f || r >= 0x2028 && r <= 0x202e || r >= 0x2060 && r <= 0x206f || r == 0xfeff || r >= 0xfff9 && r <= 0xfffb || r >= 0xe0000 && r <= 0xe007f
}

// dollars formats an amount with all its digits. Unlike roundedDollars it never rounds, because people
// agree to these amounts.
func dollars(usd float64) string {
	whole, decimals, _ := strings.Cut(strconv.FormatFloat(usd, 'f', -1, 64), ".")
	return "$" + count(whole) + "." + decimals + "00"[min(len(decimals), 2):]
}

// price describes what a run costs under t.
func price(t client.Terms) string {
	var parts []string
	add := func(usd float64, unit string) {
		if usd > 0 {
			parts = append(parts, dollars(usd)+" per "+unit)
		}
	}
	add(t.PerRunUSD, "run")
	add(t.PerMillionInputUSD, "million input tokens")
	add(t.PerMillionOutputUSD, "million output tokens")
	switch {
	case len(parts) == 0:
		return "free"
	case t.CapUSD == t.PerRunUSD && len(parts) == 1:
		return parts[0]
	}
	return strings.Join(parts, " + ") + ", at most " + dollars(t.CapUSD) + " per run"
}

var shellWord = regexp.MustCompile(`^[A-Za-z0-9_./@:-]+$`)

// shellQuote returns text as one argument of a command that people copy into a POSIX shell.
func shellQuote(text string) string {
	if shellWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// labelsOf reads labels as people write them: team:red, site:b, or team=red as on the command line. A name or value with one of these signs
// stands in quotation marks: city:"Paris, France". A quotation mark in it is doubled.
func labelsOf(text string) (map[string]string, error) {
	labels := make(map[string]string)
	for text = strings.TrimLeft(text, ", "); text != ""; text = strings.TrimLeft(text, ", ") {
		name, rest, ok := labelPart(text, ":=,")
		if !ok || rest == "" || rest[0] == ',' {
			return nil, fault.Invalid("label",
				"A label must be name:value or name=value. Quote values that contain a comma: city:\"Paris, France\".")
		}
		if labels[name], text, ok = labelPart(rest[1:], ","); !ok {
			return nil, fault.Invalid("label", "The value of label %s is missing a closing quotation mark.", name)
		}
	}
	return labels, nil
}

// labelPart reads a name or a value, which goes up to one of the ends. It is not ok if its quotation marks are not followed by one.
func labelPart(text, ends string) (part, rest string, ok bool) {
	text = strings.TrimLeft(text, " ")
	if !strings.HasPrefix(text, `"`) {
		end := strings.IndexAny(text, ends)
		if end < 0 {
			end = len(text)
		}
		return strings.TrimRight(text[:end], " "), text[end:], true
	}
	for rest = text[1:]; ; rest = rest[1:] {
		before, after, found := strings.Cut(rest, `"`)
		if part += before; !found {
			return "", "", false
		}
		if rest = after; !strings.HasPrefix(rest, `"`) {
			rest = strings.TrimLeft(rest, " ")
			return part, rest, rest == "" || strings.Contains(ends, rest[:1])
		}
		part += `"`
	}
}

// labelText writes labels as labelsOf reads them, sorted by name.
func labelText(labels map[string]string) string {
	var all []string
	for name, value := range labels {
		all = append(all, label(name, value))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

func label(name, value string) string { return quoted(name, ":=,") + ":" + quoted(value, ",") }

// quoted puts a name or value into quotation marks if labelPart would otherwise read something else.
func quoted(part, ends string) string {
	if !strings.ContainsAny(part, ends) && !strings.HasPrefix(part, `"`) && part == strings.Trim(part, " ") {
		return part
	}
	return `"` + strings.ReplaceAll(part, `"`, `""`) + `"`
}
