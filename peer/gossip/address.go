package gossip

import (
	"context"
	"errors"
	"log"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/zaplog"
)

const (
	// lookupRetry is how often the own name is looked up while it doesn't resolve, and lookupInterval how often afterwards.
	lookupRetry    = time.Second
	lookupInterval = 10 * time.Second
	// leaveTimeout limits how long it takes to announce that this node leaves its old address.
	leaveTimeout = time.Second
)

// list is memberlist with one own address. memberlist can't change its address, so a pool whose address changes opens another list.
type list struct {
	*memberlist.Memberlist
	stopTransport context.CancelFunc
	wg            sync.WaitGroup
}

// current returns the list in use, or nil while the own address is unknown.
func (p *Pool) current() *list {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.list
}

// ownIP returns the IP address that others dial. If a host name doesn't resolve, the error is a *net.DNSError.
func (p *Pool) ownIP(ctx context.Context) (string, error) {
	host, _, err := splitPort(p.advertised())
	if err != nil {
		return "", err
	}
	if ip := net.ParseIP(host); ip != nil {
		if ip.IsUnspecified() {
			return "", fault.Invalid("gossip_advertise", "gossip_advertise must be an address that other nodes can reach, not %q.", host)
		}
		return host, nil
	}
	ips, err := p.o.Lookup(ctx, host)
	if err != nil {
		return "", err
	}
	if p.onlyLocalName(host, ips) {
		return p.o.MachineIP(), nil
	}
	if now, _, err := net.SplitHostPort(p.Addr()); err == nil && slices.Contains(ips, now) {
		return now, nil // one of several addresses is as good as another
	}
	return ips[0], nil
}

// onlyLocalName reports whether the own name has only loopback addresses on this machine, although the
// pool is meant to be reached from others.
func (p *Pool) onlyLocalName(host string, ips []string) bool {
	bound, _, _ := splitPort(p.o.Bind)
	listensEverywhere := bound == "" || net.ParseIP(bound).IsUnspecified()

	name := strings.ToLower(strings.TrimSuffix(host, "."))
	meantAsLoopback := name == "localhost" || strings.HasSuffix(name, ".localhost")

	routed := slices.ContainsFunc(ips, func(ip string) bool { return !net.ParseIP(ip).IsLoopback() })
	return p.o.MachineIP != nil && listensEverywhere && !meantAsLoopback && !routed
}

// advertised returns the host:port that others dial, as configured.
func (p *Pool) advertised() string {
	if p.o.Advertise != "" {
		return p.o.Advertise
	}
	return p.o.Bind
}

// open starts to listen, and gossips under the address ip.
func (p *Pool) open(ctx context.Context, ip string) error {
	conf, err := p.config(ctx, ip)
	if err != nil {
		return err
	}
	unusable := func(err error) error {
		return fault.New(fault.Unavailable, "Failed to listen for gossip on %s (UDP and TCP): %v.",
			p.o.Bind, err).With("service", "gossip").Because(err)
	}
	streams, err := bind(conf, p.o.Network, &p.dropped)
	if err != nil {
		return unusable(err)
	}
	conf.Transport = streams
	members, err := memberlist.Create(conf)
	if err != nil {
		return unusable(errors.Join(err, streams.Shutdown()))
	}
	// The listeners can't shut down while their channels aren't drained, so these two goroutines end after them.
	wire, unplug := context.WithCancel(context.Background())
	l := &list{Memberlist: members, stopTransport: unplug}
	l.wg.Go(func() { streams.acceptStreams(wire) })
	l.wg.Go(func() { streams.filterPackets(wire) })
	p.mu.Lock()
	p.list = l
	p.mu.Unlock()
	return nil
}

// close stops listening. The caller holds addressMu.
func (p *Pool) close() error {
	l := p.current()
	if l == nil {
		return nil
	}
	err := l.Shutdown()
	l.stopTransport()
	l.wg.Wait()
	p.mu.Lock()
	p.list = nil
	p.mu.Unlock()
	return err
}

// followName looks up the own name until ctx is done, and gossips under its new address when that has changed.
func (p *Pool) followName(ctx context.Context) {
	host, _, _ := splitPort(p.advertised())
	if net.ParseIP(host) != nil {
		return
	}
	for next := lookupRetry; retry.Wait(ctx, nil, next); {
		next = lookupInterval
		ip, err := p.ownIP(ctx)
		if err == nil {
			err = p.move(ctx, ip)
		}
		if err != nil && ctx.Err() == nil {
			next = lookupRetry
			p.log.Debug("failed to change gossip address", zap.Error(err))
		}
		if p.current() == nil || p.o.Fast {
			next = lookupRetry
		}
	}
}

// move makes ip the own address, unless it is already.
func (p *Pool) move(ctx context.Context, ip string) error {
	p.addressMu.Lock()
	defer p.addressMu.Unlock()
	before, _, _ := net.SplitHostPort(p.Addr())
	l := p.current()
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case l != nil && before == ip:
		return nil
	case l != nil:
		// The others accept another address only from a member that has left or is long dead.
		if err := l.Leave(leaveTimeout); err != nil {
			p.log.Info("failed to announce new address; other members will detect the change", zap.Error(err))
		}
		if err := p.close(); err != nil {
			p.log.Warn("failed to shut down gossip on the old address", zap.Error(err))
		}
	}
	p.markDead()
	if err := p.open(ctx, ip); err != nil {
		return err
	}
	p.log.Info("gossip address updated because this node's host name resolves to a new IP address",
		zap.String("address", p.Addr()), zap.String("before", before))
	p.Seek()
	return nil
}

// markDead marks the other members as dead, so that they are searched for: a new list knows nobody.
func (p *Pool) markDead() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, m := range p.known {
		if name != p.o.Name && m.State == Alive {
			m.State = Dead
			p.known[name] = m
		}
	}
}

// config returns memberlist's configuration for a node that others dial at ip.
func (p *Pool) config(ctx context.Context, ip string) (*memberlist.Config, error) {
	c := memberlist.DefaultLANConfig()
	c.DeadNodeReclaimTime = 30 * time.Second
	if p.o.Fast {
		c.ProbeInterval, c.ProbeTimeout = 200*time.Millisecond, 100*time.Millisecond
		c.GossipInterval, c.SuspicionMult, c.PushPullInterval = 50*time.Millisecond, 3, 5*time.Second
		c.TCPTimeout, c.DeadNodeReclaimTime = 2*time.Second, 3*time.Second
	}
	var err error
	if c.BindAddr, c.BindPort, err = splitPort(p.o.Bind); err != nil {
		return nil, err
	}
	if c.BindAddr != "" && net.ParseIP(c.BindAddr) == nil { // memberlist would listen on all interfaces
		ips, err := p.o.Lookup(ctx, c.BindAddr)
		if err != nil {
			return nil, err
		}
		c.BindAddr = ips[0]
	}
	if _, c.AdvertisePort, err = splitPort(p.advertised()); err != nil {
		return nil, err
	}
	c.Name, c.Label, c.Keyring = p.o.Name, p.o.Label, p.ring
	c.AdvertiseAddr = ip
	c.EnableCompression = false // avoids decompression bombs, and metadata is small
	c.Delegate, c.Events, c.Alive, c.Conflict = p, p, p, p
	c.Logger = log.New(&levels{log: p.log, repeats: zaplog.NewLimiter(logInterval), dropped: &p.dropped}, "", 0)
	c.LogOutput = nil
	return c, nil
}
