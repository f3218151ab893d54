package backend_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/backend"
)

// anyServer answers in memory for every host, and records the hosts.
type anyServer struct{ hosts []string }

func (s *anyServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.hosts = append(s.hosts, r.URL.Host)

	w := httptest.NewRecorder()
	fmt.Fprint(w, `{"data":[{"id":"m"}]}`)
	return w.Result(), nil
}

// A put without a URL never sends credentials to a server that the operator hasn't named.
func TestConnect_WithoutURL(t *testing.T) {
	const own = "own.test"
	key := new("the-key")
	private := backend.Request{Kind: "openai", URL: "https://" + own + "/v1", Key: key}
	hosted := backend.Request{Kind: "groq", Key: key}
	headers := map[string]string{"X-Token": "secret"}

	for name, c := range map[string]struct {
		stored, put backend.Request
		host        string // that is called; "" if the put is refused
	}{
		"only a key":               {private, backend.Request{Key: key}, own},
		"only settings":            {private, backend.Request{IdleTimeoutMS: 1000}, own},
		"the same kind":            {private, backend.Request{Kind: "openai", Key: key}, own},
		"a blank URL and a region": {private, backend.Request{URL: " /", Region: "eu", Key: key}, own},
		"headers":                  {private, backend.Request{Kind: "openai", Headers: headers}, own},
		"another kind":             {private, backend.Request{Kind: "anthropic", Key: key}, ""},
		"another kind, headers":    {private, backend.Request{Kind: "anthropic", Headers: headers}, ""},
		"another kind, no key":     {private, backend.Request{Kind: "vllm"}, "127.0.0.1:8000"},
		"from a local default":     {backend.Request{Kind: "vllm"}, backend.Request{Kind: "openai", Key: key}, ""},
		"a vendor's new key":       {hosted, backend.Request{Key: key}, "api.groq.com"},
		"another vendor":           {hosted, backend.Request{Kind: "xai", Key: key}, "api.x.ai"},
	} {
		t.Run(name, func(t *testing.T) {
			var s anyServer
			n := newNode(t, func(o *backend.Options) { o.Transport = &s })
			_, err := n.connect("work", c.stored)
			n.must(err)

			s.hosts = nil
			_, err = n.connect("work", c.put)
			if got := strings.Join(slices.Compact(s.hosts), " "); got != c.host {
				t.Errorf("got calls to %q, want %q", got, c.host)
			}

			if c.host != "" {
				n.must(err)
			} else if err == nil || fault.Of(err).Details["field"] != "backend.url" {
				t.Errorf("got %v, want an error about backend.url", err)
			}
		})
	}
}
