//go:build simulation

package lifecycle_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/seed"
)

// Each member has its own view of the store, and a follower's view lags. A request that acts still
// obeys every change that was acknowledged before it began.
var _ = register(feature{
	name:      "lag",
	counters:  []string{"requests at a member that lags", "requests after a revocation"},
	configure: func(d *draw) { d.plan.nodes = 2 },
	actions:   []action{{1, useRevokedKey}},
})

const obeysChanges = "a request obeys every acknowledged change"

// The longest delays of a follower's view.
const (
	maxApplyLag  = 500 * time.Millisecond
	maxNotifyLag = 20 * time.Millisecond
)

// TestLifecycle_Lagging runs random cases that all have lag. It has only a long form.
func TestLifecycle_Lagging(t *testing.T) {
	form.RequireLong(t)
	avoidRaceDetectorCrash(t)

	first := seed.Get(t)
	for caseSeed := first; caseSeed < first+100; caseSeed++ {
		t.Run(fmt.Sprint("seed=", caseSeed), func(t *testing.T) { runCase(t, drawPlan(caseSeed, nil, "lag")) })
	}
}

// viewOf returns the view of a new process of node i.
func (o *org) viewOf(i int, m *storeMember) view {
	if !o.w.plan.has("lag") {
		return m.Store
	}

	random := rand.New(rand.NewPCG(o.w.plan.seed, uint64(o.index<<8|i)))
	return newLaggingView(m.alive, m.Store, func() (next lag) {
		leader, _ := m.currentLeader()
		if leader == m || !o.w.lagging.Load() {
			return next
		}

		next.apply = time.Duration(random.Int64N(int64(maxApplyLag)))
		if random.IntN(4) == 0 {
			next.notify = time.Duration(random.Int64N(int64(maxNotifyLag)))
		}
		return next
	})
}

// commandCheckKey is the context key of a func() that a member calls before each command.
type commandCheckKey struct{}

func checkCommand(ctx context.Context) {
	if check, ok := ctx.Value(commandCheckKey{}).(func()); ok {
		check()
	}
}

// checkOrdering checks that no request sends a command from a member whose view is outdated.
func (p *process) checkOrdering(next http.Handler) http.Handler {
	w := p.org.w
	return http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		required := p.store.acknowledged.Load()
		reads := r.Method == http.MethodGet || strings.HasSuffix(r.URL.Path, ":search")
		if reads || p.store.Status().Applied >= required {
			next.ServeHTTP(rw, r)
			return
		}

		w.observe(func(moment) { w.tally["requests at a member that lags"]++ })
		check := func() {
			if applied := p.store.Status().Applied; applied < required {
				w.observe(func(moment) {
					w.violate(obeysChanges, "%s %s acts at %s, which has index %d, after index %d was acknowledged",
						r.Method, r.URL.Path, p.store.name, applied, required)
				})
			}
		}
		next.ServeHTTP(rw, r.WithContext(context.WithValue(r.Context(), commandCheckKey{}, check)))
	})
}

// useRevokedKey revokes an administrator's key that all members know, and tries to issue another with it.
func useRevokedKey(d *draw) step {
	org := d.org()
	return newStep(func(w *world) {
		o := w.orgs[org]
		create := client.KeyCreate{PrincipalID: "usr_dismissed", PrincipalType: "user", Roles: []string{"tenant_admin"}}
		key, err := o.operator.IssueKey(w.ctx(), busyTenantID, create)
		if !w.accepted(err) {
			return
		}

		w.pass(maxApplyLag + maxNotifyLag)
		if !w.accepted(o.operator.RevokeKey(w.ctx(), busyTenantID, key.ID)) {
			return
		}

		dismissed := o.client(key.Secret)
		for range o.nodes {
			_, err := dismissed.IssueKey(w.ctx(), busyTenantID, create)
			if err == nil {
				w.violate(obeysChanges, "the revoked key %s has issued another", key.ID)
			}
			if fault.Is(err, fault.Unauthorized) {
				w.tally["requests after a revocation"]++
			}
		}
	}, "an administrator of %s uses a key just after its revocation", orgNames[org])
}
