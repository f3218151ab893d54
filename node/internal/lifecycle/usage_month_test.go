//go:build simulation

package lifecycle_test

import (
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/web/console"
)

// The console's page of usage and its download cover the same days, on both sides of a month's end.
//
// Requirements: O7.
func TestUsage_EndOfMonth(t *testing.T) {
	avoidRaceDetectorCrash(t)
	w := newWorld(&plan{regions: []string{"us"}, nodes: 1, unkeyed: true})

	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(time.Date(2000, time.January, 31, 23, 59, 0, 0, time.UTC)))
		w.t = t
		defer w.close()
		w.start()

		a := &aged{world: w, org: w.orgs[0]}
		a.putAgent(a.admin, plainAgent, 0)
		a.run(a.admin, plainAgent, "/say January")
		a.wait(2 * time.Minute)
		a.run(a.admin, plainAgent, "/say February")
		a.run(a.admin, plainAgent, "/say February")
		a.wait(time.Minute)

		handler := a.running()[0].node.Handler()
		pages, err := console.New(console.Options{API: handler, Seal: a.seal, Organization: a.name})
		a.must(err)
		defer pages.Close()

		key, err := a.operator.IssueKey(a.ctx(), busyTenantID, client.KeyCreate{
			PrincipalID: "usr_reader", PrincipalType: "user", Roles: []string{"tenant_admin"},
		})
		a.must(err)
		read := func(path string) string { return consolePage(t, pages.Beside(handler), key.Secret, path) }

		for _, c := range []struct {
			query, calls string
			days         []string
		}{
			{"", "3", []string{"2000-01-31", "2000-02-01"}},
			{"days=7", "3", []string{"2000-01-31", "2000-02-01"}},
			{"month=2000-01", "1", []string{"2000-01-31"}},
			{"month=2000-02", "2", []string{"2000-02-01"}},
		} {
			page := read("/usage?" + c.query)
			calls := regexp.MustCompile(`Model calls</dt><dd class="big">(\d+)`).FindStringSubmatch(page)
			link := regexp.MustCompile(`href="/console([^"]+)" download>Download CSV`).FindStringSubmatch(page)
			if calls == nil || link == nil || calls[1] != c.calls {
				t.Fatalf("%q: got the page %s, want %s model calls and a download", c.query, page, c.calls)
			}

			file := read(link[1])
			if got := regexp.MustCompile(`(?m)^2000-\d\d-\d\d`).FindAllString(file, -1); !slices.Equal(got, c.days) {
				t.Errorf("%q: got the file %s, want the days %q", c.query, file, c.days)
			}
		}
	})
}
