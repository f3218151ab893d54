package trained_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
)

// chatRequest is a request that a model server has got.
type chatRequest struct {
	Messages []chatMessage
}

type chatMessage struct {
	Role    string `json:"role"`
	Content string `json:"content"`
}

// recorder is a proxy that records the chat requests to a model server.
type recorder struct {
	url string // the base URL of a backend

	mu       sync.Mutex
	requests []chatRequest
	stub     http.HandlerFunc // answers the next chat request instead of the server
}

func newRecorder(t *testing.T, server llamaServer) *recorder {
	t.Helper()
	target, err := url.Parse(strings.TrimSuffix(server.url, "/v1"))
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = &http.Transport{DisableKeepAlives: true} // the server closes a connection after a stream

	r := new(recorder)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if stub := r.record(req); stub != nil {
			stub(w, req)
			return
		}
		proxy.ServeHTTP(w, req)
	}))
	t.Cleanup(front.Close)

	r.url = front.URL + "/v1"
	return r
}

// record records a chat request, and returns the stub that answers it, or nil.
func (r *recorder) record(req *http.Request) http.HandlerFunc {
	if req.URL.Path != "/v1/chat/completions" {
		return nil
	}

	body, _ := io.ReadAll(req.Body) // the server refuses a part of a body
	req.Body = io.NopCloser(bytes.NewReader(body))
	var sent chatRequest
	_ = json.Unmarshal(body, &sent)

	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests = append(r.requests, sent)
	stub := r.stub
	r.stub = nil
	return stub
}

// answerNext makes stub answer the next chat request.
func (r *recorder) answerNext(stub http.HandlerFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stub = stub
}

// take returns the requests since its last call. There must be one.
func (r *recorder) take(t *testing.T) []chatRequest {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.requests) == 0 {
		t.Fatal("the model server got no request")
	}

	requests := slices.Clone(r.requests)
	r.requests = nil
	return requests
}
