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

// Leading system messages are joined where templates may need it. Later ones keep their place, as
// the user's if the server is known to refuse them, or does.
func TestChat_SystemMessages(t *testing.T) {
	t.Parallel()
	const apart, leading, joined = "a|b|user hi|c", "a\n\nb|user hi|c", "a\n\nb|user hi|user c"
	for dialect, want := range map[string][]string{
		"llamacpp": {joined}, "vllm": {joined}, "lmstudio": {joined}, "compatible": {leading, joined}, "together": {apart, joined},
	} {
		var sent []string
		server := roundTripper(func(r *http.Request) (*http.Response, error) {
			var body struct {
				Messages []struct{ Role, Content string }
			}
			if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
				return nil, err
			}
			var texts []string
			for _, m := range body.Messages {
				texts = append(texts, strings.TrimPrefix(m.Role+" "+m.Content, "system "))
			}
			sent = append(sent, strings.Join(texts, "|"))
			status, answer := 200, `{"choices":[{"message":{"content":"hello"},"finish_reason":"stop"}]}`
			if texts[len(texts)-1] == "c" {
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

// A llama.cpp server is asked once whether it serves embeddings, which neither its list nor the name says.
func TestModels_LlamaCpp(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status        int
		message, want string
	}{
		{400, `\"input\" or \"content\" must be provided`, model.OpEmbed},
		{400, `Pooling type 'none' is not OAI compatible`, model.OpChat},
		{501, `This server does not support embeddings.`, model.OpChat},
	} {
		probes := 0
		server := roundTripper(func(r *http.Request) (*http.Response, error) {
			status, answer := 200, `{"data":[{"id":"m","owned_by":"llamacpp","meta":{"n_ctx":2048,"n_ctx_train":65536}}]}`
			if r.URL.Path == "/embeddings" {
				probes++
				status, answer = c.status, `{"error":{"message":"`+c.message+`"}}`
			}
			return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(answer))}, nil
		})
		p := MustProvider(t, openai.Options{Options: transport.Options{BaseURL: "http://model.test", Transport: server}})
		for range 2 {
			list, err := p.Models(t.Context())
			if err != nil || list[0].Capabilities[0] != c.want || list[0].ContextWindowTokens != 2048 || probes != 1 {
				t.Errorf("%s: %+v after %d probes, %v", c.message, list, probes, err)
			}
		}
	}
}
