package listener

import (
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/internal/fault"
)

// Limits for one source of unauthenticated calls. Their tokens can't be guessed anyway; the limits bound the work.
const (
	callsPerSecond = 5
	callBurst      = 20
	// maxSources limits the number of sources in each of the two maps.
	maxSources = 4096
)

// RateLimit limits the rate of unauthenticated calls by source. It is safe for concurrent use.
//
// When the younger map is full, it replaces the older one, which is dropped. A source that calls again is moved to the younger
// map, so frequent callers are remembered.
type RateLimit struct {
	mu             sync.Mutex
	younger, older map[string]*rate.Limiter
}

// NewRateLimit returns a RateLimit that has seen no calls.
func NewRateLimit() *RateLimit { return &RateLimit{younger: make(map[string]*rate.Limiter)} }

// Allow returns fault.RateLimited if source, an IP address, calls too often. Use it before reading the body.
func (l *RateLimit) Allow(source string) error {
	key := network(source)
	l.mu.Lock()
	defer l.mu.Unlock()
	one := l.younger[key]
	if one == nil {
		if one = l.older[key]; one == nil {
			one = rate.NewLimiter(callsPerSecond, callBurst)
		}
		if len(l.younger) >= maxSources {
			l.younger, l.older = make(map[string]*rate.Limiter), l.younger
		}
		l.younger[key] = one
	}
	if one.Allow() {
		return nil
	}
	return fault.New(fault.RateLimited, "Too many attempts from %s; retry in a second.", source).After(time.Second)
}

// network returns what counts as one source: an IPv4 address, or an IPv6 /64, since one host usually has all of it.
func network(source string) string {
	ip, err := netip.ParseAddr(source)
	if err != nil || ip.Unmap().Is4() {
		return source
	}
	p, err := ip.WithZone("").Prefix(64)
	if err != nil {
		return source
	}
	return p.String()
}
