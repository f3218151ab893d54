package instance

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/id"
)

const (
	// ProbeTimeout is how long a process may take to answer before it counts as gone.
	ProbeTimeout = 2 * time.Second
	// maxIdentities and maxRefused bound an Arbiter, because others choose the names and the ids.
	maxIdentities, maxRefused = 1024, 16
)

// NewID returns an instance id for a process of the server with this id. It begins with the
// incarnation of the data directory, which is the part of a server id after its last dot.
func NewID(serverID string) string {
	return serverID[strings.LastIndexByte(serverID, '.')+1:] + "." + id.New("")
}

// SameDirectory reports whether two processes run on one data directory, or on copies of it. A machine
// that has joined anew under a member's name is no copy of the former one.
func SameDirectory(a, b Process) bool {
	first, _, _ := strings.Cut(a.ID, ".")
	return strings.HasPrefix(b.ID, first+".")
}

// Process is one run of a node.
type Process struct {
	ID string `json:"id"`
	// Address is where the process can be reached, or "" if that is unknown.
	Address string `json:"address,omitempty"`
	// Uptime tells a process and its copy which came first, whatever their clocks say. It is zero in
	// other requests.
	Uptime time.Duration `json:"uptime,omitempty"`
}

// Probe returns the process that answers for an identity now, or the zero Process. last is the process
// that was admitted last.
type Probe func(ctx context.Context, last Process) Process

// Arbiter decides which process holds each identity. The zero value is ready for concurrent use.
type Arbiter struct {
	// Hold is how long a refused process stays refused after the holder's last answer, so that it
	// doesn't take over while the holder restarts.
	Hold time.Duration

	mu         sync.Mutex
	identities map[string]*identity
}

// identity is guarded by Arbiter.mu.
type identity struct {
	probing chan struct{} // capacity 1: held during a probe
	holder  Process
	refused map[string]time.Time // by instance id
}

// Claim returns the process that holds an identity, which is claimant if that is admitted. It probes
// only for a claimant that isn't the holder already. The error is that of ctx.
func (a *Arbiter) Claim(ctx context.Context, name string, claimant Process, probe Probe) (Process, error) {
	i, last := a.get(name)
	if last.ID == claimant.ID {
		return last, nil
	}
	select {
	case i.probing <- struct{}{}:
		defer func() { <-i.probing }()
	case <-ctx.Done():
		return Process{}, ctx.Err()
	}
	if _, last = a.get(name); last.ID == claimant.ID {
		return last, nil
	}
	answering := probe(context.WithoutCancel(ctx), last) // a caller that gives up must not look like a silent holder
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case answering.ID != "":
		i.holder = answering
		if answering.ID != claimant.ID {
			if len(i.refused) >= maxRefused {
				clear(i.refused)
			}
			i.refused[claimant.ID] = time.Now()
		}
	case time.Since(i.refused[claimant.ID]) >= a.Hold:
		i.holder = claimant
	}
	return i.holder, nil
}

func (a *Arbiter) get(name string) (i *identity, holder Process) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if i = a.identities[name]; i == nil {
		if a.identities == nil || len(a.identities) >= maxIdentities {
			a.identities = make(map[string]*identity)
		}
		i = &identity{probing: make(chan struct{}, 1), refused: make(map[string]time.Time)}
		a.identities[name] = i
	}
	return i, i.holder
}
