package policy

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model"
)

// Rules is a compiled ruleset. It implements model.Rules and is safe for concurrent use.
type Rules struct {
	id      string
	source  Ruleset
	in, out compiled
	limits  Limits
	// noFiles refuses calls with images and PDFs.
	noFiles bool
	// reportOnly: the outcome says what would have been done, and nothing is.
	reportOnly bool
	// reversible: Engine.Rules wraps the rules for each call. Their own methods write marks.
	reversible bool
}

var (
	_ model.Rules     = (*Rules)(nil)
	_ model.FileRules = (*Rules)(nil)
)

// ReasonRedacted is the reason given if something was redacted.
const ReasonRedacted = "policy_redacted"

// allowed is the outcome of a call that passes unchanged. Outcomes are read-only, so it can be shared.
var allowed = model.PolicyOutcome{Decision: model.Allowed, Reasons: []string{}, Redactions: []model.Redaction{}}

// foundPrefix begins the reasons of a ruleset that only reports, followed by the type of what was found.
const foundPrefix = "found:"

// report returns the outcome of a ruleset that only reports.
func report(o model.PolicyOutcome) model.PolicyOutcome {
	if o.Decision == model.Allowed {
		return o
	}
	reported := model.PolicyOutcome{Decision: model.Allowed, Reasons: []string{}, Redactions: []model.Redaction{}}
	for _, r := range o.Redactions {
		reported.Reasons = appendNew(reported.Reasons, foundPrefix+r.Type)
	}
	for _, reason := range o.Reasons {
		if isDenial(reason) {
			reported.Reasons = appendNew(reported.Reasons, reason)
		}
	}
	return reported
}

// Limits implements model.Rules.
func (r *Rules) Limits() model.TokenLimits {
	return model.TokenLimits{MaxInput: r.limits.MaxInputTokens, MaxOutput: r.limits.MaxOutputTokens}
}

// pass applies the rules of one direction to the fields of one call and collects the results.
type pass struct {
	rules      *compiled
	redactions []model.Redaction
	denied     []string
	label      string     // name of the JSON member whose value is being looked at
	value      bool       // that value is a number
	vault      *vault     // set if values are replaced by placeholders instead of marks
	exact      bool       // a JSON text changes only where it has values, even if it is then no longer valid
	memo       *memo.Memo // has the results for fields of earlier requests; may be nil
	tally      *tally     // may be nil
}

// text returns s with all redactions applied.
func (p *pass) text(s string, path func() string) string {
	if !p.tally.allows(0) {
		return s
	}

	scan := scanner{rules: p.rules, label: p.label, value: p.value, tally: p.tally}
	// A placeholder gets no quotes in place of a JSON number, so that restoring it gives the same text.
	scan.verbatim = p.vault != nil
	scan.scan(s)
	if !p.tally.keep(len(scan.denied), "") {
		return s
	}

	p.denied = append(p.denied, scan.denied...)
	changed, found := scan.take(), scan.redactions
	if p.vault != nil {
		changed, found = p.vault.conceal(s, found, p.tally)
	}
	if len(found) == 0 {
		return s
	}
	at := path()
	if !p.tally.keep(len(found), at) {
		return s
	}
	for i := range found {
		found[i].Path = at
	}
	p.redactions = append(p.redactions, found...)
	return changed
}

func (p *pass) outcome(policyID string) (model.PolicyOutcome, error) {
	if len(p.redactions) == 0 && len(p.denied) == 0 {
		return allowed, nil
	}
	o := model.PolicyOutcome{Decision: model.Redacted, Reasons: []string{}, Redactions: p.redactions}
	if len(p.redactions) == 0 {
		o.Redactions = []model.Redaction{}
	} else {
		o.Reasons = append(o.Reasons, ReasonRedacted)
	}
	if len(p.denied) == 0 {
		return o, nil
	}
	o.Decision, o.Reasons = model.Blocked, nil
	for _, name := range p.denied {
		o.Reasons = appendNew(o.Reasons, denyPrefix+name)
	}
	return o, blocked(policyID, o.Reasons)
}

func blocked(policyID string, reasons []string) error {
	return fault.New(fault.PolicyBlocked,
		"The ruleset %q does not allow this content (%s); remove the content, or contact a tenant administrator.",
		policyID, strings.Join(reasons, ", ")).
		With("policy_id", policyID).With("reasons", reasons)
}

// ReasonFiles is the reason given if a call was blocked because of its images or PDFs.
const ReasonFiles = "files"

