package responses

import (
	"encoding/json"
	"slices"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/turns"
)

// dialect is the format of the vendor states that this package writes.
const dialect = "openai-responses"

// keptItem is what a vendor state keeps of an output item. A reasoning item is kept whole. Of a
// message or a call only the id and the phase are: the rest is in the model.Message.
type keptItem struct {
	Type      string   `json:"type"`
	ID        string   `json:"id,omitempty"`
	Phase     string   `json:"phase,omitempty"`
	Encrypted string   `json:"encrypted_content,omitempty"`
	Summary   []string `json:"summary,omitempty"`
	Content   []string `json:"content,omitempty"` // the reasoning of open models, or commentary that is no part of the answer
}

// readKept decodes a block of a vendor state. The state may come from a client, so nothing but the
// members of keptItem ever reaches the server.
func readKept(m *memo.Memo, raw json.RawMessage) keptItem {
	type key struct{}
	return memo.Bytes(m, key{}, raw, func() (kept keptItem) {
		if json.Unmarshal(raw, &kept) != nil {
			return keptItem{}
		}
		return kept
	})
}

// replayable reports whether a reasoning item is complete in itself. With nothing but an id, the
// server would look for it in its store.
func (k *keptItem) replayable() bool { return k.Encrypted != "" || len(k.Content) > 0 }

func (k *keptItem) reasoning() inputItem {
	it := inputItem{Type: reasoningType, ID: k.ID, Encrypted: k.Encrypted, Summary: textParts("summary_text", k.Summary)}
	if len(k.Content) > 0 {
		it.Content = textParts("reasoning_text", k.Content)
	}
	return it
}

func textParts(kind string, texts []string) []part {
	parts := make([]part, len(texts))
	for i, text := range texts {
		parts[i] = part{Type: kind, Text: text}
	}
	return parts
}

// state returns what the server wants back of an answer, or nil if text and calls are all of it.
func state(items []*item) *model.VendorState {
	if !slices.ContainsFunc(items, func(it *item) bool { return it.kept.replayable() || it.kept.Phase != "" }) {
		return nil
	}
	var blocks []turns.Block
	for _, it := range items {
		kept := it.kept
		if it.shown == asReasoning {
			kept.Content = []string{it.text.String()}
		}
		own, _ := json.Marshal(kept) // it has only strings
		switch {
		case kept.replayable():
			blocks = append(blocks, turns.Block{Own: own})
		case it.call != nil:
			blocks = append(blocks, turns.Block{Own: own}, turns.Block{Call: true})
		case it.kept.Type == messageType && it.text.Len() > 0:
			blocks = append(blocks, turns.Block{Own: own}, turns.Block{Text: it.text.Len()})
		}
	}
	return turns.State(dialect, blocks)
}
