package schedule

import (
	"fmt"
	"strconv"
	"strings"
)

// Warnings describes steps in the cron line that don't give the interval which they suggest. A step
// selects values within one field, so "*/90" in the minutes means hourly. Such lines are valid, and
// keep their meaning.
func (s *Schedule) Warnings() (warnings []string) {
	fields := strings.Fields(s.Cron)
	if len(fields) != 5 {
		return nil
	}
	for i, f := range [...]struct {
		unit, cycle string
		values      int
		// regular says that a step which divides values gives equal intervals, so that others are
		// probably mistakes. Months differ in length, and nothing divides seven days.
		regular bool
	}{
		{"minutes", "hour", 60, true},
		{"hours", "day", 24, true},
		{"days", "month", 31, false},
		{"months", "year", 12, true},
		{"days", "week", 7, false},
	} {
		for part := range strings.SplitSeq(fields[i], ",") {
			from, every, _ := strings.Cut(part, "/")
			step, err := strconv.Atoi(every)
			var effect string
			switch {
			case err != nil || step < 1:
				continue
			case step > f.values:
				effect = "it matches once"
			case f.regular && f.values%step != 0 && !strings.Contains(from, "-"):
				effect = "the intervals are uneven, because the count restarts"
			default:
				continue
			}
			warnings = append(warnings, fmt.Sprintf("%q in the cron expression doesn't mean every %d %s: %s each %s.",
				part, step, f.unit, effect, f.cycle))
		}
	}
	return warnings
}
