package directory

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/registry"
)

const (
	// firstWait gives the other side of a new peering time to record the peering, too.
	firstWait = 200 * time.Millisecond
	// longestWait is the longest time between two attempts at a listener that doesn't answer, if its peering is used.
	// longestRoutedWait applies instead if a route leads there, so that the target is used again soon after its return.
	longestWait       = 30 * time.Second
	longestRoutedWait = 5 * time.Second
	// share is the average time between two polls of any listeners to which no runs are routed. With a hundred of them, each is
	// polled every twenty seconds, and with ten thousand, every half an hour.
	share = 200 * time.Millisecond
	// atOnce is how many of the listeners that become known at the same time, as when the node starts, are polled at once.
	atOnce = 10
	// usedFor is how long a peering counts as used after somebody looked for a node to send a run to.
	// It is also the time after which a peering is idle.
	usedFor = 10 * time.Minute
)

// poller polls one listener until its context is done.
type poller struct {
	d       *Directory
	r       *relation
	address string
	cancel  context.CancelFunc
	soon    chan struct{} // capacity 1: try again as soon as the normal interval allows it
	now     chan struct{} // capacity 1: poll at once, for Refresh
	peering atomic.Pointer[registry.Peering]
	last    *result // nil before the first attempt; guarded by Directory.mu
	// replaced is closed when last has been replaced, or never will be. It is guarded by Directory.mu.
	replaced chan struct{}
	// begun counts the polls, and wanted is the latest for which somebody waits. They are guarded by Directory.mu.
	begun, wanted int

	// The following fields are used only by run.
	stackID          string // the node that answered last
	infoTag, capsTag string
	info             registry.Info
	caps             registry.Capabilities
	issuer           []byte // the key id of the CA that signs, according to caps
	answered         bool   // at least once
	failures         int
	awaited          bool // somebody waits for the present poll
	searches         int  // polls that were made to meet more nodes
}

// result is the state of a listener at the last attempt.
type result struct {
	stackID               string // the node that answered last
	reachable, ready      bool
	rejects               bool // the listener refuses this node
	free                  int
	reason                string
	lastExchange, nextTry *time.Time

	poll int       // the attempt's number
	at   time.Time // when the attempt ended
	idle bool      // the next attempt comes late, because the peering is idle
}

// run polls the listener, for the first time after first.
func (p *poller) run(ctx context.Context, first time.Duration) {
	writes := rate.NewLimiter(rate.Every(10*time.Second), 3) // a peer whose report changes every time must not fill the log

	timer := time.NewTimer(first)
	defer timer.Stop()

	polled := sync.OnceFunc(func() { p.d.unpolled.Add(-1) })
	defer polled()
	defer p.closeResult()

	var last time.Time
	next := time.Now().Add(first)
	for {
		asked := false

		select {
		case <-ctx.Done():
			return

		case <-p.soon:
			// Not more often than at the normal interval. Otherwise two sides that each reject the
			// other's answers would call each other continuously.
			if at := last.Add(p.d.o.Every); at.Before(next) {
				next = at
				timer.Reset(time.Until(at))
			}
			continue

		case <-p.now:
			asked = true

		case <-timer.C:
		}

		if p.begin() || asked { // somebody waits for the report, so it has to be stored
			writes = rate.NewLimiter(writes.Limit(), writes.Burst())
		}

		last = time.Now()
		a, err := p.poll(ctx)
		if ctx.Err() != nil {
			return
		}
		polled()

		if err == nil {
			err = p.store(ctx, a, writes)
		}

		next = p.recordPoll(a, err)
		timer.Reset(time.Until(next))
	}
}

// begin counts a poll, and reports whether Poll waits for its report.
func (p *poller) begin() bool {
	p.d.mu.Lock()
	defer p.d.mu.Unlock()

	p.begun++
	p.awaited = p.begun <= p.wanted
	return p.awaited
}

