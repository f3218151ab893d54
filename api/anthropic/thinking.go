package anthropic

import (
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/turns"
)

// A vendor may want state back with the next call (model.VendorState), whatever its format is. The
// state travels in the opaque members that clients return unchanged: the signature of a thinking
// block, or the data of a redacted_thinking block. ownPrefix marks such a value; alone, it is the
// signature of a block without state.
const ownPrefix = "agentos:"

// nativeDialect is the format of the state that backends of the kind anthropic read.
const nativeDialect = "anthropic"

// signatureOf returns the value that carries a vendor's state, which may be nil.
func signatureOf(state *model.VendorState) string {
	if state == nil {
		return ownPrefix
	}
	return ownPrefix + base64.RawURLEncoding.EncodeToString(rawjson.MustMarshal(state))
}

// thoughts collects the thinking blocks of an assistant message.
type thoughts struct {
	texts []string
	own   *model.VendorState // from a value with ownPrefix
	// native has the order of all blocks, and those that Anthropic itself has signed.
	native []turns.Block
}

func (t *thoughts) noteText(size int) {
	if size > 0 {
		t.native = append(t.native, turns.Block{Text: size})
	}
}

func (t *thoughts) noteCall() { t.native = append(t.native, turns.Block{Call: true}) }

func (t *thoughts) addThinking(text, signature string) {
	t.texts = append(t.texts, text)
	if signature != "" && !t.readOwn(signature) {
		t.native = append(t.native, turns.Block{Own: rawjson.MustMarshal(thinkingBlock{"thinking", text, signature})})
	}
}

func (t *thoughts) addRedacted(data string) {
	if !t.readOwn(data) {
		t.native = append(t.native, turns.Block{Own: rawjson.MustMarshal(redactedBlock{"redacted_thinking", data})})
	}
}

// readOwn reports whether value comes from a node, and keeps its state. A damaged state is left out,
// like that of another vendor.
func (t *thoughts) readOwn(value string) bool {
	encoded, ok := strings.CutPrefix(value, ownPrefix)
	if !ok {
		return false
	}
	var v model.VendorState
	raw, err := base64.RawURLEncoding.DecodeString(encoded)
	if err == nil && json.Unmarshal(raw, &v) == nil && v.Dialect != "" && len(v.Data) > 0 {
		t.own = &v
	}
	return true
}

// result returns what the model thought, and the state for its vendor.
func (t *thoughts) result() (reasoning string, state *model.VendorState) {
	reasoning = strings.Join(t.texts, "")
	switch {
	case t.own != nil:
		return reasoning, t.own
	case slices.ContainsFunc(t.native, func(b turns.Block) bool { return b.Own != nil }):
		return reasoning, &model.VendorState{Dialect: nativeDialect, Data: rawjson.MustMarshal(t.native), Quotes: true}
	case reasoning != "": // services that want their reasoning back get the text
		return reasoning, &model.VendorState{Dialect: openai.FromClient, Data: json.RawMessage("{}")}
	}
	return "", nil
}
