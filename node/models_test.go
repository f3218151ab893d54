package node_test

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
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

// While the store's version is too low, nothing is stored that would need runs that wait, and the refusal names who is behind.
func TestWaiting_OldStore(t *testing.T) {
	t.Parallel()
	c := nodetest.New(t, 1, func(o *node.Options) { o.StoreVersion = 2 })
	ctx, admin := t.Context(), c.Node(0).Client()
	config := json.RawMessage(`{"url":"https://shop.example/refund"}`)
	limited := client.TenantCreate{ID: "tnt_small"}
	limited.Quotas.MaxWaitingRuns = client.Some(new(int64(1)))
	for what, try := range map[string]func() error{
		"an agent that asks": func() error {
			_, err := admin.PutAgent(ctx, "agt_desk", client.Agent{Name: "Desk", ToolIDs: []string{"tool.ask"}})
			return err
		},
		"a tool with approval": func() error {
			_, err := admin.PutTool(ctx, "tool.refund", client.Tool{Kind: "http", Approval: "always", Config: config})
			return err
		},
		"a run with approval": func() error {
			_, err := admin.CreateRun(ctx, "agt_desk", client.RunCreate{Input: client.Text{Text: "x"}, Tooling: &client.Tooling{RequireApproval: []string{"tool.echo"}}})
			return err
		},
		"a run with more time": func() error {
			_, err := admin.CreateRun(ctx, "agt_desk", client.RunCreate{Input: client.Text{Text: "x"}, Options: &client.RunOptions{MaxWaitMS: 1}})
			return err
		},
		"a limit": func() error {
			_, err := admin.CreateTenant(ctx, limited)
			return err
		},
	} {
		if err := try(); !fault.Is(err, fault.UnsupportedCapability) || !strings.Contains(err.Error(), c.Node(0).Name) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := admin.PutAgent(ctx, "agt_desk", client.Agent{Name: "Desk", ToolIDs: []string{"tool.echo"}}); err != nil {
		t.Error(err)
	}
	demo := client.TenantCreate{ID: "tnt_plan"}
	demo.PlanTier = client.Some("demo")
	if v, err := admin.CreateTenant(ctx, demo); err != nil || v.Quotas.MaxWaitingRuns != nil {
		t.Errorf("a limit that came with a plan: %+v, %v", v, err)
	}
}

// While the store's version is too low, connecting is refused before the server is asked.
func TestModels_OldStore(t *testing.T) {
	t.Parallel()
	server := vendors.Start(t, "vllm")
	c := nodetest.New(t, 1, func(o *node.Options) { o.StoreVersion = 1 })
	_, err := c.Node(0).Client().PutBackend(t.Context(), "local", client.BackendPut{URL: server.URL, Key: &server.Key}, nil)
	if !fault.Is(err, fault.UnsupportedCapability) || !strings.Contains(err.Error(), c.Node(0).Name) {
		t.Errorf("%v", err)
	}
}
