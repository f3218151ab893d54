package backend_test

import (
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// A model's api reaches the adapter, and is refused where it would be ignored.
func TestConnect_API(t *testing.T) {
	n, s := newNode(t, nil), vendors.Start(t, "azure")
	connect := func(kind, api string) error {
		_, err := n.connect("work", backend.Request{
			Kind: kind, URL: s.URL, Key: &s.Key, Models: map[string]backend.Settings{s.Model: {API: api}},
		})
		return err
	}
	for kind, api := range map[string]string{"azure": "assistants", "anthropic": "responses"} {
		if err := connect(kind, api); !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("%s at %s: %v", api, kind, err)
		}
	}
	n.must(connect("azure", "responses"))
	n.must(n.asks("work", s.Model))
	if calls := s.Calls(); calls[len(calls)-1].Path != "/openai/v1/responses" {
		t.Errorf("calls %+v", calls)
	}
}
