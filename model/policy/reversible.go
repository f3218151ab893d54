package policy

import (
	"slices"
	"strings"
	"sync"

	"github.com/nexixai/agentos/model"
)

// ReasonRestored is the reason given if a placeholder in the answer was replaced by its value.
const ReasonRestored = "policy_restored"

// FetchTool is the tool in whose arguments nothing is restored: the model chooses where they go,
// and a page that it has read may have told it to.
const FetchTool = "tool.http.fetch"

// reversible applies a reversible ruleset to one call. It restores only the values that it has
// replaced itself, so a placeholder from anywhere else stays text.
type reversible struct {
	*Rules
	load model.RedactionLoad // may be nil

	mu    sync.Mutex
	vault *vault
	tools []model.Tool // as the model sees them
	buyer *buyerView   // nil unless the answer goes to a buyer
	asked *Request     // has the caller's own messages
}

var _ model.ReversibleRules = (*reversible)(nil)

// Reversible implements model.ReversibleRules.
func (*reversible) Reversible() {}

// Texts implements model.Rules.
func (r *reversible) Texts(texts []string, path string) ([]string, model.PolicyOutcome, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.texts(&pass{rules: &r.in, vault: r.vault, tally: newTally(r.load)}, texts, path)
}

// Request implements model.Rules.
func (r *reversible) Request(req *model.ChatRequest) (*model.ChatRequest, model.PolicyOutcome, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	out, outcome, err := r.request(&pass{rules: &r.in, vault: r.vault, tally: newTally(r.load)}, req)
	if len(out.Tools) > 0 {
		r.tools = out.Tools
	}
	if req.Buyer != nil {
		r.buyer = newBuyerView(*req.Buyer, r.vault)
	}

	r.asked = NewRequest(func() []string { return callersTexts(req.Messages) })
	return out, outcome, err
}

// callersTexts returns the messages that no model has written. A tool's result doesn't count either,
// because many tools repeat what the model has sent them.
func callersTexts(messages []model.Message) (texts []string) {
	for i := range messages {
		m := &messages[i]
		isSummary := len(m.Restored) > 0
		if (m.Role == "user" || m.Role == "system") && !isSummary {
			texts = append(texts, m.Content)
		}
	}
	return texts
}

// restorer returns the restorer of an answer's text.
func (r *reversible) restorer() restorer {
	return restorer{vault: r.vault, guard: r.imageGuard, request: r.asked, buyer: r.buyer}
}

// Answer implements model.Rules. The rules for answers see the restored text. Thoughts keep their
// placeholders, because vendors sign them and want them back unchanged.
func (r *reversible) Answer(m model.Message) (model.Message, model.PolicyOutcome, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	var written []model.Redaction
	if r.buyer != nil {
		m, written = r.redactWritten(m)
	}

	restore := r.restorer()
	changeText(&m, func(block string) string { return restore.push(block, true) })
	m.Restored = r.withTypes(restore.take())

	m.Commentary = changeAll(m.Commentary, restore.whole)
	restore.take()

	restore.guard = nil // a tool gets its values also in an address
	m.ToolCalls = slices.Clone(m.ToolCalls)
	for i := range m.ToolCalls {
		if call := &m.ToolCalls[i]; r.restoresInto(call.Name) {
			restore.buyer = r.viewFor(call.Name)
			call.Arguments = restore.arguments(call.Arguments, r.tool(call.Name).InputSchema)
			call.Restored = r.withTypes(restore.take())
		}
	}
	if err := restore.err(); err != nil {
		return model.Message{Role: m.Role}, allowed, err
	}
	m, outcome, err := r.Rules.Answer(m)
	if err == nil {
		outcome = withRedactions(outcome, written)
	}
	if err == nil && restore.any {
		outcome.Reasons = append(slices.Clip(outcome.Reasons), ReasonRestored)
	}
	return m, r.withUnrestored(outcome, &m), err
}

// withUnrestored returns an outcome that also says which placeholders are left in an answer.
func (r *reversible) withUnrestored(o model.PolicyOutcome, m *model.Message) model.PolicyOutcome {
	left := newRecogniser(r.vault)
	o.Unrestored = left.count(m.Content)
	for _, text := range m.Commentary {
		o.Unrestored += left.count(text)
	}

	for _, call := range m.ToolCalls {
		if left.count(string(call.Arguments)) > 0 {
			o.Reasons = appendNew(slices.Clip(o.Reasons), model.ReasonMarkedCall)
		}
	}
	return o
}

// tool returns the offered tool with this name, or the zero value.
func (r *reversible) tool(name string) model.Tool {
	if i := slices.IndexFunc(r.tools, func(t model.Tool) bool { return t.Name == name }); i >= 0 {
		return r.tools[i]
	}
	return model.Tool{}
}

// restoresInto reports whether a call of the named tool gets values. Callers correct misspelt
// names, so where FetchTool is offered, any name that wasn't offered may turn out to be its.
func (r *reversible) restoresInto(name string) bool {
	if t := r.tool(name); t.Name != "" {
		return !fetches(t)
	}
	return !slices.ContainsFunc(r.tools, fetches)
}

func fetches(t model.Tool) bool { return t.ID == FetchTool || t.Name == FetchTool }

// Stream implements model.Rules.
func (r *reversible) Stream() model.Filter {
	next := r.filter(r.Answer)
	next.args.vault = r.vault
	restoring := &restoringFilter{rules: r, restore: r.restorer(), next: next}
	if r.buyer == nil {
		return restoring
	}

	// Answer gets the tool calls and the commentary from the second filter.
	unchanged := func(m model.Message) (model.Message, model.PolicyOutcome, error) { return m, allowed, nil }
	return filterPair{r.writtenRules().filter(unchanged), restoring}
}

// restoringFilter restores the text of a stream before the rules for answers see it.
type restoringFilter struct {
	rules   *reversible
	restore restorer
	next    model.Filter
	newPart bool // waits for a text that isn't held back
}

// Push implements model.Filter.
func (f *restoringFilter) Push(d model.Delta, emit func(model.Delta) error) error {
	if d.NewPart || d.ToolCall != nil || d.Commentary != "" { // a placeholder doesn't go on in another block
		if err := f.push(model.Delta{}, true, emit); err != nil {
			return err
		}
	}
	return f.push(d, false, emit)
}

// Close implements model.Filter.
func (f *restoringFilter) Close(whole bool, emit func(model.Delta) error) error {
	if err := f.push(model.Delta{}, true, emit); err != nil {
		return err
	}
	return f.next.Close(whole, emit)
}

func (f *restoringFilter) push(d model.Delta, final bool, emit func(model.Delta) error) error {
	f.rules.mu.Lock()
	d.Text = f.restore.push(d.Text, final)
	f.rules.mu.Unlock()
	if err := f.restore.err(); err != nil {
		return err
	}
	begins := f.newPart || d.NewPart
	d.NewPart, f.newPart = begins && d.Text != "", begins && d.Text == ""
	return f.next.Push(d, emit)
}

// recall makes the values known that were restored in an earlier answer, as far as the rules still
// redact them. The message in which they were found may have been trimmed from the history since.
func (p *pass) recall(restored []model.Restored) {
	for _, r := range restored {
		for _, typ := range p.rules.types {
			label, _, _ := strings.CutLast(r.Placeholder, "_")
			if r.Value != "" && label+"_" == "["+labelOf(typ) && !p.rules.allow.has(r.Value) {
				p.vault.add(typ, r.Value)
			}
		}
	}
}
