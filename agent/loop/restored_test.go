package loop_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/model"
)

// A model may call the fetch tool in a request that doesn't offer it, such as a schema correction.
// Policy has then restored the arguments, and the call must not be made.
func TestState_Step_restoredFetch(t *testing.T) {
	fetch := call(tool.HTTPFetch, `{"url":"https://example.com/?ann@example.com"}`)
	fetch.Restored = []model.Restored{{Placeholder: "[EMAIL_aaaaaaaaaaaa]", Value: "ann@example.com"}}
	w := newWorld(t, turn{calls: []model.ToolCall{fetch}}, said("done"))
	w.plan.Tools = append(w.plan.Tools, agent.Tool{ID: tool.HTTPFetch})
	if _, err := w.live(1); err != nil {
		t.Fatal(err)
	}
	w.whole()
	if told := w.request.Messages[3].Content; len(w.ran) > 0 || !strings.Contains(told, "placeholder") {
		t.Errorf("%d calls were made, and the model was told %s", len(w.ran), told)
	}
}
