package policy

import (
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model"
)

// replacer replaces the placeholders in the texts of a request. A run repeats its history in each
// request, so the results are cached by the text and by what replaces its placeholders.
type replacer struct {
	memo    *memo.Memo
	replace func(name string, inJSON bool) (string, bool)
	scratch []byte
}

type (
	namesKey    struct{}
	replacedKey [sha256.Size]byte
)

func (r *replacer) inText(text string, inJSON bool) string {
	names := memo.Text(r.memo, namesKey{}, text, func() []string { return placeholderNames(text) })
	if len(names) == 0 {
		return text
	}

	return memo.Text(r.memo, r.key(names, inJSON), text, func() string { return r.apply(text, inJSON) })
}

func (r *replacer) inDocument(document json.RawMessage) json.RawMessage {
	names := memo.Bytes(r.memo, namesKey{}, document, func() []string {
		if !MayHavePlaceholder(document) {
			return nil
		}
		return placeholderNames(string(document))
	})
	if len(names) == 0 {
		return document
	}

	return memo.Bytes(r.memo, r.key(names, true), document, func() json.RawMessage {
		return json.RawMessage(r.apply(string(document), true))
	})
}

func (r *replacer) apply(text string, inJSON bool) string {
	return replacePlaceholders(text, func(name string) (string, bool) { return r.replace(name, inJSON) })
}

// key identifies the replacements of the named placeholders.
func (r *replacer) key(names []string, inJSON bool) replacedKey {
	all := r.scratch[:0]
	for _, name := range names {
		replacement, replaced := r.replace(name, inJSON)
		all = strconv.AppendBool(all, replaced)
		all = strconv.AppendQuote(all, replacement)
	}

	r.scratch = all
	return sha256.Sum256(all)
}

// placeholderNames returns the name of each placeholder in a text once, in the order of their first use.
func placeholderNames(text string) (names []string) {
	met := map[string]bool{}
	replacePlaceholders(text, func(name string) (string, bool) {
		if !met[name] {
			met[name] = true
			names = append(names, name)
		}
		return "", false
	})
	return names
}

// replaceInRequest returns a copy of req in which the placeholders are replaced as in replacePlaceholders.
// Thoughts stay as they are, because vendors sign them.
func replaceInRequest(req *model.ChatRequest, replace func(name string, inJSON bool) (string, bool)) *model.ChatRequest {
	r := replacer{memo: req.Memo, replace: replace}
	inText := func(text string) string { return r.inText(text, false) }
	inJSON := func(text string) string { return r.inText(text, true) }

	out := *req
	out.Messages = slices.Clone(req.Messages)
	for i := range out.Messages {
		m := &out.Messages[i]
		if m.Role == "tool" && strings.HasPrefix(m.Content, "{") {
			changeText(m, inJSON)
		} else {
			changeText(m, inText)
		}

		m.Commentary = changeAll(m.Commentary, inText)
		m.ToolCalls = slices.Clone(m.ToolCalls)
		for j := range m.ToolCalls {
			m.ToolCalls[j].Arguments = r.inDocument(m.ToolCalls[j].Arguments)
		}
	}

	out.Tools = slices.Clone(req.Tools)
	for i := range out.Tools {
		out.Tools[i].Description = inText(out.Tools[i].Description)
		out.Tools[i].InputSchema = r.inDocument(out.Tools[i].InputSchema)
	}

	out.Stop = changeAll(req.Stop, inText)
	out.ResponseFormat = r.inDocument(req.ResponseFormat)
	out.FinalFormat = r.inDocument(req.FinalFormat)
	return &out
}

// changeText changes the text of a message, block by block.
func changeText(m *model.Message, change func(string) string) {
	if m.Layout() == nil {
		m.Content = change(m.Content)
		m.Parts = nil
		return
	}

	var pieces []string
	size, copied := 0, 0
	add := func(piece string) {
		if piece != "" { // so that a single block isn't copied
			pieces = append(pieces, piece)
			size += len(piece)
		}
	}

	m.Parts = slices.Clone(m.Parts)
	for i, p := range m.Parts {
		if p.Kind != model.TextPart {
			continue
		}

		add(m.Content[copied:p.Start])
		m.Parts[i].Start = size
		add(change(m.Content[p.Start:p.End]))
		m.Parts[i].End = size
		copied = p.End
	}
	m.Content = strings.Join(pieces, "")
}

func changeAll(texts []string, change func(string) string) []string {
	texts = slices.Clone(texts)
	for i := range texts {
		texts[i] = change(texts[i])
	}
	return texts
}
