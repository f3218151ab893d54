package openai_test

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

// System messages are joined where templates may need it. A server that isn't known for that gets
// later ones in their place until it refuses them.
func TestChat_SystemMessages(t *testing.T) {
	t.Parallel()
	const apart, leading, joined = "a|b|hi|c", "a\n\nb|hi|c", "a\n\nb\n\nc|hi"
	for dialect, want := range map[string][]string{
		"llamacpp": {joined}, "vllm": {joined}, "lmstudio": {joined}, "compatible": {leading, joined}, "together": {apart, joined},
	} {
		var sent []string
		server := roundTripper(func(r *http.Request) (*http.Response, error) {
			var body struct{ Messages []struct{ Content string } }
			if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
				return nil, err
			}
			var texts []string
			for _, m := range body.Messages {
				texts = append(texts, m.Content)
			}
			sent = append(sent, strings.Join(texts, "|"))
			status, answer := 200, `{"choices":[{"message":{"content":"hello"},"finish_reason":"stop"}]}`
			if len(texts) > 2 {
				status, answer = 400, `{"error":{"message":"System message must be at the beginning."}}`
			}
			return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(answer))}, nil
		})
		p := MustProvider(t, openai.Options{Dialect: dialect, Options: transport.Options{BaseURL: "http://model.test", Transport: server}})
		_, err := p.Chat(t.Context(), "m", &model.ChatRequest{Messages: []model.Message{
			{Role: "system", Content: "a"}, {Role: "system", Content: "b"}, {Role: "user", Content: "hi"}, {Role: "system", Content: "c"},
		}}, nil)
		if err != nil || !slices.Equal(sent, want) {
			t.Errorf("%s got %q, want %q: %v", dialect, sent, want, err)
		}
	}
}
