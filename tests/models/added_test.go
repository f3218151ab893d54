package models_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/fake/vendors"
)

// TestNewModel uses a model right after it was added to the server.
//
// Requirements: B2.
func TestNewModel(t *testing.T) {
	t.Parallel()
	each(t, func(s vendors.Service) bool { return s.Name == "vllm" || s.Name == "ollama" }, func(t *testing.T, b *backend) {
		b.Add(vendors.Model{ID: "brand-new", Context: 8192})
		b.Want(t, 200, "POST", "/v1/chat/completions", b.ask("hello", map[string]any{"model": b.name + "/brand-new"}))
	})
}
