// Package gossip spreads unverified information among the nodes of a cluster: which nodes seem alive, their addresses,
// and a few hundred bytes of metadata from each. It does not interpret the metadata, and nothing it reports is trusted
// without proof.
//
// It is the only package that imports hashicorp/memberlist.
package gossip

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/zaplog"
)

// MaxMeta is the maximum size of a member's metadata, in bytes. The pool uses one byte of memberlist's limit to indicate that the
// member is about to leave, because memberlist's notifications don't distinguish leaving from dying.
const MaxMeta = memberlist.MetaMaxSize - 1

const (
	staying byte = iota
	leaving
)

// State is the apparent state of a member.
type State string

const (
	Alive State = "alive"
	Dead  State = "dead"
	Left  State = "left"
)

// Member is what gossip reports about one node.
type Member struct {
	Name  string
	Addr  string // host:port of its gossip listener
	Meta  []byte
	State State
	// Since is when this node learned of the state.
	Since time.Time
}

// Options configure a Pool.
type Options struct {
	// Name is this node's stack id, which is unique in the pool.
	Name string
	// Label identifies the pool; packets with another label are dropped unread. Use the cluster id.
	Label string
	// Keys are the pool's secret keys, 16, 24 or 32 bytes each. The first one encrypts, all of them decrypt.
	Keys [][]byte
	// Bind is the host:port to listen on, for UDP and TCP. Port 0 picks a free port.
	Bind string
	// Advertise is the host:port that others dial. If it is empty, the bound address is used, which must then not be unspecified. A
	// host name may resolve only later, and its address may change: the pool follows it.
	Advertise string
	// MachineIP, if set, returns the address of this machine in its network. A pool that listens on all
	// interfaces advertises that if its host name resolves only to loopback, as Debian's installer arranges.
	MachineIP func() string
	// Meta is this node's initial metadata.
	Meta []byte
	// Seeds returns addresses for joining the pool. It is called again whenever members seem to be missing.
	Seeds func() []string
	// Changed is called after a member has joined, left, died or changed its Meta. It is called without any lock held and never
	// concurrently, and may call the Pool's read methods.
	Changed func(Member)
	// Expected reports whether a name belongs to a member, according to information other than gossip. The pool keeps only a few
	// unexpected names and doesn't search for them when they disappear, because anybody who has the key can invent any number of
	// names. If Expected is nil, all names are expected.
	Expected func(name string) bool
	// Fast shortens the timings, for nodes on one machine and for tests.
	Fast bool
	// Lookup returns the IP addresses of a host name, or a *net.DNSError; nil asks the system.
	Lookup func(ctx context.Context, host string) ([]string, error)
	// Network is used to reach other members; nil means the machine's own network.
	Network Network
	Logger  *zap.Logger
}

// Pool is this node's participation in the gossip of its cluster. It is safe for concurrent use.
type Pool struct {
	o    Options
	log  *zap.Logger
	ring *memberlist.Keyring

	addressMu sync.Mutex // held while list is left, closed or opened; taken before mu

	conflicts *zaplog.Limiter
	dropped   atomic.Int64 // number of rejected packets, streams and claims

	mu    sync.Mutex
	list  *list  // nil until the own address is known
	meta  []byte // preceded by the pool's own byte
	known map[string]Member

	changes chan Member
	wake    chan struct{}
	cancel  context.CancelFunc
	wg      sync.WaitGroup
}

// maxUnexpected is how many unexpected names the pool keeps. They are needed for nodes that have just joined and are not yet in
// this node's copy of the store.
const maxUnexpected = 64

// changeBacklog is how many changes can be queued for Changed. When the queue is full, the oldest change is dropped; Members
// always returns the current state.
const changeBacklog = 256

// Join starts to listen and returns a Pool that keeps trying to reach the other members until it is closed. It does not wait for
// any of them.
func Join(o Options) (*Pool, error) {
	if !id.Valid(o.Name) || !id.Valid(o.Label) {
		return nil, fault.Invalid("gossip", "The gossip name and label must be valid identifiers.")
	}
	if len(o.Meta) > MaxMeta {
		return nil, fault.Invalid("gossip", "Gossip metadata must be at most %d bytes, got %d.", MaxMeta, len(o.Meta))
	}
	if len(o.Keys) == 0 {
		return nil, fault.Invalid("gossip", "At least one gossip encryption key is required.")
	}
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	if o.Lookup == nil {
		o.Lookup = net.DefaultResolver.LookupHost
	}
	ring, err := memberlist.NewKeyring(o.Keys, o.Keys[0])
	if err != nil {
		return nil, fault.Invalid("gossip", "Invalid gossip key: %v.", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &Pool{
		o: o, log: o.Logger, ring: ring, meta: append([]byte{staying}, o.Meta...), cancel: cancel,
		conflicts: zaplog.NewLimiter(logInterval), known: make(map[string]Member), changes: make(chan Member, changeBacklog), wake: make(chan struct{}, 1),
	}
	ip, err := p.ownIP(ctx)
	if err == nil {
		err = p.open(ctx, ip)
	}
	if _, unresolved := errors.AsType[*net.DNSError](err); unresolved {
		p.log.Warn("failed to resolve advertised address; gossip will start once it resolves",
			zap.String("address", p.advertised()), zap.Error(err))
	} else if err != nil {
		cancel()
		return nil, err
	}
	p.wg.Go(func() { p.notify(ctx) })
	p.wg.Go(func() { p.seek(ctx) })
	p.wg.Go(func() { p.followName(ctx) })
	return p, nil
}

func splitPort(addr string) (string, int, error) {
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, fault.Invalid("gossip", "The gossip address %q must have the form HOST:PORT.", addr)
	}
	port, err := strconv.Atoi(portText)
	if err != nil || port < 0 || port > 65535 {
		return "", 0, fault.Invalid("gossip", "The gossip address %q must have a valid port.", addr)
	}
	return host, port, nil
}

// notify passes changes to Changed, one at a time.
func (p *Pool) notify(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-p.changes:
			if p.o.Changed != nil {
				p.o.Changed(m)
			}
		}
	}
}

