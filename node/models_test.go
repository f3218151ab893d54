package node_test

import (
	"strings"
	"sync"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// syncText is a text that several nodes write.
type syncText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *syncText) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *syncText) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// says asks a node for a model's answer.
func says(t *testing.T, n *nodetest.Node, ref string) (string, error) {
	t.Helper()
	a, err := n.Client().Chat(t.Context(), client.ChatRequest{Model: ref, Messages: []client.Message{{Role: "user", Content: "hello"}}})
	if err != nil {
		return "", err
	}
	return a.Route.Backend + "/" + a.Route.Model, nil
}

// What is connected at one node is used by all, also by one that was away meanwhile. The key is in nobody's log.
//
// Requirements: B2, T6.
func TestModels_Cluster(t *testing.T) {
	t.Parallel()
	server := vendors.Start(t, "vllm")
	var log syncText
	c := nodetest.New(t, 3, func(o *node.Options) {
		o.Logger = zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{MessageKey: "m"}), zapcore.AddSync(&log), zapcore.DebugLevel))
	})
	away := c.Node(2)
	away.Stop()
	b, err := c.Node(1).Client().PutBackend(t.Context(), "local", client.BackendPut{Kind: "vllm", URL: server.URL, Key: &server.Key}, nil)
	if err != nil || b.Key != "sealed" || len(b.Models) != 1 || len(b.Models[0].Tiers) != 3 {
		t.Fatalf("%+v, %v", b, err)
	}
	away.Restart()
	c.WaitReady()
	c.WaitEqual()
	for _, n := range c.Nodes() {
		if got, err := says(t, n, "tier:fast"); err != nil || got != "local/"+server.Model {
			t.Errorf("%s: %s, %v", n.Name, got, err)
		}
	}
	server.Add(vendors.Model{ID: "new", Context: 1000})
	for _, n := range c.Nodes() {
		if got, err := says(t, n, "local/new"); err != nil || got != "local/new" {
			t.Errorf("%s: %s, %v", n.Name, got, err)
		}
	}
	if err := c.Node(0).Client().DeleteBackend(t.Context(), "local"); err != nil {
		t.Fatal(err)
	}
	c.WaitEqual()
	for _, n := range c.Nodes() {
		if got, err := says(t, n, "tier:fast"); err != nil || got != "builtin/echo-1" {
			t.Errorf("%s: %s, %v", n.Name, got, err)
		}
	}
	if log.String() == "" || strings.Contains(log.String(), server.Key) {
		t.Error("the key stands in a log, or there is none")
	}
}
