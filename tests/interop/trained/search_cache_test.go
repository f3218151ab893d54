package trained_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// vectorCache is a proxy for an embedding server. It keeps each text's vector beside the model's file,
// because embedding Cranfield takes five minutes.
type vectorCache struct {
	url        string
	sawAddress atomic.Bool
	texts      atomic.Int64 // how many it has been sent
	reversed   atomic.Bool  // reverses each vector, as if the server had another model

	server *harness.Client
	dir    string
}

// embeddingList is an answer in OpenAI's format.
type embeddingList struct {
	Data  []indexedEmbedding `json:"data"`
	Usage struct {
		Tokens int `json:"prompt_tokens"`
	} `json:"usage"`
}

type indexedEmbedding struct {
	Index     int       `json:"index"`
	Embedding []float32 `json:"embedding"`
}

func newVectorCache(t *testing.T, serverURL, modelPath string) *vectorCache {
	t.Helper()
	c := &vectorCache{server: harness.NewClient(serverURL, ""), dir: modelPath + ".vectors"}
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	root, err := url.Parse(strings.TrimSuffix(serverURL, "/v1"))
	if err != nil {
		t.Fatal(err)
	}

	direct := httputil.NewSingleHostReverseProxy(root)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Input []string }
		body, _ := io.ReadAll(r.Body)
		if json.Unmarshal(body, &request) == nil && len(request.Input) > 0 {
			c.embed(r.Context(), w, request.Input)
			return
		}

		r.Body = io.NopCloser(bytes.NewReader(body))
		direct.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	c.url = proxy.URL + "/v1"

	return c
}

// embed answers with the vectors of all texts, or with the server's first refusal.
func (c *vectorCache) embed(ctx context.Context, w http.ResponseWriter, texts []string) {
	w.Header().Set("Content-Type", "application/json")

	c.texts.Add(int64(len(texts)))

	var all embeddingList
	for i, text := range texts {
		if strings.Contains(text, "@") {
			c.sawAddress.Store(true)
		}

		var one embeddingList
		status, body := c.answer(ctx, text)
		if json.Unmarshal(body, &one) != nil || len(one.Data) != 1 {
			w.WriteHeader(status)
			_, _ = w.Write(body)
			return
		}

		if c.reversed.Load() {
			slices.Reverse(one.Data[0].Embedding)
		}

		all.Data = append(all.Data, indexedEmbedding{i, one.Data[0].Embedding})
		all.Usage.Tokens += one.Usage.Tokens
	}

	_ = json.NewEncoder(w).Encode(all)
}

// answer returns the server's answer for one text.
func (c *vectorCache) answer(ctx context.Context, text string) (status int, body []byte) {
	path := filepath.Join(c.dir, fmt.Sprintf("%x", sha256.Sum256([]byte(text))))
	if body, err := os.ReadFile(path); err == nil && json.Valid(body) {
		return http.StatusOK, body
	}

	answer, err := c.server.Try(ctx, "POST", "/embeddings", map[string]string{"input": text})
	if err != nil {
		return http.StatusBadGateway, []byte(err.Error())
	}
	if answer.Status == http.StatusOK {
		_ = os.WriteFile(path, answer.Body, 0o644) // or it is computed again
	}

	return answer.Status, answer.Body
}
