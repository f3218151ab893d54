// Package llamacpp_test connects the built binary to real llama.cpp servers with a tiny generated
// model. Node and servers run in a network namespace of their own.
package llamacpp_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

var (
	suite   = harness.Suite{Target: "make faults PART=interop/llamacpp"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// contextTokens is the context that the servers are started with.
const contextTokens = 2048

// world is a node with a tenant that may use the servers.
type world struct {
	*harness.Tenant
	deployment *harness.Deployment
	chatURL    string
}

// TestLlamaCpp checks chat calls, embeddings and agents with what a real server takes and answers.
//
// Requirements: B2, B3, Q2.
func TestLlamaCpp(t *testing.T) {
	harness.Needs(t, "llama-server")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	w := &world{deployment: harness.Up(t, suite.Binary(t))}
	w.Tenant = harness.NewTenant(t, w.deployment.Admin(t), nil)
	// The generic kind has to recognise the server. The name of the embedding model says nothing.
	w.connect(t, "vectors", "openai", serve(t, writeModel(t, true), 200, "--embeddings", "--alias", "sentences"))
	w.chatURL = serve(t, writeModel(t, false), 200, "--alias", "tiny")
	w.connect(t, "local", "llamacpp", w.chatURL)
	w.connect(t, "generic", "openai", w.chatURL)

	t.Run("Models", w.testModels)
	t.Run("Reranker", w.testReranker)
	t.Run("Loading", w.testLoading)
	t.Run("Chat", w.testChat)
	t.Run("ToolChoice", w.testToolChoice)
	t.Run("ToolSchemas", w.testToolSchemas)
	t.Run("GarbledCall", w.testGarbledCall)
	t.Run("ResponseFormat", w.testResponseFormat)
	t.Run("Overflow", w.testOverflow)
	t.Run("Embeddings", w.testEmbeddings)
	t.Run("AgentTools", w.testAgentTools)
	t.Run("AgentSchema", w.testAgentSchema)
	t.Run("AgentOverflow", w.testAgentOverflow)
}

func writeModel(t *testing.T, embedding bool) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "model.gguf")
	if err := os.WriteFile(path, modelFile(embedding), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// serve starts a server with an empty environment and greedy sampling, waits until its health check
// has the given status, and returns its base URL.
func serve(t *testing.T, modelPath string, status int, args ...string) string {
	t.Helper()
	program, err := exec.LookPath("llama-server")
	if err != nil {
		t.Fatal(err)
	}
	port, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	server := starter.Launch(t, home, nil, append([]string{
		"env", "-i", "HOME=" + home, program, "--offline", "--no-ui", "--host", "127.0.0.1", "--port", strconv.Itoa(port),
		"-t", "1", "-np", "1", "-c", strconv.Itoa(contextTokens), "--temp", "0", "-m", modelPath,
	}, args...))
	client := harness.NewClient(fmt.Sprintf("http://127.0.0.1:%d", port), "")
	defer client.Close()
	if !harness.Poll(time.Minute, 20*time.Millisecond, func() bool {
		a, err := client.Try(t.Context(), "GET", "/health", nil)
		return err == nil && a.Status == status
	}) {
		t.Fatalf("llama-server didn't start:\n%s", server.Output())
	}
	return client.Base + "/v1"
}

func (w *world) connect(t *testing.T, name, kind, url string) {
	t.Helper()
	w.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+name,
		harness.JSON(`{"backend":{"kind":%q,"url":%q},"tenants":[%q]}`, kind, url, w.ID))
}

func decode[T any](t *testing.T, text []byte) (value T) {
	t.Helper()
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return value
}
