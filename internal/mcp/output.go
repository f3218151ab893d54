package mcp

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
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
	Content    contents        `json:"content"`
	Structured json.RawMessage `json:"structuredContent"`
}

// maxParts is how many parts of a result are read. An output has no room for so many, so the result
// is cut in any case.
const maxParts = 25_000

// contents are the first maxParts parts of a result.
type contents []*content

// UnmarshalJSON implements json.Unmarshaler.
func (c *contents) UnmarshalJSON(raw []byte) error {
	d := json.NewDecoder(bytes.NewReader(raw))
	start, err := d.Token()
	if err != nil || start == nil {
		return err
	}
	if start != json.Delim('[') {
		return errors.New("mcp: the content of a result must be a list")
	}

	for d.More() && len(*c) < maxParts {
		next := new(content)
		if err := d.Decode(next); err != nil {
			return err
		}
		*c = append(*c, next)
	}
	return nil
}

// content is a part of a result.
type content struct {
	Type string `json:"type"`
	contentBody
	Resource *contentBody `json:"resource"`
}

// contentBody is what a part has itself, or in the resource that it embeds.
type contentBody struct {
	Text        string `json:"text"`
	Data        string `json:"data"`
	Blob        string `json:"blob"`
	MIMEType    string `json:"mimeType"`
	URI         string `json:"uri"`
	Name        string `json:"name"`
	Description string `json:"description"`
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
	all = make([]part, 0, len(r.Content)+1)
	for _, sent := range r.Content {
		p := part{Type: sent.Type}
		if sent.Type == "resource_link" {
			p.Type = "link"
		}
		c := cmp.Or(sent.Resource, &sent.contentBody)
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
	repeated := repeatedTexts(all, structured)
	repeated[""] = true
	all = slices.DeleteFunc(all, func(p part) bool { return p.Type == "text" && repeated[p.Text] })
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