// Addr returns the host:port that others are told to dial, with an IP address. It is "" while the host to advertise does not
// resolve.
func (p *Pool) Addr() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.known[p.o.Name].Addr
}

// Members lists all known members, including this node, ordered by name.
func (p *Pool) Members() []Member {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := make([]Member, 0, len(p.known))
	for _, m := range p.known {
		out = append(out, m)
	}
	slices.SortFunc(out, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Count returns the number of known members in state s.
func (p *Pool) Count(s State) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for _, m := range p.known {
		if m.State == s {
			n++
		}
	}
	return n
}

// Dropped returns how many packets, streams and claims have been rejected since the pool was joined, because of a wrong label or
// key, a malformed content, an exceeded limit, or a name that is not allowed.
func (p *Pool) Dropped() int64 { return p.dropped.Load() }

// SetMeta changes this node's metadata.
func (p *Pool) SetMeta(meta []byte) error {
	if len(meta) > MaxMeta {
		return fault.Invalid("gossip", "Gossip metadata must be at most %d bytes, got %d.", MaxMeta, len(meta))
	}
	p.addressMu.Lock() // a list that is just being opened has read the old metadata
	defer p.addressMu.Unlock()
	return p.publish(staying, meta, time.Second)
}

func (p *Pool) publish(flag byte, meta []byte, wait time.Duration) error {
	p.mu.Lock()
	p.meta = append([]byte{flag}, meta...)
	p.mu.Unlock()
	list := p.current()
	if list == nil {
		return nil // it will be said from the start
	}
	// Memberlist silently drops an update while it refutes what others remember of an earlier process.
	err := list.UpdateNode(wait)
	for try := 0; try < maxUpdates && !p.says(meta); try++ {
		err = list.UpdateNode(wait)
	}
	if err != nil {
		return fmt.Errorf("gossip: failed to update this node's metadata: %w", err)
	}
	return nil
}

// maxUpdates limits how often a dropped update is repeated.
const maxUpdates = 3

// says reports whether memberlist has taken meta as this member's.
func (p *Pool) says(meta []byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return bytes.Equal(p.known[p.o.Name].Meta, meta)
}

// Forget removes a member that has left the cluster, so that the pool no longer searches for it.
func (p *Pool) Forget(name string) {
	p.mu.Lock()
	delete(p.known, name)
	p.mu.Unlock()
}

// Keys returns the pool's secret keys; the first one encrypts. The caller must not modify them.
func (p *Pool) Keys() [][]byte { return p.ring.GetKeys() }

// Rotate sets the pool's secret keys: the first one encrypts, the others can still decrypt. A rotation without message loss takes
// three steps, each across the whole pool: add the new key at the end, move it to the front, remove the old key.
func (p *Pool) Rotate(keys [][]byte) error {
	if len(keys) == 0 {
		return fault.Invalid("gossip", "At least one gossip encryption key is required.")
	}
	for _, k := range keys {
		if err := p.ring.AddKey(k); err != nil {
			return fault.Invalid("gossip", "Invalid gossip key: %v.", err)
		}
	}
	if err := p.ring.UseKey(keys[0]); err != nil {
		return fmt.Errorf("gossip: failed to activate the encryption key: %w", err)
	}
	for _, old := range p.ring.GetKeys() {
		if !slices.ContainsFunc(keys, func(k []byte) bool { return string(k) == string(old) }) {
			if err := p.ring.RemoveKey(old); err != nil {
				return fmt.Errorf("gossip: failed to remove the encryption key: %w", err)
			}
		}
	}
	return nil
}

// Leave announces that this node is leaving, and waits until the others know or ctx ends.
func (p *Pool) Leave(ctx context.Context) error {
	wait := 2 * time.Second
	if end, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(end))
	}
	p.addressMu.Lock()
	defer p.addressMu.Unlock()
	list := p.current()
	if list == nil {
		return nil
	}
	p.mu.Lock()
	last := p.meta[1:]
	p.mu.Unlock()
	if err := p.publish(leaving, last, wait/2); err != nil {
		return err
	}
	if err := list.Leave(wait / 2); err != nil {
		return fmt.Errorf("gossip: failed to leave the pool: %w", err)
	}
	return nil
}

// Close stops gossiping without an announcement.
func (p *Pool) Close() error {
	p.cancel()
	p.addressMu.Lock()
	err := p.close()
	p.addressMu.Unlock()
	p.wg.Wait()
	return err
}
