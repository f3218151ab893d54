package retention

import (
	"strings"
	"sync"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
)

// lateEnds collects the runs that end after a search may have passed them. So a search needn't come
// back to a run that has not ended. It is safe for concurrent use.
type lateEnds struct {
	mu      sync.Mutex
	tenants map[string]*tenantEnds
}

type tenantEnds struct {
	horizon string // no search has passed it
	entries []string
}

// Applied implements storage.Watcher. A run that ends enters the index of its final status.
func (l *lateEnds) Applied(_ uint64, changes []storage.Change) {
	for _, change := range changes {
		tenantID, rest, _ := strings.Cut(strings.TrimPrefix(change.Key, "tenant/"), "/")
		rest, indexed := strings.CutPrefix(rest, "run-status/")
		if !indexed || change.Value == nil {
			continue
		}

		if status, entry, _ := strings.Cut(rest, "/"); run.Status(status).Final() {
			l.add(tenantID, entry)
		}
	}
}

// Jumped implements storage.Watcher. The task then begins all searches again.
func (*lateEnds) Jumped(uint64) {}

func (l *lateEnds) add(tenantID, entry string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if t := l.tenants[tenantID]; t != nil && entry < t.horizon {
		t.entries = append(t.entries, strings.Clone(entry))
	}
}

// advance returns the entries of a tenant's runs that were collected, and from now on collects those
// below horizon too. It must be called before the snapshot in which a search goes that far.
func (l *lateEnds) advance(tenantID, horizon string) (entries []string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	t := l.tenants[tenantID]
	if t == nil {
		t = new(tenantEnds)
		l.tenants[tenantID] = t
	}

	entries = t.entries
	t.entries = nil
	t.horizon = max(t.horizon, horizon)
	return entries
}

func (l *lateEnds) forget(tenantID string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.tenants, tenantID)
}

func (l *lateEnds) reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tenants = map[string]*tenantEnds{}
}