// Files implements model.FileRules.
func (r *Rules) Files() (model.PolicyOutcome, error) {
	if !r.noFiles || r.reportOnly {
		return allowed, nil
	}
	return model.PolicyOutcome{Decision: model.Blocked, Reasons: []string{ReasonFiles}, Redactions: []model.Redaction{}},
		fault.New(fault.PolicyBlocked,
			"The ruleset %q blocks images and PDFs because it can't scan them; remove them, or ask a tenant administrator to "+
				"set \"files: allow\" in the ruleset.", r.id).
			With("policy_id", r.id).With("reasons", []string{ReasonFiles})
}

func appendNew(list []string, s string) []string {
	for _, have := range list {
		if have == s {
			return list
		}
	}
	return append(list, s)
}

// Texts implements model.Rules.
func (r *Rules) Texts(texts []string, path string) ([]string, model.PolicyOutcome, error) {
	return r.texts(&pass{rules: &r.in}, texts, path)
}

func (r *Rules) texts(p *pass, texts []string, path string) ([]string, model.PolicyOutcome, error) {
	changed := texts
	for i, text := range texts {
		got := p.text(text, func() string {
			if len(texts) == 1 {
				return path
			}
			return path + "[" + strconv.Itoa(i) + "]"
		})
		if len(got) != len(text) || got != text {
			if &changed[0] == &texts[0] {
				changed = append([]string(nil), texts...)
			}
			changed[i] = got
		}
	}
	if err := p.tally.end(); err != nil {
		return nil, allowed, err
	}

	o, err := p.outcome(r.id)
	if r.reportOnly {
		return texts, report(o), nil
	}
	return changed, o, err
}

// Request implements model.Rules.
func (r *Rules) Request(req *model.ChatRequest) (*model.ChatRequest, model.PolicyOutcome, error) {
	return r.request(&pass{rules: &r.in}, req)
}

func (r *Rules) request(p *pass, req *model.ChatRequest) (*model.ChatRequest, model.PolicyOutcome, error) {
	out := *req
	p.memo = req.Memo
	if p.vault == nil {
		p.messages(req, &out)
		p.settings(req, &out)
	} else { // in the order of a prompt, so that no part depends on the values in a later one
		p.settings(req, &out)
		p.messages(req, &out)
	}
	if err := p.tally.end(); err != nil {
		return &model.ChatRequest{}, allowed, err
	}

	o, err := p.outcome(r.id)
	if r.reportOnly {
		return req, report(o), nil
	}
	if len(p.redactions) == 0 {
		return req, o, err
	}
	return &out, o, err
}

// messages redacts the messages of req in out, which is a shallow copy of it.
func (p *pass) messages(req, out *model.ChatRequest) {
	owned := false // out.Messages is a copy
	for i := range req.Messages {
		before := len(p.redactions)
		m := p.message(req.Messages[i], func() string { return "input.messages[" + strconv.Itoa(i) + "]" })
		if len(p.redactions) == before {
			continue
		}
		if !owned {
			out.Messages, owned = append([]model.Message(nil), req.Messages...), true
		}
		out.Messages[i] = m
	}
}

// settings is like messages, for the tools, the stop sequences and the response format.
func (p *pass) settings(req, out *model.ChatRequest) {
	if len(req.Tools) > 0 {
		out.Tools = p.tools(req.Tools)
		for i := range req.Tools {
			if req.Tools[i].Name == req.ToolChoice {
				out.ToolChoice = out.Tools[i].Name
			}
		}
	}
	for i, stop := range req.Stop {
		if got := p.text(stop, func() string { return "generation.stop[" + strconv.Itoa(i) + "]" }); got != stop {
			out.Stop = append([]string(nil), out.Stop...)
			out.Stop[i] = got
		}
	}
	if req.PromptCacheKey != "" {
		out.PromptCacheKey = p.text(req.PromptCacheKey, func() string { return "prompt_cache_key" })
	}
	out.FinalFormat = p.jsonField(req.FinalFormat, func() string { return "response_format" })
	out.ResponseFormat = p.jsonField(req.ResponseFormat, func() string { return "response_format" })
}

