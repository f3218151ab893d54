package models_test

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// embeddingServer serves one embedding model, whose weights can change. Each word is one token.
type embeddingServer struct {
	*httptest.Server
	name string

	mu       sync.Mutex
	behaving embeddingBehaviour
	got      []string // all texts that it was sent
}

type embeddingBehaviour struct {
	weights string
	down    bool
	zeros   bool
}

// maxEmbeddedBytes is the longest text that an embeddingServer takes.
const maxEmbeddedBytes = 600

func startEmbeddingServer(t *testing.T, name string) *embeddingServer {
	s := &embeddingServer{name: name}
	s.Server = httptest.NewServer(s)
	t.Cleanup(s.Close)

	return s
}

func (s *embeddingServer) behave(b embeddingBehaviour) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.behaving = b
}

// count returns how many of the texts that it was sent contain part.
func (s *embeddingServer) count(part string) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, text := range s.got {
		if strings.Contains(text, part) {
			n++
		}
	}

	return n
}

func (s *embeddingServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()

	w.Header().Set("Content-Type", "application/json")
	if r.Method == "GET" {
		fmt.Fprintf(w, `{"data":[{"id":%q}]}`, s.name)
		return
	}
	if s.behaving.down {
		http.Error(w, `{"error":{"message":"out of memory"}}`, http.StatusServiceUnavailable)
		return
	}

	var request struct{ Input []string }
	_ = json.NewDecoder(r.Body).Decode(&request)
	s.got = append(s.got, request.Input...)

	var data []string
	tokens := 0
	for i, text := range request.Input {
		if len(text) > maxEmbeddedBytes {
			http.Error(w, `{"error":{"message":"input is too large to process"}}`, http.StatusInternalServerError)
			return
		}

		vector, _ := json.Marshal(s.vector(text))
		data = append(data, fmt.Sprintf(`{"index":%d,"embedding":%s}`, i, vector))
		tokens += len(strings.Fields(text))
	}
	fmt.Fprintf(w, `{"data":[%s],"usage":{"prompt_tokens":%d}}`, strings.Join(data, ","), tokens)
}

func (s *embeddingServer) vector(text string) (v [61]int) {
	if s.behaving.zeros {
		return v
	}

	for word := range strings.FieldsSeq(text) {
		h := fnv.New32a()
		h.Write([]byte(s.behaving.weights + word))
		v[h.Sum32()%uint32(len(v))]++
	}

	return v
}
