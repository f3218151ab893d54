package gossip

import (
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
)

var _ interface {
	memberlist.Delegate
	memberlist.EventDelegate
	memberlist.AliveDelegate
	memberlist.ConflictDelegate
} = (*Pool)(nil)

// NodeMeta implements memberlist.Delegate.
func (p *Pool) NodeMeta(limit int) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.meta) > limit {
		return nil
	}
	return p.meta
}

// NotifyMsg implements memberlist.Delegate; this pool has no messages of its own.
func (p *Pool) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate.
func (p *Pool) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate.
func (p *Pool) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (p *Pool) MergeRemoteState([]byte, bool) {}

// NotifyJoin implements memberlist.EventDelegate.
func (p *Pool) NotifyJoin(n *memberlist.Node) { p.record(n, Alive) }

// NotifyUpdate implements memberlist.EventDelegate.
func (p *Pool) NotifyUpdate(n *memberlist.Node) { p.record(n, Alive) }

// NotifyLeave implements memberlist.EventDelegate.
func (p *Pool) NotifyLeave(n *memberlist.Node) {
	if len(n.Meta) > 0 && n.Meta[0] == leaving {
		p.record(n, Left)
		return
	}
	p.record(n, Dead)
	p.Seek()
}

var (
	errRefused = errors.New("refused")
	errTooMany = errors.New("too many unknown nodes in the gossip pool")
)

// NotifyAlive implements memberlist.AliveDelegate. It rejects names that are not valid identifiers, and too many unexpected
// names.
func (p *Pool) NotifyAlive(n *memberlist.Node) error {
	if !id.Valid(n.Name) || len(n.Meta) > MaxMeta+1 {
		return errRefused
	}
	if p.expected(n.Name) {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.known[n.Name]; known {
		return nil
	}
	strangers := 0
	for name := range p.known {
		if !p.expected(name) {
			strangers++
		}
	}
	if strangers >= maxUnexpected {
		return errTooMany
	}
	return nil
}

func (p *Pool) expected(name string) bool {
	return name == p.o.Name || p.o.Expected == nil || p.o.Expected(name)
}

// NotifyConflict implements memberlist.ConflictDelegate. It is called if two nodes use the same name.
func (p *Pool) NotifyConflict(existing, other *memberlist.Node) {
	p.dropped.Add(1)
	if _, tell := p.conflicts.Allow(existing.Name); !tell {
		return
	}
	p.log.Warn("duplicate node name in gossip",
		zap.String("member", existing.Name), zap.String("known", existing.Address()), zap.String("other", other.Address()))
}

func (p *Pool) record(n *memberlist.Node, s State) {
	m := Member{Name: n.Name, Addr: n.Address(), State: s, Since: time.Now()}
	if len(n.Meta) > 1 {
		m.Meta = slices.Clone(n.Meta[1:])
	}
	p.mu.Lock()
	if s != Alive && !p.expected(m.Name) {
		delete(p.known, m.Name) // unexpected names are not searched for
	} else {
		p.known[m.Name] = m
	}
	p.mu.Unlock()
	for {
		select {
		case p.changes <- m:
			return
		default:
		}
		select {
		case <-p.changes:
		default:
		}
	}
}
