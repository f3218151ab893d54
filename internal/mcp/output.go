package mcp

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/internal/truncate"
)

// maxFailure limits the text of a failure that a tool reports, in bytes.
const maxFailure = 4 << 10

// callResult is the result of tools/call as a server sends it.
type callResult struct {
	ResultType string          `json:"resultType"`
	IsError    bool            `json:"isError"`
	Content    []content       `json:"content"`
	Structured json.RawMessage `json:"structuredContent"`
}

// content is a part of a result, or the resource that a part embeds.
type content struct {
	Type        string   `json:"type"`
	Text        string   `json:"text"`
	Data        string   `json:"data"`
	Blob        string   `json:"blob"`
	MIMEType    string   `json:"mimeType"`
	URI         string   `json:"uri"`
	Name        string   `json:"name"`
	Description string   `json:"description"`
	Resource    *content `json:"resource"`
}

// part is a part of an output that isn't a single value. Binary data is only described, since it
// means nothing to a model as text.
type part struct {
	Type        string          `json:"type"`
	Text        string          `json:"text,omitempty"`
	URI         string          `json:"uri,omitempty"`
	Name        string          `json:"name,omitempty"`
	Description string          `json:"description,omitempty"`
	MIMEType    string          `json:"mime_type,omitempty"`
	Bytes       int             `json:"bytes,omitempty"`
	Value       json.RawMessage `json:"value,omitempty"`
}

func decodeResult(raw *json.RawMessage) (r callResult, ok bool) {
	ok = raw != nil && present(*raw) && json.Unmarshal(*raw, &r) == nil
	return r, ok
}

// parts returns the parts of a result and its images. Structured content comes last, and replaces
// the texts that only repeat it.
func (r *callResult) parts() (all []part, images [][]byte) {
	binary := make(map[string]int) // sizes, by base64 text
	for _, c := range r.Content {
		p := part{Type: c.Type}
		if c.Type == "resource_link" {
			p.Type = "link"
		}
		if c.Resource != nil {
			c = *c.Resource
		}
		p.Text, p.URI, p.Name, p.Description, p.MIMEType = c.Text, c.URI, c.Name, c.Description, c.MIMEType
		if encoded := cmp.Or(c.Data, c.Blob); encoded != "" {
			data, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "=\r\n"))
			p.Bytes, binary[encoded] = len(data), len(data)
			if err == nil && strings.HasPrefix(c.MIMEType, "image/") {
				images = append(images, data)
			}
		}
		all = append(all, p)
	}
	if !present(r.Structured) {
		return all, images
	}
	structured := compact(r.Structured)
	known := make(map[string]bool)
	collect(known, decodeValue(structured), 2)
	all = slices.DeleteFunc(all, func(p part) bool {
		return p.Type == "text" && (p.Text == "" || known[p.Text] || json.Valid([]byte(p.Text)) && known[canonical(decodeValue([]byte(p.Text)))])
	})
	return append(all, part{Type: "structured", Value: withoutBinary(structured, binary)}), images
}

// success returns the result of a successful call.
func (r *callResult) success() (result Result, err error) {
	var all []part
	switch all, result.Images = r.parts(); {
	case len(all) == 0:
		result.Output = json.RawMessage("null")
	case len(all) == 1 && all[0].Value != nil:
		result.Output = all[0].Value
	case len(all) > 1 || all[0].Type != "text":
		result.Output, err = rawjson.Marshal(all)
	case json.Valid([]byte(all[0].Text)):
		result.Output = json.RawMessage(all[0].Text)
	default:
		result.Output = rawjson.Quote(all[0].Text)
	}
	return result, err
}

// failure returns the reason of a failed call.
func (r *callResult) failure() string {
	var texts []string
	all, _ := r.parts()
	for _, p := range all {
		if text := cmp.Or(p.Text, string(p.Value), p.URI); text != "" {
			texts = append(texts, text)
		}
	}
	text := strings.ToValidUTF8(strings.Join(texts, "\n"), "\uFFFD")
	if text == "" {
		return "The tool failed without an error message."
	}
	return truncate.WithEllipsis(text, maxFailure)
}

// collect adds the canonical forms of v and of its members, down to depth. Servers repeat
// structured content as text in whole, without its wrapping object, or element by element.
func collect(known map[string]bool, v any, depth int) {
	if known[canonical(v)] = true; depth == 0 {
		return
	}
	switch v := v.(type) {
	case map[string]any:
		for _, member := range v {
			collect(known, member, depth-1)
		}
	case []any:
		for _, element := range v {
			collect(known, element, depth-1)
		}
	}
}

// canonical returns a string as it is, and any other value as JSON with sorted members.
func canonical(v any) string {
	if s, ok := v.(string); ok {
		return s
	}
	raw, _ := json.Marshal(v) // it was decoded from JSON
	return string(raw)
}

// decodeValue decodes valid JSON without rounding its numbers.
func decodeValue(raw []byte) (v any) {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	_ = d.Decode(&v)
	return v
}

// withoutBinary replaces the strings in valid JSON that are keys of binary by their sizes.
func withoutBinary(raw json.RawMessage, binary map[string]int) json.RawMessage {
	if len(binary) == 0 {
		return raw
	}
	var out json.RawMessage
	copied := 0
	for token := range rawjson.Tokens(raw) {
		if token.Kind != '"' {
			continue
		}
		if size, ok := binary[strictjson.Unquote(raw[token.From:token.To])]; ok {
			out, copied = fmt.Appendf(append(out, raw[copied:token.From]...), `"(%d bytes)"`, size), token.To
		}
	}
	return append(out, raw[copied:]...)
}

// present reports whether a member was sent with a value other than null.
func present(raw json.RawMessage) bool { return len(raw) > 0 && string(raw) != "null" }

// compact returns valid JSON without insignificant space.
func compact(raw json.RawMessage) json.RawMessage {
	var b bytes.Buffer
	_ = json.Compact(&b, raw)
	return b.Bytes()
}
