package forward_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/registry"
)

// An outage that begins while runs are queued for the seller's capacity is no wait for capacity.
// Otherwise the seller would not begin them afterwards, or their timeouts would count as its limit.
func TestForwarder_OutageWhileQueued(t *testing.T) {
	const (
		timeout = time.Minute
		outage  = timeout - 2*paymentTime
	)

	synctest.Test(t, func(t *testing.T) {
		s := &shop{pair: newPair(t, toGlobex{})}
		limited := acmePeering
		limited.Exports = []registry.Grant{acmePeering.Exports[0]}
		limited.Exports[0].Quotas = &registry.GrantQuotas{MaxConcurrentRuns: new(int64(2))}
		s.globex.keep(t, &limited)

		// One run shows the seller how long runs take. Of the next four, two are queued.
		from := time.Now().Add(2*paymentTime + time.Second/2)
		until := from.Add(outage)
		s.network = &faultyWire{Wire: s.wire, silent: func(forward.Call, time.Time) bool {
			return time.Now().After(from) && time.Now().Before(until)
		}}
		s.execute(t, s.pay)
		s.node(t, "stk_acme_1")
		s.order(t, 1, 2*paymentTime, 0, false)
		s.order(t, 4, 10*time.Millisecond, timeout, false)

		retry.Wait(t.Context(), nil, time.Until(from))
		s.peers.set(false)
		retry.Wait(t.Context(), nil, outage)
		s.peers.set(true)

		if got := s.completed(t); got != 5 {
			t.Errorf("got %d completed runs, want 5", got)
		}
	})
}
