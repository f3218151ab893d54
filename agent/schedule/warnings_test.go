package schedule_test

import (
	"testing"

	"github.com/nexixai/agentos/agent/schedule"
)

func TestSchedule_Warnings(t *testing.T) {
	for line, want := range map[string]int{
		"*/90 * * * *": 1, "0-59/90 * * * *": 1, "*/45 * * * *": 1, "0 */36 * * *": 1, "0 */5 * * *": 1, "0 0 */45 * *": 1,
		"0 0 1 */18 *": 1, "0 0 * * */14": 1, "0,*/90 */48 * * *": 2,
		"*/15 */6 */2 */3 */2": 0, "*/60 */24 * * *": 0, "0 8-18/5 * * *": 0, "@daily": 0,
	} {
		if got := (&schedule.Schedule{Cron: line}).Warnings(); len(got) != want {
			t.Errorf("%s: %q", line, got)
		}
	}
}
