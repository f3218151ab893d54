package api_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api"
)

// A node without a cluster has no services, so every route that needs one must say that, and not panic.
func TestWaiting_EveryRoute(t *testing.T) {
	t.Parallel()
	server, err := api.NewWaiting(api.WaitingOptions{Waits: func() error { return errors.New("no cluster") }})
	if err != nil {
		t.Fatal(err)
	}

	parameter := regexp.MustCompile(`\{\w+\}`)
	var served []string
	for _, r := range server.Routes() {
		path := parameter.ReplaceAllString(r.Template, "stack-a")
		if path == "/.well-known/agent-card.json" {
			path += "?tenant_id=a&agent_id=b"
		}

		response := httptest.NewRecorder()
		server.Handler().ServeHTTP(response, httptest.NewRequest(r.Method, path, nil))

		refused := strings.Contains(response.Body.String(), "has not joined a cluster")
		if response.Code == http.StatusInternalServerError {
			t.Errorf("%s %s: got %s, want no internal error", r.Method, path, response.Body)
		}
		if response.Code != http.StatusServiceUnavailable || !refused {
			served = append(served, r.Template)
		}
	}

	want := []string{
		"/healthz", "/readyz", "/v1/health", "/stack-b/v1/health", "/v1/federation/health", "/openapi/{name}.yaml", "/docs/",
	}
	if !slices.Equal(served, want) {
		t.Errorf("got the served routes %q, want %q", served, want)
	}
}
