package schedule

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// OwnerWarnings warns if a schedule will be paused, because its owner lacks the rights for its runs.
// A warning is no reason to fail, so it ignores other errors.
func (s *Service) OwnerWarnings(ctx context.Context, tenantID, scheduleID string) []string {
	v, _, err := s.records.Get(ctx, storage.Read{}, tenantID, scheduleID)
	if err != nil {
		return nil
	}

	_, err = s.owner(ctx, v)
	if !fault.Is(err, fault.Forbidden) {
		return nil
	}

	outcome := "The next scheduled time will pause the schedule again."
	if v.Event != nil {
		outcome = "The next event will pause the trigger again."
	}

	return []string{fmt.Sprintf("%s %s Restore the rights of its owner %s. Or become its owner: save the output of "+
		"'agentos schedules get %s --output yaml', and pass it to 'agentos schedules put' with --file.",
		outcome, fault.Of(err).Message, v.PrincipalID, v.ID)}
}

// logOutcome logs a pause and the latest skip, which nobody would notice in the schedule itself.
func (s *Service) logOutcome(v *stored, outcome *recordArgs) {
	noun := "schedule"
	if v.Event != nil {
		noun = "trigger"
	}
	name := zap.String(noun, v.qualifiedID())

	if n := len(outcome.Skips); n > 0 {
		s.o.Logger.Warn(noun+" skipped a run", name, zap.String("reason", outcome.Skips[n-1].Reason))
	}
	if outcome.Pause != "" {
		s.o.Logger.Warn(noun+" paused", name, zap.String("reason", outcome.Pause))
	}
}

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
