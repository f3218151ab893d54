package backend_test

import (
	"context"
	"slices"
	"sync"
	"testing"

	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

// follower is the store of a node that isn't the leader: its copy gets a change when a read requires it, which is later than the
// command's caller gets the result.
type follower struct {
	storage.Store
	mu   sync.Mutex
	late []func()
}

func (f *follower) Watch(prefix string, w storage.Watcher) func() {
	return f.Store.Watch(prefix, &delayed{w, f})
}

func (f *follower) View(ctx context.Context, r storage.Read, read func(storage.Snapshot) error) error {
	if r.Consistency != storage.Stale {
		f.mu.Lock()
		late := f.late
		f.late = nil
		f.mu.Unlock()
		for _, apply := range late {
			apply()
		}
	}
	return f.Store.View(ctx, r, read)
}

type delayed struct {
	storage.Watcher
	f *follower
}

func (d *delayed) Applied(index uint64, changes []storage.Change) {
	changes = slices.Clone(changes)
	d.f.mu.Lock()
	defer d.f.mu.Unlock()
	d.f.late = append(d.f.late, func() { d.Watcher.Applied(index, changes) })
}

// An operator may talk to any node: what a call has changed is in force there when it returns.
func TestConnect_AtFollower(t *testing.T) {
	server := vendors.Start(t, "llamacpp")
	n := newNode(t, func(o *backend.Options) { o.Store = &follower{Store: o.Store} })
	_, err := n.connect("local", backend.Request{URL: server.URL})
	n.must(err)
	n.must(n.asks("local", server.Model))
	_, err = n.SetTier(t.Context(), n.by, "fast", []string{"local/" + server.Model}, nil)
	n.must(err)
	if got := n.Connected().Tiers["fast"]; len(got) != 1 {
		t.Errorf("the tier has %v", got)
	}
	_, err = n.SetTier(t.Context(), n.by, "fast", nil, nil)
	n.must(err)
	_, err = n.Disconnect(t.Context(), n.by, "local")
	n.must(err)
	if left := n.Connected().Backends; len(left) != 0 {
		t.Errorf("%d backends are left", len(left))
	}
}
