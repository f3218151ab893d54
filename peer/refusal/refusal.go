// Package refusal lets an executor find the forwarded runs that it has refused. They are records of
// the audit log, so that they share its isolation, retention, export and deletion.
package refusal

import (
	"cmp"
	"regexp"
	"sync"

	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/audit"
)

// A node records a burst of refusals for each peering, and then perSecond.
const burst, perSecond = 200, 1

// Limiter bounds the records of each peering. The zero value is ready for concurrent use.
type Limiter struct {
	mu       sync.Mutex
	peerings map[string]*allowance
}

type allowance struct {
	rate    *rate.Limiter
	last    map[string]fault.Code // by run; an origin repeats a forward that is refused for the moment
	omitted int
}

// Allow reports whether to record a refusal, and how many were over the rate since the last record.
func (l *Limiter) Allow(peeringID, runID string, code fault.Code) (omitted int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.peerings == nil {
		l.peerings = make(map[string]*allowance)
	}
	a := l.peerings[peeringID]
	if a == nil {
		a = &allowance{rate: rate.NewLimiter(perSecond, burst), last: make(map[string]fault.Code)}
		l.peerings[peeringID] = a
	}
	switch {
	case a.last[runID] == code:
		return 0, false
	case !a.rate.Allow():
		a.omitted++
		return 0, false
	case len(a.last) >= 5*burst:
		clear(a.last)
	}
	a.last[runID], omitted, a.omitted = code, a.omitted, 0
	return omitted, true
}

// contractField matches the levels of a field's path that have no keys of the caller.
var contractField = regexp.MustCompile(`^forward(\.[a-z_]+){0,2}`)

// Reason returns the message of a refusal, unless that may quote the request.
func Reason(f *fault.Error) string {
	if f.Code != fault.InvalidRequest {
		return f.Message
	}
	field, _ := f.Details["field"].(string)
	return "The request is invalid in " + cmp.Or(contractField.FindString(field), "its body") + "; the sender's error has the details."
}

// Find returns the last refusal of a run that was meant for a tenant, or nil. Those of a peer without
// a grant are in the platform's chain. It searches only the newest records of both chains.
func Find(r storage.Reader, tenantID, runID string) (*audit.Record, error) {
	for _, chain := range []string{tenantID, ""} {
		found, _, err := audit.List(r, chain, audit.Filter{Action: "http.post", RunID: runID, Newest: true}, 1)
		if err != nil {
			return nil, err
		}
		if len(found) == 1 && (chain != "" || found[0].Details["claimed_tenant_id"] == tenantID) {
			return &found[0], nil
		}
	}
	return nil, nil
}