// recordPoll publishes the result of a poll, and returns the time of the next one.
func (p *poller) recordPoll(a *answer, err error) time.Time {
	if err != nil {
		p.failures++
		p.infoTag, p.capsTag = "", "" // a different node may answer next time
		return p.publish(nil, err)
	}

	p.answered = true
	p.failures = 0
	return p.publish(a, nil)
}

// closeResult tells those who wait for a newer result that there will be none.
func (p *poller) closeResult() {
	close(p.replaced) // only this goroutine writes the field
}

// poll makes an exchange, and repeats it if its failure says nothing about the peer.
func (p *poller) poll(ctx context.Context) (*answer, error) {
	began := time.Now()
	a, err := p.exchange(ctx, exchangeTimeout)
	wasReachable := p.answered && p.failures == 0

	switch {
	case err == nil:
	case p.expectsTunnel(ctx):
		return p.awaitTunnel(ctx, began.Add(exchangeTimeout), err)
	case p.d.o.Resumed().After(began): // this process was stopped meanwhile
		return p.exchange(ctx, exchangeTimeout)
	case wasReachable && time.Since(began) >= exchangeTimeout: // the link now opens a new connection
		return p.exchange(ctx, recheckTimeout)
	}
	return a, err
}

// hurry makes the poller poll again as soon as the normal interval allows it.
func (p *poller) hurry() {
	retry.Signal(p.soon)
}

// pause returns the time until the next attempt: the normal interval or, after failures, an exponentially growing time up to
// longestWait. The listeners of peerings that nobody uses share a fixed number of polls, however many they are; only when one stops
// answering, it is polled again soon, because most failures pass at once. The caller must hold Directory.mu.
func (p *poller) pause(idle bool) time.Duration {
	wait := p.d.o.Every
	if idle {
		wait = idleEvery - rand.N(idleEvery/10)
	}
	if p.failures > 0 {
		longest := longestWait
		if p.d.routed(p.r) {
			longest = max(longestRoutedWait, wait)
		}

		wait = retry.Backoff(wait, longest, p.failures-1)
		wait = wait*3/4 + rand.N(wait/4+1)
	}
	used := p.d.used(p.r)
	if slow := time.Duration(p.d.polled.Load()) * share; slow > wait && !(p.answered && p.failures == 1) && !used {
		wait = max(slow*3/4+rand.N(slow/2), wait)
	}
	return wait
}

// publish publishes the result of the last attempt, and returns the time of the next one.
func (p *poller) publish(a *answer, err error) (next time.Time) {
	l := &result{stackID: p.stackID, at: time.Now()}
	if a != nil {
		now := time.Now().UTC()
		l.lastExchange, l.reachable = &now, true
		l.ready, l.free = a.load(&p.caps)
	}
	if err != nil {
		l.rejects = isRejection(err)
		l.reason = fault.Of(err).Message
		if fault.Is(err, fault.Internal) {
			l.reason = err.Error()
		}
	}
	p.d.mu.Lock()
	l.poll = p.begun
	l.idle = l.ready && l.free > 0 && p.r.idle() // old bad news would turn runs away
	next = l.at.Add(p.pause(l.idle))
	l.nextTry = new(next.UTC())
	if p.last != nil {
		l.lastExchange = cmp.Or(l.lastExchange, p.last.lastExchange)
	}
	p.last = l
	p.d.refresh(p.r)
	close(p.replaced)
	p.replaced = make(chan struct{})
	missed := !l.reachable && !p.r.spare(p)
	p.d.mu.Unlock()
	if !missed {
		return next
	}
	peeringID := p.peering.Load().ID
	if omitted, log := p.d.warnings.Allow(peeringID + " " + p.address); log {
		p.d.log.Warn("health check of peer failed",
			zap.String("peering_id", peeringID), zap.String("address", carrier.Describe(p.address)), zap.Int("left_out", omitted), zap.String("reason", l.reason))
	}
	return next
}
