package models_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// strictOllama answers as Ollama 0.24 does with models that have one token for each byte. The newest
// model lacks tools, and tiny has a num_ctx of its own.
type strictOllama struct {
	mu       sync.Mutex
	contexts []int // num_ctx of each chat
}

func (s *strictOllama) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Model    string
		Messages []struct{ Content string }
		Format   struct{ Pattern string }
		Options  struct {
			Context int `json:"num_ctx"`
		}
	}
	_ = json.NewDecoder(r.Body).Decode(&body) // a GET has none
	capabilities, parameters, own := `["completion"]`, "temperature 0", 4096
	if body.Model == "tiny:latest" {
		capabilities, parameters, own = `["completion","tools"]`, "temperature     0\nnum_ctx         32768", 32768
	}
	switch r.URL.Path {
	case "/api/tags":
		fmt.Fprint(w, `{"models":[{"model":"plain:latest","digest":"a"},{"model":"tiny:latest","digest":"b"}]}`)
	case "/api/show":
		fmt.Fprintf(w, `{"capabilities":%s,"parameters":%q,"model_info":{"llama.context_length":49152}}`, capabilities, parameters)
	case "/api/chat":
		s.mu.Lock()
		defer s.mu.Unlock()
		s.contexts = append(s.contexts, body.Options.Context)
		switch {
		case strings.Contains(body.Format.Pattern, `\d`):
			http.Error(w, `{"error":"model runner has unexpectedly stopped"}`, http.StatusInternalServerError)
		case len(body.Messages[0].Content) > cmp.Or(body.Options.Context, own):
			http.Error(w, `{"error":"the input length exceeds the context length"}`, http.StatusBadRequest)
		default:
			fmt.Fprint(w, `{"message":{"content":"hello"},"done":true,"done_reason":"stop"}`)
		}
	}
}

// takeContexts returns the contexts of the chats since the last call.
func (s *strictOllama) takeContexts() (contexts []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	contexts, s.contexts = s.contexts, nil
	return contexts
}

// TestOllama checks the contexts that the node asks for, the model that serves the tiers, and short names.
//
// Requirements: B2.
func TestOllama(t *testing.T) {
	t.Parallel()
	fake := &strictOllama{}
	server := httptest.NewServer(fake)
	defer server.Close()
	tn := suite.Tenant(t, nil)
	a := tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/ol", harness.JSON(
		`{"backend":{"kind":"ollama","url":%q,"model_settings":{"tiny":{"max_output_tokens":999}}},"tenants":[%q]}`, server.URL, tn.ID))
	defer tn.Root.Want(t, 204, "DELETE", "/v1/admin/backends/ol", nil)
	if a.Str("backend.models.0.model_id") != "ol/tiny:latest" || a.Str("backend.models.0.tiers.0") != "fast" ||
		a.Int("backend.models.0.max_output_tokens") != 999 || a.At("backend.models.2") != nil {
		t.Errorf("the model with tools doesn't serve the tiers, or lacks its settings: %s", a.Body)
	}
	tn.Want(t, 200, "GET", "/v1/models/ol%2Ftiny", nil)

	for _, c := range []struct {
		model        string
		size, status int
		contexts     []int
	}{
		{"ol/tiny", 15_000, 200, []int{0}},
		{"ol/tiny:latest", 40_000, 200, []int{0, 49_152}},
		{"ol/plain", 17_000, 200, []int{8192, 16_384, 32_768}},
		{"ol/plain", 10, 200, []int{32_768}},
		{"ol/plain", 50_000, 400, []int{32_768, 49_152}},
	} {
		tn.Want(t, c.status, "POST", "/v1/chat/completions",
			harness.JSON(`{"model":%q,"messages":[{"role":"user","content":%q}]}`, c.model, strings.Repeat("x", c.size)))
		if got := fake.takeContexts(); !slices.Equal(got, c.contexts) {
			t.Errorf("%s, %d bytes: contexts %v, want %v", c.model, c.size, got, c.contexts)
		}
	}
	tn.Want(t, 200, "POST", "/v1/chat/completions", `{"model":"ol/tiny","messages":[{"role":"user","content":"hi"}],
		"response_format":{"type":"json_schema","json_schema":{"name":"n","schema":{"type":"string","pattern":"^\\d+$"}}}}`)
}
