// Package form maps a JSON definition to the fields of a form, and back.
//
// The definition stays the source of truth. Only the fields that were edited change it, so whatever the
// form doesn't show, or shows only approximately, survives. The node validates the result.
package form

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math"
	"net/textproto"
	"regexp"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
)

// Kind is how a field is shown and encoded. The zero value is a string of one line.
type Kind string

// The other kinds of fields.
const (
	Text    Kind = "text"    // a string of several lines
	Date    Kind = "date"    // a string such as 2027-01-31
	Number  Kind = "number"  // in Field.Unit
	Select  Kind = "select"  // one of Field.Options
	Checks  Kind = "checks"  // a list of Field.Options
	Words   Kind = "words"   // a list, typed with commas or spaces
	Flag    Kind = "flag"    // a boolean
	JSON    Kind = "json"    // an object
	Secret  Kind = "secret"  // a string that is never shown; leaving it empty keeps it
	Headers Kind = "headers" // like Secret, for an object that is typed as lines of NAME: VALUE
	File    Kind = "file"    // an upload, which isn't part of the definition
	Files   Kind = "files"   // several uploads
)

// A Field is named after its place in the definition, such as "targets.0.organization".
type Field struct {
	Name, Label, Hint, Placeholder string
	Kind                           Kind
	// Unit is how many of the definition's units make one of the form's; 0 means 1.
	Unit float64
	// Options are the choices of Select and Checks, or suggestions for a line.
	Options            []Option
	Required, ReadOnly bool
	// Null says that emptying the field sets it to null, and Anchor that this removes its item from
	// a list. Otherwise only the field is removed.
	Null, Anchor bool
	// Zero says that emptying a number sets it to 0, for definitions that keep what a put omits.
	Zero bool
	// OnIfOmitted says that a flag is true in a definition without it.
	OnIfOmitted bool
	// Half fields share a row, and Advanced ones are folded away.
	Half, Advanced bool
	// Default is the preselected value of an advanced field. Any other value unfolds the advanced fields.
	Default string
}

// Folded returns the field as an advanced field with the given Default.
func (f Field) Folded(preselected string) Field {
	f.Advanced = true
	f.Default = preselected
	return f
}

// Option is a choice. Without a label, its value is shown.
type Option struct{ Value, Label string }

// Options returns choices without labels.
func Options(values ...string) (all []Option) {
	for _, v := range values {
		all = append(all, Option{Value: v})
	}
	return all
}

// Window returns the field for the period of a budget.
func Window(name string) Field {
	return Field{
		Name: name, Label: "Budget period", Kind: Select, Options: Options("month", "day", "hour", "minute"), Half: true,
		Hint: "The budget resets at the start of each period, in UTC.",
	}
}

// LowerCap returns the field for a budget's lower_cap.
func LowerCap(name string) Field {
	return Field{
		Name: name, Label: "Lower a run’s maximum charge to fit the remaining budget", Kind: Flag, OnIfOmitted: true,
		Hint: "A run of a paid offer can then start when little budget remains, but its answer may be cut short. " +
			"Without this option, the run is refused unless the remaining budget covers its maximum charge.",
	}
}

func (f Field) secret() bool { return f.Kind == Secret || f.Kind == Headers }

// normalize treats line ends as browsers do.
func (f Field) normalize(value string) string {
	end := " "
	if f.Kind == Text || f.Kind == JSON || f.Kind == Headers {
		end = "\n"
	}
	return strings.NewReplacer("\r\n", end, "\r", end, "\n", end, "\x00", "\ufffd").Replace(value)
}

// decode returns what a browser sends for the field if nobody edits it.
func (f Field) decode(raw json.RawMessage) (values []string) {
	var n float64
	var indented bytes.Buffer
	switch {
	case f.Kind == Checks:
		_ = json.Unmarshal(raw, &values) // the node refuses anything else
		return values
	case f.OnIfOmitted && (raw == nil || string(raw) == "null"):
		return []string{"true"}
	case f.Kind == Flag && string(raw) != "true":
		return nil
	case raw == nil || string(raw) == "null" || f.secret():
		return []string{""}
	case f.Kind == JSON && !rawjson.Deeper(raw, 32) && json.Indent(&indented, raw, "", "  ") == nil:
		return []string{indented.String()}
	case f.Kind == Words && json.Unmarshal(raw, &values) == nil:
		return []string{f.normalize(strings.Join(values, ", "))}
	case f.Kind == Number && json.Unmarshal(raw, &n) == nil:
		return []string{strconv.FormatFloat(n/cmp.Or(f.Unit, 1), 'f', -1, 64)}
	}
	return []string{f.normalize(rawjson.TextOrRaw(raw))}
}

// grouped matches a number whose point may separate thousands.
var grouped = regexp.MustCompile(`^[1-9]\d{0,2}\.\d{3}$`)

// encode returns nil for an empty field. Invalid input stays a string, and want says what it must be.
func (f Field) encode(values []string) (value json.RawMessage, want string) {
	switch f.Kind {
	case Checks:
		return rawjson.MustMarshal(append([]string{}, values...)), ""
	case Flag:
		return rawjson.MustMarshal(len(values) > 0), ""
	}
	trimmed := strings.TrimSpace(values[0])
	switch {
	case trimmed == "" && f.Null:
		return json.RawMessage("null"), ""
	case trimmed == "" && f.Zero:
		return json.RawMessage("0"), ""
	case trimmed == "":
		return nil, ""
	case f.Kind == Text:
		return rawjson.Quote(values[0]), ""
	case f.Kind == Words:
		return rawjson.MustMarshal(strings.Fields(strings.ReplaceAll(trimmed, ",", " "))), ""
	case f.Kind == Number:
		return f.encodeNumber(trimmed)
	case f.Kind == Headers:
		return encodeHeaders(trimmed)
	case f.Kind == JSON && json.Valid([]byte(trimmed)):
		return json.RawMessage(trimmed), ""
	case f.Kind == JSON:
		want = "valid JSON"
	}
	return rawjson.Quote(trimmed), want
}

// whole reports whether a number is a count. Only amounts, and values in a larger unit, have fractions.
func (f Field) whole() bool { return f.Unit <= 1 && !strings.HasSuffix(f.Name, "_usd") }

func (f Field) encodeNumber(text string) (value json.RawMessage, want string) {
	n, err := strconv.ParseFloat(text, 64)
	if f.Unit > 1 {
		n = math.Round(n * f.Unit)
	}
	invalid := err != nil || math.IsNaN(n) || math.IsInf(n, 0)

	switch {
	case grouped.MatchString(text):
		return rawjson.Quote(text), "unambiguous: write " + strings.Replace(text, ".", "", 1) + " or " + text + "0"
	case f.whole() && (invalid || n != math.Trunc(n)):
		return rawjson.Quote(text), "a whole number such as 10, without a unit or a comma"
	case invalid:
		return rawjson.Quote(text), "a number such as 1000 or 0.25, without a unit or a comma"
	}
	return rawjson.MustMarshal(n), ""
}

func encodeHeaders(text string) (value json.RawMessage, want string) {
	headers := make(map[string]string)
	for line := range strings.Lines(text) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), ":"); value != "" {
			headers[textproto.CanonicalMIMEHeaderKey(strings.TrimSpace(name))] = strings.TrimSpace(value)
		} else if name != "" {
			want = "lines of NAME: VALUE"
		}
	}
	return rawjson.MustMarshal(headers), want
}
