package backend_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// A connect that fails says what to do about it, for the mistakes that people make when they copy a URL or a key.
func TestConnect_Advice(t *testing.T) {
	plain := vendors.Start(t, "vllm")
	secure := httptest.NewTLSServer(plain)
	defer secure.Close()
	own := vendors.Start(t, "ollama")
	n := newNode(t, nil)
	for what, c := range map[string]struct {
		r     backend.Request
		field any
		words string
	}{
		"no key":            {backend.Request{URL: plain.URL}, "backend.key", "requires an API key"},
		"a line of .env":    {backend.Request{URL: plain.URL, Key: text("VLLM_API_KEY=" + plain.Key)}, "backend.key", "equals sign"},
		"https for http":    {backend.Request{URL: strings.Replace(plain.URL, "http", "https", 1), Key: &plain.Key}, "backend.url", "change https:// to http://"},
		"http for https":    {backend.Request{URL: strings.Replace(secure.URL, "https", "http", 1) + "/v1", Key: &plain.Key}, "backend.url", "change http:// to https://"},
		"a new authority":   {backend.Request{URL: secure.URL + "/v1", Key: &plain.Key}, nil, "certificate"},
		"a wrong path":      {backend.Request{URL: plain.URL + "/v2", Kind: "groq", Key: &plain.Key}, "backend.url", "end in /openai/v1"},
		"a wrong kind":      {backend.Request{URL: plain.URL, Kind: "ollama", Key: &plain.Key}, "backend.url", "Check the backend kind"},
		"ollama as another": {backend.Request{URL: own.URL, Kind: "vllm"}, "backend.url", "kind"},
		"a key in the URL":  {backend.Request{URL: plain.URL + "?api_key=" + plain.Key}, "backend.url", "api_key"},
	} {
		_, err := n.connect("a", c.r)
		if e := fault.Of(err); err == nil || e.Details["field"] != c.field || !strings.Contains(e.Message, c.words) || strings.Contains(e.Error(), plain.Key) {
			t.Errorf("%s: %v, %v", what, err, fault.Of(err).Details)
		}
	}
}
