package model

import (
	"context"
	"slices"
	"strings"
)

// Storable returns req as it may be kept for a later call: without what the caller's policy removes.
// A reversible policy removes nothing here, because a later call needs the values to restore them.
// passed is the outcome of req's own direct call, which saves a second scan; it may be nil.
func (g *Gateway) Storable(ctx context.Context, caller Caller, req *ChatRequest, passed *PolicyOutcome) (*ChatRequest, error) {
	files := slices.ContainsFunc(req.Messages, hasFiles)
	if passed != nil && !files && !slices.ContainsFunc(passed.Redactions, func(r Redaction) bool { return !r.inAnswer() }) {
		return req, nil
	}
	rules, err := g.RulesOf(ctx, caller)
	if err != nil {
		return nil, err
	}
	screened, _, err := rules.Request(req)
	if err != nil {
		return nil, err
	}
	if _, reversible := rules.(ReversibleRules); reversible {
		screened = req
	}
	if !files {
		return screened, nil
	}
	copied := *screened
	copied.Messages = slices.Clone(screened.Messages)
	for i := range copied.Messages {
		m := &copied.Messages[i]
		if m.Files, err = g.storableFiles(ctx, caller.Tenant.ID, rules, m.Files); err != nil {
			return nil, err
		}
	}
	return &copied, nil
}

// storableFiles redacts the inline texts among files, and removes the other inline files if the rules refuse them.
// Of an Office file, only the text is kept.
func (g *Gateway) storableFiles(ctx context.Context, tenantID string, rules Rules, files []File) (kept []File, err error) {
	_, reversible := rules.(ReversibleRules)
	for _, f := range files {
		if f.Inline() {
			if f, err = g.describeFile(ctx, tenantID, f); err != nil {
				return nil, err
			}
		}

		switch {
		case !f.Inline():
		case f.Input() == "":
			texts, _, err := rules.Texts([]string{string(f.Data)}, "files")
			if err != nil {
				return nil, err
			}
			if !reversible {
				f.SetData([]byte(texts[0]))
			}
		case refusesFiles(rules):
			continue
		}
		kept = append(kept, f)
	}
	return kept, nil
}

func refusesFiles(rules Rules) bool {
	r, ok := rules.(FileRules)
	if !ok {
		return false
	}
	_, err := r.Files()
	return err != nil
}

func (r Redaction) inAnswer() bool { return strings.HasPrefix(r.Path, "output") }

// ReturnableState returns the vendor's state of the answer, or nil if it has words that policy removed.
func (r *ChatResult) ReturnableState() *VendorState {
	if slices.ContainsFunc(r.PolicyOutcome.Redactions, Redaction.inAnswer) {
		return nil
	}
	return r.Message.Vendor
}
