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

// cronField describes one field of a cron line.
type cronField struct {
	unit, cycle string
	values      int
	// regular says that a step which divides values gives equal intervals, so that others are
	// probably mistakes. Months differ in length, and nothing divides seven days.
	regular bool
}

// cronStep is a part of a cron line with a step, such as "*/15".
type cronStep struct {
	cronField
	text, from string
	every      int
}

// steps returns the parts of the cron line that have steps.
func (s *Schedule) steps() (steps []cronStep) {
	fields := strings.Fields(s.Cron)
	if len(fields) != 5 {
		return nil
	}

	for i, f := range [...]cronField{
		{"minutes", "hour", 60, true},
		{"hours", "day", 24, true},
		{"days", "month", 31, false},
		{"months", "year", 12, true},
		{"days", "week", 7, false},
	} {
		for part := range strings.SplitSeq(fields[i], ",") {
			from, text, _ := strings.Cut(part, "/")
			if every, err := strconv.Atoi(text); err == nil && every > 0 {
				steps = append(steps, cronStep{cronField: f, text: part, from: from, every: every})
			}
		}
	}
	return steps
}

// checkSteps refuses a step that exceeds its field. A step selects values within one field, so "*/90" in
// the minutes would run hourly. Stored lines aren't checked, and keep that meaning.
func (s *Schedule) checkSteps() error {
	for _, step := range s.steps() {
		if step.every > step.values {
			return fault.Invalid("schedule.cron", "%q in the cron expression can't mean every %d %s, because the count restarts "+
				"each %s. The step must be at most %d; list the times instead, or use several schedules.",
				step.text, step.every, step.unit, step.cycle, step.values)
		}
	}
	return nil
}

// checkDays refuses two day fields about which programs disagree. A day matches if either field does,
// but Vixie cron requires both if a field begins with "*" (https://github.com/robfig/cron/issues/70).
// Stored lines aren't checked, and keep their times.
func (s *Schedule) checkDays() error {
	fields := strings.Fields(s.Cron)
	if len(fields) != 5 {
		return nil
	}

	ofMonth, ofWeek := fields[2], fields[4]
	hasStar := strings.Contains(ofMonth+ofWeek, "*")
	if !hasStar || isEveryDay(ofMonth) || isEveryDay(ofWeek) {
		return nil
	}
	return fault.Invalid("schedule.cron", "The day fields %q and %q of the cron expression are ambiguous: a crontab requires both to "+
		"match, and other schedulers either one. One of them must be *. To run when either matches, write both without *, "+
		"as in 1-7 and sun. A day that must match both, such as the first Sunday, can't be expressed.",
		ofMonth, ofWeek)
}

// isEveryDay reports whether a day field leaves the choice to the other day field.
func isEveryDay(field string) bool { return field == "*" || field == "?" || field == "*/1" }

// Warnings describes the steps in the cron line that give unequal intervals.
func (s *Schedule) Warnings() (warnings []string) {
	for _, step := range s.steps() {
		if step.regular && step.values%step.every != 0 && !strings.Contains(step.from, "-") {
			warnings = append(warnings, fmt.Sprintf("%q in the cron expression doesn't mean every %d %s: the intervals are "+
				"uneven, because the count restarts each %s.", step.text, step.every, step.unit, step.cycle))
		}
	}
	return warnings
}
