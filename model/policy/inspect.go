package policy

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

// Only the gateway has all that a model has read, including the texts of files. So it tells a run which
// placeholders are left in an answer, and whether the run's caller can restore them.

// Inspect implements model.PlaceholderRules.
func (*Rules) Inspect(req *model.ChatRequest, answer *model.Message) { inspect(nil, req, answer) }

// Inspect implements model.PlaceholderRules.
func (r *reversible) Inspect(req *model.ChatRequest, answer *model.Message) {
	r.mu.Lock()
	defer r.mu.Unlock()
	inspect(r.vault, req, answer)
}

func inspect(v *vault, req *model.ChatRequest, answer *model.Message) {
	inText := MayHavePlaceholder([]byte(answer.Content))
	if !inText && len(answer.ToolCalls) == 0 {
		return
	}

	// What only the model has written earlier isn't the caller's, however often it is repeated.
	sent := *req
	sent.Messages = slices.DeleteFunc(slices.Clone(req.Messages), func(m model.Message) bool { return m.Role == "assistant" })

	r := newRecogniser(v)
	buyer := r.addGiven(&sent)
	replaceInRequest(req, func(name string, _ bool) (string, bool) {
		r.add(name)
		return "", false
	})

	if inText {
		answer.Placeholder = r.inCall(rawjson.Quote(answer.Content), false)
	}

	for i := range answer.ToolCalls {
		call := &answer.ToolCalls[i]
		if !json.Valid(call.Arguments) {
			continue
		}

		call.Placeholder = r.inCall(call.Arguments, false)
		if kept := call.Placeholder; kept != nil && kept.Given && req.Buyer != nil {
			kept.Given = !buyer.KeepsPlaceholder(buyer.Arguments(call.Arguments, nil))
		}
	}
}

// addGiven adds the placeholders that a request has from its caller. The result restores them as a buyer
// will, but with made-up values. A seller can thus refuse what its buyer would, before a fee is due.
func (r *recogniser) addGiven(sent *model.ChatRequest) *PeerAnswers {
	v := newVault(nil)
	withValues := replaceInRequest(sent, func(name string, _ bool) (string, bool) {
		label, digest := splitName(name)
		if r.byDigest[digest] == "" && len(v.labels) < maxLabels {
			r.add(name)
			r.given[digest] = true

			value := strconv.Itoa(len(v.added)) + "value"
			v.insert(&hidden{Restored: model.Restored{Placeholder: "[" + name + "]", Value: value}, typ: label[:len(label)-1], escaped: value})
		}

		if h := v.byName[name]; h != nil {
			return h.Value, true
		}
		return "", false
	})

	return &PeerAnswers{vault: v, request: NewRequest(func() (texts []string) {
		for i := range withValues.Messages {
			texts = append(texts, withValues.Messages[i].Content)
		}
		return texts
	})}
}
