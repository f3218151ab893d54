package schedule_test

import (
	"testing"

	"github.com/nexixai/agentos/agent/schedule"
)

func TestSchedule_Warnings(t *testing.T) {
	for line, want := range map[string]int{
		"*/45 * * * *": 1, "0 */5 * * *": 1, "0 0 1 */5 *": 1, "0,*/45 */7 * * *": 2,
		"*/15 */6 */2 */3 */2": 0, "*/60 */24 * * *": 0, "0 8-18/5 * * *": 0, "@daily": 0,
	} {
		if got := (&schedule.Schedule{Cron: line}).Warnings(); len(got) != want {
			t.Errorf("%s: %q", line, got)
		}
	}
}
