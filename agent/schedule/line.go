package schedule

import (
	"slices"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // for machines without zone files, such as the container image

	"github.com/robfig/cron/v3"

	"github.com/nexixai/agentos/internal/fault"
)

const (
	maxLine  = 256
	allHours = 1<<24 - 1
)

// line is a parsed cron line in a time zone. Users mean "once a day": a local time that is skipped when clocks go forward comes right after the
// gap, and one that occurs twice when they go back comes once. Lines that name no hours follow real time instead.
type line struct {
	spec  *cron.SpecSchedule // read on a clock without changes
	zone  *time.Location
	finer bool // hourly, or more often
}

func parse(text, zone string) (*line, error) {
	l := new(line)
	var err error
	if l.zone, err = time.LoadLocation(zone); err != nil || zone == "Local" {
		return nil, fault.Invalid("schedule.timezone", "Unknown time zone %.100q; use a name such as Europe/Berlin or UTC.", zone)
	}
	if len(text) > maxLine || strings.Contains(text, "=") { // the parser would take a time zone from the line
		return nil, fault.Invalid("schedule.cron",
			"The cron expression must have five fields: minute, hour, day of the month, month and day of the week.")
	}
	spec, err := read(text)
	if err != nil {
		return nil, err
	}
	spec.Location = time.UTC
	l.spec, l.finer = spec, spec.Hour&allHours == allHours
	if l.next(time.Now()).IsZero() {
		return nil, fault.Invalid("schedule.cron", "The cron expression matches no date in the next few years.")
	}
	return l, nil
}

// read parses the fields of a line.
func read(text string) (*cron.SpecSchedule, error) {
	if name, ok := nickname(text); ok {
		if text = nicknames()[name]; text == "" {
			return nil, fault.Invalid("schedule.cron",
				"A cron shortcut must be @hourly, @daily, @midnight, @weekly, @monthly, @yearly or @annually.")
		}
	}
	fields := strings.Fields(text)
	if len(fields) != 5 {
		return nil, fault.Invalid("schedule.cron",
			"The cron expression must have five fields (minute, hour, day of the month, month, day of the week), such as \"0 8 "+
				"* * 1-5\"; got %d.", len(fields))
	}
	fields[4] = weekdays(fields[4])
	parser := cron.NewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow)
	for i, what := range []string{"minute must be 0 to 59", "hour must be 0 to 23", "day of the month must be 1 to 31", "month must be 1 to 12 or jan to dec", "day of the week must be 0 to 7 or sun to sat"} {
		alone := []string{"*", "*", "*", "*", "*"}
		alone[i] = fields[i]
		// The parser takes an empty list of minutes or hours, and would search years for one of them.
		if _, err := parser.Parse(strings.Join(alone, " ")); err != nil || i < 2 && strings.Trim(fields[i], ",") == "" {
			return nil, fault.Invalid("schedule.cron",
				"Invalid cron expression: the %s; got %q. Lists (1,3), ranges (1-5) and steps (*/2) are allowed.",
				what, strings.Fields(text)[i]).Because(err)
		}
	}
	parsed, err := parser.Parse(strings.Join(fields, " "))
	spec, ok := parsed.(*cron.SpecSchedule)
	if err != nil || !ok {
		return nil, fault.Invalid("schedule.cron", "The cron expression is invalid.").Because(err)
	}
	return spec, nil
}

// nickname returns the name in a line such as @daily.
func nickname(text string) (name string, ok bool) {
	return strings.CutPrefix(strings.ToLower(strings.TrimSpace(text)), "@")
}

// nicknames returns the lines that the names of classic cron stand for.
func nicknames() map[string]string {
	return map[string]string{
		"hourly": "0 * * * *", "daily": "0 0 * * *", "midnight": "0 0 * * *", "weekly": "0 0 * * 0",
		"monthly": "0 0 1 * *", "yearly": "0 0 1 1 *", "annually": "0 0 1 1 *",
	}
}

// weekdays returns the days of the week as the parser knows them. There, Sunday is only 0; elsewhere it is 7 too, and ends ranges.
func weekdays(field string) string {
	parts := strings.Split(field, ",")
	for i, part := range parts {
		days, every, stepped := strings.Cut(part, "/")
		from, to, isRange := strings.Cut(days, "-")
		first, step := weekday(from), 1
		if stepped {
			step, _ = strconv.Atoi(every)
			step = min(step, 7)
		}
		switch {
		case days == "7":
			parts[i] = "0"
		case isRange && first >= 0 && step > 0 && (to == "7" || first > 0 && weekday(to) == 0):
			var all []string
			for day := first; day <= 7; day += step {
				all = append(all, strconv.Itoa(day%7))
			}
			parts[i] = strings.Join(all, ",")
		}
	}
	return strings.Join(parts, ",")
}

// weekday returns the number of a day that is given as a number or a name, or -1.
func weekday(day string) int {
	if len(day) == 1 {
		return strings.Index("01234567", day)
	}
	return slices.Index([]string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}, strings.ToLower(day))
}

// next returns the first time after t, or zero if there is none in the next years.
func (l *line) next(t time.Time) time.Time {
	for within := t.In(l.zone); ; { // a period in which the clocks don't change
		offset, clock := offsetAt(within), t.Add(offsetAt(within)).UTC()
		begin, end := within.ZoneBounds()
		if !end.IsZero() && !end.After(within) {
			// Where a zone is given by a rule, ZoneBounds also ends a period after 365 days of the year
			// in UTC. On the last day of a leap year, that end has passed.
			end = within.Truncate(24 * time.Hour).Add(24 * time.Hour)
		}
		if !begin.IsZero() && !l.finer {
			// If the clocks went back, they showed what comes before this time once already.
			if seen := begin.Add(offsetAt(begin.Add(-1)) - 1).UTC(); offset < offsetAt(begin.Add(-1)) && clock.Before(seen) {
				clock = seen
			}
		}
		shown := l.spec.Next(clock)
		if shown.IsZero() { // Next looks five years ahead, and leap days can be eight apart
			shown = l.spec.Next(clock.AddDate(5, 0, 0))
		}
		if shown.IsZero() {
			return shown
		}
		at := shown.Add(-offset)
		if end.IsZero() || at.Before(end) {
			return at
		}
		if !l.finer && shown.Before(end.Add(offsetAt(end)).UTC()) { // the clocks skip it
			return end.UTC()
		}
		within, t = end, end.Add(-1)
	}
}

// nextMS is next in Unix milliseconds, or 0 if there is none.
func (l *line) nextMS(t time.Time) int64 {
	if t = l.next(t); t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

// offsetAt returns how far local clocks are ahead of UTC at t.
func offsetAt(t time.Time) time.Duration {
	_, seconds := t.Zone()
	return time.Duration(seconds) * time.Second
}
