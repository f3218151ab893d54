package openai_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

// llama.cpp announces keep-alive, but closes the connection after a stream. This server closes it
// at the worst moment: when the next request has already been sent.
func TestChat_LlamaCppClosesConnection(t *testing.T) {
	t.Parallel()
	const stream = `data: {"choices":[{"delta":{"content":"hello"},"finish_reason":"stop"}]}` + "\n\ndata: [DONE]\n\n"

	var connections sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, reused := connections.LoadOrStore(r.RemoteAddr, true); reused {
			panic(http.ErrAbortHandler)
		}

		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, stream)
	}))
	defer server.Close()

	p := MustProvider(t, openai.Options{Dialect: "llamacpp", Options: transport.Options{BaseURL: server.URL}})
	req := &model.ChatRequest{Messages: []model.Message{{Role: "user", Content: "hi"}}}
	discard := func(model.Delta) error { return nil }

	for call := range 5 {
		if _, err := p.Chat(t.Context(), "m", req, discard); err != nil {
			t.Fatalf("call %d: got %v, want an answer", call, err)
		}
	}
}
