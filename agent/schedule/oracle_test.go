package schedule_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/tests/form"
)

// step is the resolution of the oracle. All offsets and transitions of the zones below are
// multiples of it.
const step = 15 * time.Minute

// field is a set of values of a cron field; nil stands for "*".
type field []int

func (f field) has(v int) bool { return f == nil || slices.Contains(f, v) }

func (f field) String() string {
	if f == nil {
		return "*"
	}
	var values []string
	for _, v := range f {
		values = append(values, strconv.Itoa(v))
	}
	return strings.Join(values, ",")
}

// cronLine is a cron line as the oracle sees it, without the parser.
type cronLine struct{ minute, hour, day, month, weekday field }

func (c cronLine) String() string {
	return fmt.Sprint(c.minute, c.hour, c.day, c.month, c.weekday)
}

// matches reports whether the line names a wall clock reading, given as a time in UTC.
func (c cronLine) matches(wall time.Time) bool {
	if !c.minute.has(wall.Minute()) || !c.hour.has(wall.Hour()) || !c.month.has(int(wall.Month())) {
		return false
	}
	day, weekday := c.day.has(wall.Day()), c.weekday.has(int(wall.Weekday()))
	if c.day != nil && c.weekday != nil {
		return day || weekday
	}
	return day && weekday
}

// firings returns the steps at which the line fires, given the wall clock at each step. A line
// with hours fires when the clock passes a matching reading for the first time.
func (c cronLine) firings(walls []time.Time) (steps []int) {
	highest := walls[0]
	for i, wall := range walls {
		fires := c.hour == nil && c.matches(wall)
		for c.hour != nil && highest.Before(wall) {
			highest = highest.Add(step)
			fires = fires || c.matches(highest)
		}
		if fires {
			steps = append(steps, i)
		}
	}
	return steps
}

// drawLine prefers the hours, days and months in which clocks change and years end.
func drawLine(r *rand.Rand) cronLine {
	draw := func(starOdds int, values ...int) (f field) {
		if r.IntN(10) < starOdds {
			return nil
		}
		for range 1 + r.IntN(3) {
			f = append(f, values[r.IntN(len(values))])
		}
		return f
	}
	return cronLine{
		draw(0, 0, 15, 30, 45), draw(3, 0, 1, 2, 3, 9, 22, 23), draw(6, 1, 7, 25, 28, 29),
		draw(6, 1, 2, 3, 4, 9, 10, 11, 12), draw(6, 0, 1, 5, 6),
	}
}

// Lines agree with an oracle that reads the wall clock every quarter of an hour, from around each
// transition, each end of a year and random times. Zone files list transitions until 2037 at most
// and give a rule for later years, so one period lies on each side. Both contain a leap year.
func TestLine_Oracle(t *testing.T) {
	r := rand.New(rand.NewPCG(21, 2))
	for _, name := range []string{
		"UTC", "Europe/Berlin", "Europe/Dublin", "America/New_York", "America/Santiago", "America/Havana", "America/Nuuk",
		"Africa/Cairo", "Africa/Casablanca", "Asia/Kathmandu", "Australia/Lord_Howe", "Pacific/Chatham", "Antarctica/Troll",
	} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, year := range []int{2027, 2039} {
			begin := time.Date(year, 12, 1, 0, 0, 0, 0, time.UTC)
			at := func(i int) time.Time { return begin.Add(time.Duration(i) * step) }
			walls := make([]time.Time, 500*24*time.Hour/step)
			var starts []int
			for i := range walls {
				_, offset := at(i).In(zone).Zone()
				walls[i] = at(i).Add(time.Duration(offset) * time.Second)
				if i > 100 && (walls[i].Sub(walls[i-1]) != step || at(i).Year() != at(i-1).Year()) {
					starts = append(starts, i-97, i-96, i-9, i-4, i-2, i-1, i, i+1, i+3, i+4, i+8, r.IntN(i))
				}
			}
			lines := []cronLine{{field{0}, field{9}, field{29}, field{2}, nil}, {field{0}, field{9}, field{1}, field{1}, nil}}
			for range form.Pick(1, 12) {
				lines = append(lines, drawLine(r))
			}
			for _, line := range lines {
				firings := line.firings(walls)
				for _, start := range starts {
					after := at(start).Add(time.Duration(r.IntN(2)) * time.Duration(r.Int64N(int64(step))))
					got, err := schedule.Next(line.String(), name, after)
					if err != nil {
						t.Fatalf("%q: %v", line, err)
					}
					if i, _ := slices.BinarySearch(firings, start+1); i < len(firings) && !got.Equal(at(firings[i])) {
						t.Fatalf("%q in %s after %v: %v, want %v", line, name, after, got, at(firings[i]))
					} else if i == len(firings) && got.Before(at(len(walls))) {
						t.Fatalf("%q in %s after %v: %v, want none before %v", line, name, after, got, at(len(walls)))
					}
				}
			}
		}
	}
}
