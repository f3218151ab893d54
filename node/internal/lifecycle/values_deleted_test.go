//go:build simulation

package lifecycle_test

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/storage"
)

// Retention and the erasure of a tenant remove the values whose placeholders an executor has got. A
// run without restore_values stores none.
func TestValues_Deleted(t *testing.T) {
	avoidRaceDetectorCrash(t)
	grant := &client.Grant{
		TenantID: busyTenantID, LocalTenantID: busyTenantID, Scopes: []string{"runs:create", "runs:read", "models:invoke"},
		Agents: []string{"*"}, Journal: "full",
	}
	pair := newStep(func(w *world) { w.pair([]*client.Grant{nil, grant}, 0) }, "pair the organisations")
	w := newWorld(&plan{regions: []string{"us", "us"}, nodes: 1, unkeyed: true, setup: []step{pair}})

	synctest.Test(t, func(t *testing.T) {
		w.t = t
		defer w.close()
		w.start()
		<-time.After(peersLearn)
		origin := w.orgs[0]

		w.sendAddress("marked@example.com", false)
		w.wantTables("marked@example.com", 0)

		removals := []struct {
			address string
			remove  func() error
		}{
			{"expired@example.com", func() error { return w.keepRuns(new(int64(1000))) }},
			{"erased@example.com", func() error {
				if _, err := origin.operator.DisableTenant(w.ctx(), busyTenantID); err != nil {
					return err
				}
				_, err := origin.operator.EraseTenant(w.ctx(), busyTenantID)
				return err
			}},
		}
		for _, r := range removals {
			w.must(w.keepRuns(nil))
			w.sendAddress(r.address, true)
			w.wantTables(r.address, 1)

			w.must(r.remove())
			<-time.After(3 * time.Minute)
			if keys := origin.keysWith(r.address); len(keys) > 0 {
				t.Errorf("%s is still in %v", r.address, keys)
			}
		}
	})
}

func (w *world) keepRuns(ms *int64) error {
	_, err := w.orgs[0].operator.UpdateTenant(w.ctx(), busyTenantID, client.TenantUpdate{RunRetentionMS: client.Some(ms)})
	return err
}

// sendAddress forwards a run that repeats an address.
func (w *world) sendAddress(address string, restores bool) {
	admin := w.orgs[0].admin
	route, err := admin.GetRoute(w.ctx(), "rte_"+orgNames[1])
	w.must(err)

	route.Redact = "pol_default"
	route.RestoreValues = restores
	_, err = admin.PutRoute(w.ctx(), route.ID, *route)
	w.must(err)

	_, err = admin.CreateRun(w.ctx(), agentOf(1), client.RunCreate{Input: client.Text{Text: "/say " + address}})
	w.must(err)
	<-time.After(runPeriod)
}

func (w *world) wantTables(address string, want int) {
	w.t.Helper()
	keys := w.orgs[0].keysWith(address)
	if got := strings.Count(strings.Join(keys, " "), "/values"); got != want || len(keys) == 0 {
		w.t.Errorf("%s is in %v, want its run and %d tables", address, keys, want)
	}
	if keys := w.orgs[1].keysWith(address); len(keys) > 0 {
		w.t.Errorf("the executor has %s in %v", address, keys)
	}
}

// keysWith returns the keys of the tenants' records that contain a text.
func (o *org) keysWith(text string) (keys []string) {
	o.read(func(s storage.Snapshot) error {
		return s.Scan(storage.Prefix("tenant/"), func(key string, value []byte) bool {
			if bytes.Contains(value, []byte(text)) {
				keys = append(keys, strings.Clone(key))
			}
			return true
		})
	})
	return keys
}
