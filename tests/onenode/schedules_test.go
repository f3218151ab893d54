package onenode_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// Time zones work on a machine without zone files, such as the container image, also for times
// beyond the end of a leap year.
func TestSchedules_NoZoneFiles(t *testing.T) {
	t.Parallel()
	if !harness.InNamespace(t, suite.Binary(t), 2*time.Minute) {
		return
	}
	for _, dir := range []string{"/usr/share/zoneinfo", "/usr/share/lib/zoneinfo", "/usr/lib/locale/TZ", "/etc/zoneinfo"} {
		if _, err := os.Stat(dir); err == nil {
			harness.MountMemory(t, dir, "1m")
		}
	}
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	for id, c := range map[string]struct{ cron, want string }{
		"sch_leap": {"0 9 29 2 *", "-02-29T08:00:00Z"}, "sch_yearly": {"0 9 1 1 *", "-01-01T08:00:00Z"},
	} {
		a := tn.Want(t, 201, "PUT", "/v1/schedules/"+id, map[string]any{"schedule": map[string]any{
			"run_request": harness.Body("x", map[string]any{"agent_id": tn.Agent}), "cron": c.cron, "timezone": "Europe/Berlin",
		}})
		if n := strings.Count(string(a.Body), c.want); n < 5 || !strings.HasSuffix(a.Str("schedule.next_at.4"), c.want) {
			t.Errorf("%q: %s", c.cron, a.Body)
		}
	}
}
