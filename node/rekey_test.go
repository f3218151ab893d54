package node_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/unixsocket"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
)

// rekeying is a cluster that replaces its seal key.
type rekeying struct {
	*nodetest.Cluster
	t       *testing.T
	key     trust.SealKey
	options sync.Map // node.Options by stack id
}

func (r *rekeying) optionsOf(m *nodetest.Node) node.Options {
	o, _ := r.options.Load(m.Name)
	return o.(node.Options)
}

// socket returns a client for a member's socket, which "cluster rekey" uses.
func (r *rekeying) socket(m *nodetest.Node) *client.Client {
	r.t.Helper()

	path := filepath.Join(r.optionsOf(m).DataDir, node.SocketName)
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return unixsocket.Dial(ctx, path) },
	}

	c, err := client.New(client.Options{BaseURL: "http://localhost", HTTP: &http.Client{Transport: transport}, Retries: -1})
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

// await repeats a step until it succeeds, because elections and probes may fail on a busy machine.
func (r *rekeying) await(what string, step func() error) {
	r.t.Helper()

	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()

	var failure error
	succeeds := func() bool {
		failure = step()
		return failure == nil
	}
	if retry.Poll(ctx, 50*time.Millisecond, succeeds) != nil {
		r.t.Fatalf("%s: %v", what, failure)
	}
}

// load gives a member the new key.
func (r *rekeying) load(m *nodetest.Node) {
	r.t.Helper()

	o := r.optionsOf(m)
	text := base64.StdEncoding.EncodeToString(r.key[:])
	if err := os.WriteFile(filepath.Join(o.DataDir, "trust", "seal.key"), []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}

	if err := m.Node().Reload(o); err != nil {
		r.t.Fatal(err)
	}
}

// awaitWaitsFor waits until a member has the new key as pending, and says that these members lack it.
func (r *rekeying) awaitWaitsFor(what string, m *nodetest.Node, want ...string) {
	r.t.Helper()

	r.await(what, func() error {
		view, err := r.socket(m).Cluster(r.t.Context())
		switch {
		case err != nil:
			return err
		case view.SealKey == nil || view.SealKey.Next == nil:
			return fmt.Errorf("got the seal key %+v at %s, want a pending one", view.SealKey, m.Name)
		case !slices.Equal(view.SealKey.Next.WaitsFor, want):
			return fmt.Errorf("%s says that %v lack the key, want %v", m.Name, view.SealKey.Next.WaitsFor, want)
		}
		return nil
	})
}

// awaitSwitch waits until a member uses the new key.
func (r *rekeying) awaitSwitch(m *nodetest.Node) {
	r.t.Helper()

	r.await("the switch at "+m.Name, func() error {
		view, err := r.socket(m).Cluster(r.t.Context())
		if err != nil {
			return err
		}

		if got, want := view.SealKey.Fingerprint, r.key.Fingerprint(); got != want {
			return fmt.Errorf("got the seal key %s, want %s", got, want)
		}
		return nil
	})
}

// preparationWatcher calls prepared while a store applies the entry with a member's next node key.
type preparationWatcher struct {
	stackID  string
	prepared func()
}

func (w preparationWatcher) Applied(_ uint64, changes []storage.Change) {
	for _, change := range changes {
		var row registry.Member
		if json.Unmarshal(change.Value, &row) == nil && row.StackID == w.stackID && row.NextGeneration > 0 {
			w.prepared()
		}
	}
}

func (preparationWatcher) Jumped(uint64) {}

// TestRekey_laggingMember keeps the switch to a new seal key from the member that got the key last.
// That member must not say that the others lack the key: "cluster rekey" would end early, and name them.
func TestRekey_laggingMember(t *testing.T) {
	t.Parallel()
	r := &rekeying{t: t, key: trust.NewSealKey()}
	r.Cluster = nodetest.New(t, 3, func(o *node.Options) { r.options.Store(o.StackID, *o) })
	defer r.Heal()

	last := r.WaitFollower()
	others := slices.DeleteFunc(slices.Clone(r.Nodes()), func(m *nodetest.Node) bool { return m == last })

	r.await("the announcement", func() error {
		request := client.Request{Method: http.MethodPost, Path: cluster.RekeyPath, Body: cluster.RekeyRequest{SealKey: r.key[:]}}
		_, err := r.socket(others[0]).Do(t.Context(), request)
		return err
	})
	for _, m := range others {
		r.load(m)
	}
	r.awaitWaitsFor("before the last member has the key", last, last.Name)

	// The last member is cut off while it applies its own preparation, so the switch can't reach it.
	isolated := make(chan struct{})
	isolate := sync.OnceFunc(func() {
		last.Isolate()
		close(isolated)
	})

	lagging, _ := last.Node().Store()
	stop := lagging.Watch("cluster/", preparationWatcher{last.Name, isolate})
	defer stop()

	r.load(last)
	select {
	case <-isolated:
	case <-time.After(time.Minute):
		t.Fatalf("got no next node key of %s, want one", last.Name)
	}

	// The leader switches an instant after all members have responded. A test can't begin a lag in that
	// instant, so it proposes the leader's command itself.
	store, _ := others[0].Node().Store()
	commands := registry.Define(storage.NewRegistry())
	r.await("the switch", func() error {
		_, _, err := commands.SwitchSealKey.Do(t.Context(), store, "", registry.SealKeySwitch{Generation: trust.FirstGeneration + 1})
		return err
	})
	for _, m := range others {
		r.awaitSwitch(m)
	}

	// The member's own calls are answered again, but it still gets no entries.
	last.Lag(time.Hour)
	for _, m := range others {
		last.Reconnect(m)
	}
	r.awaitWaitsFor("after the switch", last)
}