// message returns m with all redactions applied. It copies the tool calls instead of modifying them in place.
func (p *pass) message(m model.Message, path func() string) model.Message {
	if p.vault != nil {
		p.recall(m.Restored)
		m.Restored = nil
	}
	earlier := len(p.redactions)
	m.Content = p.field(m.Content, m.Role == "tool", func() string { return path() + ".content" })
	if len(m.Parts) > 0 && len(p.redactions) > earlier {
		m.Parts = model.ShiftParts(m.Parts, p.redactions[earlier:])
	}
	m.Commentary = slices.Clone(m.Commentary)
	for i, text := range m.Commentary {
		m.Commentary[i] = p.field(text, false, func() string { return path() + ".commentary[" + strconv.Itoa(i) + "]" })
	}
	if m.Reasoning != "" {
		sent := m.Reasoning
		m.Reasoning = p.field(sent, false, func() string { return path() + ".reasoning_content" })
		if m.Vendor != nil && m.Vendor.Quotes && m.Reasoning != sent {
			m.Vendor = nil
		}
	}
	if m.Vendor != nil && m.Vendor.Untrusted && !p.cleanState(m.Vendor.Data, func() string { return path() + ".vendor_state" }) {
		m.Vendor = nil
	}
	if m.Name != "" {
		m.Name = p.field(m.Name, false, func() string { return path() + ".name" })
	}
	for i, f := range m.Files {
		name := p.field(f.Name, false, func() string { return path() + ".files[" + strconv.Itoa(i) + "].name" })
		if name == f.Name {
			continue
		}
		m.Files = append([]model.File(nil), m.Files...)
		m.Files[i].Name = name
	}
	owned := false
	for i, call := range m.ToolCalls {
		before := len(p.redactions)
		if p.vault != nil {
			p.recall(call.Restored)
			call.Restored = nil
		}
		at := func() string { return path() + ".tool_calls[" + strconv.Itoa(i) + "]" }
		call.Name = p.field(call.Name, false, func() string { return at() + ".name" })
		call.Arguments = p.jsonField(call.Arguments, func() string { return at() + ".arguments" })
		if len(p.redactions) == before {
			continue
		}
		if !owned {
			m.ToolCalls, owned = append([]model.ToolCall(nil), m.ToolCalls...), true
		}
		m.ToolCalls[i] = call
	}
	return m
}

func (p *pass) tools(tools []model.Tool) []model.Tool {
	before := len(p.redactions)
	out := append([]model.Tool(nil), tools...)
	for i := range out {
		path := func(member string) func() string {
			return func() string { return "input.tools[" + strconv.Itoa(i) + "]." + member }
		}
		out[i].Name = p.field(out[i].Name, false, path("name"))
		out[i].Description = p.field(out[i].Description, false, path("description"))
		out[i].InputSchema = p.jsonField(out[i].InputSchema, path("input_schema"))
	}
	if len(p.redactions) == before {
		return tools
	}
	return out
}

// Answer implements model.Rules.
func (r *Rules) Answer(m model.Message) (model.Message, model.PolicyOutcome, error) {
	p := pass{rules: &r.out}
	changed := p.message(m, func() string { return "output.message" })
	o, err := p.outcome(r.id)
	switch {
	case r.reportOnly:
		return m, report(o), nil
	case err != nil:
		return model.Message{Role: m.Role}, o, err
	case slices.ContainsFunc(changed.ToolCalls, r.marked):
		o.Reasons = append(slices.Clip(o.Reasons), model.ReasonMarkedCall)
	}
	return changed, o, nil
}

// opaqueMembers are the members in which vendors keep signatures and encrypted thoughts. Their values
// are random, so a detector would match one now and then.
var opaqueMembers = []string{
	"signature", "thought_signature", "thoughtSignature", "encrypted_content", "redactedContent", "data",
}

// minOpaque is the length of the shortest value that passes for a signature.
const minOpaque = 40

// cleanState scans the names and values in a vendor state, apart from the opaque ones, and reports
// whether there is nothing to redact. A state can't be redacted in part, because it is signed.
func (p *pass) cleanState(state json.RawMessage, path func() string) bool {
	before := len(p.redactions)
	decoder := json.NewDecoder(bytes.NewReader(state))
	decoder.UseNumber()
	for previous := ""; len(p.redactions) == before; {
		token, err := decoder.Token()
		text := ""
		switch token := token.(type) {
		case string:
			text = token
		case json.Number:
			text = token.String()
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				p.field(string(state), false, path)
			}
			return len(p.redactions) == before
		}
		if text != "" && !isOpaque(previous, text) {
			p.field(text, true, path)
		}
		previous = text
	}
	return false
}

// isOpaque reports whether a member is a signature or ciphertext in base64.
func isOpaque(name, value string) bool {
	return len(value) >= minOpaque && slices.Contains(opaqueMembers, name) && !strings.ContainsFunc(value, notBase64)
}

func notBase64(r rune) bool {
	return !('a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || strings.ContainsRune("+/-_=", r))
}
