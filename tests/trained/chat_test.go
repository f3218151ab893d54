package trained_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestChat_Serves checks that llama.cpp loads the converted model.
func TestChat_Serves(t *testing.T) {
	model := smolLM().gguf(t)
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}

	server := serve(t, model, "-c", "1024")
	harness.NewClient(server.url, "").Want(t, 200, "GET", "/models", nil)
}
