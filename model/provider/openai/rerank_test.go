package openai_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

// A llama.cpp server that reranks also answers requests for embeddings, but has no model to list,
// whatever its name is. The messages are those of the real server.
func TestModels_LlamaCppReranker(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"model.gguf", "ms-marco-MiniLM-L6-v2.gguf"} {
		for _, c := range []struct {
			status  int
			message string
			want    int
		}{
			{400, `\"query\" must be provided`, 0},
			{501, `This server does not support reranking.`, 1},
		} {
			server := roundTripper(func(r *http.Request) (*http.Response, error) {
				answer := func(status int, body string) (*http.Response, error) {
					return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
				}

				switch r.URL.Path {
				case "/embeddings":
					return answer(400, `{"error":{"message":"\"input\" or \"content\" must be provided"}}`)
				case "/rerank":
					return answer(c.status, `{"error":{"message":"`+c.message+`"}}`)
				}
				return answer(200, `{"data":[{"id":"`+name+`","owned_by":"llamacpp"}]}`)
			})

			p := MustProvider(t, openai.Options{Options: transport.Options{BaseURL: "http://model.test", Transport: server}})
			if list, err := p.Models(t.Context()); err != nil || len(list) != c.want {
				t.Errorf("%s, %s: got %+v (%v), want %d models", name, c.message, list, err, c.want)
			}
		}
	}
}
