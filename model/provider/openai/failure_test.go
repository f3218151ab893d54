package openai_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
)

// A field of an unexpected type must not hide an error's code. A filtered prompt is not sent again without
// its temperature.
func TestFailure_UnexpectedTypes(t *testing.T) {
	t.Parallel()

	for body, says := range map[string]string{
		`{"error":{"message":"Filtered.","type":null,"param":"prompt","code":"content_filter","status":400}}`: "request: Filtered.",
		`{"error":{"message":"Filtered.","code":"content_filter"},"status":400}`:                              "request: Filtered.",
		`{"error":{"details":"none","metadata":[],"type":7,"message":"Filtered.","code":"content_filter"}}`:   "request: Filtered.",
		`{"error":{"message":"Flagged.","type":"invalid_request_error","code":"invalid_prompt"}}`:             "request: Flagged.",
		`{"error":{"message":{"text":"Filtered."},"code":"content_filter"}}`:                                  `{"text":"Filtered."}`,
	} {
		var calls atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			calls.Add(1)
			w.WriteHeader(http.StatusBadRequest)
			_, _ = io.WriteString(w, body)
		}))
		t.Cleanup(server.Close)

		p := MustProvider(t, openai.Options{Options: transport.Options{Name: "far", BaseURL: server.URL}})

		request := modeltest.Say("hello")
		request.Temperature = new(0.5)

		_, err := p.Chat(t.Context(), "m", request, nil)
		if !errors.Is(err, transport.ErrFiltered) || !strings.Contains(fault.Of(err).Message, says) || calls.Load() != 1 {
			t.Errorf("%s: got %v after %d calls, want one filtered call that says %q", body, err, calls.Load(), says)
		}
	}
}
