package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
)

// awaitWarning waits until the status at n has a warning that contains want.
func awaitWarning(t *testing.T, n *nodetest.Node, want string) (status *client.Cluster) {
	t.Helper()
	eventually(t, time.Minute, func(ctx context.Context) (err error) {
		status, err = n.Client().Cluster(ctx)
		if err == nil && !strings.Contains(strings.Join(status.Warnings, "\n"), want) {
			err = fmt.Errorf("at %s: got the warnings %q, want %q", n.Name, status.Warnings, want)
		}
		return err
	})
	return status
}

// TestStatus_CutFromLeader cuts the link between the leader and one follower, and asks that follower.
func TestStatus_CutFromLeader(t *testing.T) {
	t.Parallel()
	c := nodetest.New(t, 3)
	defer c.Heal() // so that the nodes stop quickly

	eventually(t, time.Minute, func(ctx context.Context) error {
		c.Heal() // on a busy machine, an election may have spoilt the previous attempt
		c.WaitReady()

		leader, others := split(c)
		cut, witness := others[0], others[1]
		cut.Cut(leader)
		mustCreate(t, leader, "ahead")

		status, err := cut.Client().Cluster(ctx)
		if err != nil {
			return err
		}

		got := strings.Join(status.Warnings, "\n")
		want := fmt.Sprintf("This node can't reach the leader %s, which %s follows", leader.Name, witness.Name)
		if !strings.Contains(got, want) || strings.Contains(got, "recover") {
			return fmt.Errorf("got the warnings %q, want %q and no recovery", got, want)
		}

		for _, m := range status.Members {
			truthful := m.Lag > 0 && m.Problem != ""
			if m.StackID == cut.Name && !truthful {
				return fmt.Errorf("got the lag %d and the problem %q, want both", m.Lag, m.Problem)
			}
		}
		return nil
	})
}

// serveKeyedModel starts a model server, and returns the settings of a backend with a sealed key.
func serveKeyedModel(t *testing.T) client.BackendPut {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"data":[{"id":"small"}]}`)
	}))
	t.Cleanup(server.Close)

	return client.BackendPut{Kind: "openai", URL: server.URL + "/v1", Key: new("secret")}
}

// TestStatus_SearchIndex puts a file in the place of the index's directory, so that each write fails.
func TestStatus_SearchIndex(t *testing.T) {
	t.Parallel()
	var indexDir string
	n := nodetest.New(t, 1, func(o *node.Options) { indexDir = filepath.Join(o.DataDir, "search") }).Node(0)
	if err := os.WriteFile(indexDir, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	note := fmt.Appendf(nil, "%q", strings.Repeat("lamp ", 4000))
	result(n.Client().PutMemory(t.Context(), "notes", "note", note, nil))(t)
	search := client.Request{Method: http.MethodPost, Path: "/v1/memory/notes:search", Body: json.RawMessage(`{"query":"lamp"}`)}
	result(n.Client().Do(t.Context(), search))(t)

	awaitWarning(t, n, n.Name+" can't write its search index")
}

// TestStatus_WrongSealKey gives another seal key to one of two members, and then to both.
func TestStatus_WrongSealKey(t *testing.T) {
	t.Parallel()
	wrongKey := filepath.Join(t.TempDir(), "seal.key")
	if err := os.WriteFile(wrongKey, []byte(strings.Repeat("A", 43)+"="), 0o600); err != nil {
		t.Fatal(err)
	}

	backend := serveKeyedModel(t)
	keyFiles := map[string]string{"stk_acme_2": wrongKey}
	c := nodetest.New(t, 2, func(o *node.Options) {
		o.SealKeyFile = keyFiles[o.StackID]
		if o.SealKeyFile != "" && len(keyFiles) == 1 {
			o.BuiltinBackend = "off" // so that a run would fail there
		}
	})
	good, odd := c.Node(0), c.Node(1)

	for _, n := range c.Nodes() {
		awaitWarning(t, n, odd.Name+" is not ready. The node has a different seal key")
		mustEnd(t, n, mustCreate(t, n, "hello"))
	}

	ready := result(odd.Client().Ready(t.Context()))(t)
	if ready.Ready() || !strings.Contains(ready.Dependencies["node"], "seal key") {
		t.Errorf("/readyz: got %+v, want a failure that names the seal key", ready)
	}

	_, err := odd.Client().PutBackend(t.Context(), "keyed", backend, nil)
	if err == nil || !strings.Contains(err.Error(), "different seal key") {
		t.Errorf("storing a secret: got %v, want a refusal that names the seal key", err)
	}

	eventually(t, time.Minute, func(ctx context.Context) error {
		_, err := good.Client().PutBackend(ctx, "keyed", backend, nil)
		return err
	})
	eventually(t, time.Minute, func(ctx context.Context) error {
		answer, err := good.Client().Do(ctx, client.Request{Method: http.MethodGet, Path: "/v1/admin/backends"})
		want := odd.Name + " can't use the model backend keyed"
		if err == nil && !strings.Contains(string(answer.Body), want) {
			err = fmt.Errorf("got the backends %s, want %q", answer.Body, want)
		}
		return err
	})

	// Without a target, leadership can only go to the odd member, which must hand it back.
	term := good.Node().Status().Term
	eventually(t, time.Minute, func(ctx context.Context) error {
		if good.Node().Status().Term == term {
			_, _ = good.Client().TransferLeader(ctx, "") // the term tells whether it has worked
		}
		if got := good.Node().Status(); got.Term == term || !strings.HasPrefix(got.Leader, good.Name) {
			return fmt.Errorf("got the leader %q in term %d, want %s after term %d", got.Leader, got.Term, good.Name, term)
		}
		return nil
	})

	keyFiles[good.Name] = wrongKey
	odd.Restart()
	good.Restart()

	for _, n := range c.Nodes() {
		awaitWarning(t, n, n.Name+" has a different seal key than the cluster, so it can't decrypt secrets or issue")
	}

	// The operator can still remove what needs the lost key.
	eventually(t, time.Minute, func(ctx context.Context) error { return odd.Client().DeleteBackend(ctx, "keyed") })
	c.WaitEqual()
	mustEnd(t, odd, mustCreate(t, odd, "nobody has the key"))
}
