package schedule_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/internal/fault"
)

// Users mean "once a day": a line with hours fires right after a gap of the clock, and once when the clock shows a time twice. Hourly and finer
// lines follow real time.
func TestLine_Next(t *testing.T) {
	for name, c := range map[string]struct{ line, zone, after, want string }{
		"weekdays":                 {"0 8 * * 1-5", "Europe/Berlin", "2026-11-27T08:00:00+01:00", "2026-11-30T08:00:00+01:00 2026-12-01T08:00:00+01:00"},
		"in the gap of spring":     {"30 2 * * *", "Europe/Berlin", "2026-03-28T03:00:00+01:00", "2026-03-29T03:00:00+02:00 2026-03-30T02:30:00+02:00"},
		"after the gap too":        {"30 2,3 * * *", "Europe/Berlin", "2026-03-29T01:00:00+01:00", "2026-03-29T03:00:00+02:00 2026-03-29T03:30:00+02:00"},
		"and where the gap ends":   {"0 2,3 * * *", "Europe/Berlin", "2026-03-29T01:00:00+01:00", "2026-03-29T03:00:00+02:00 2026-03-30T02:00:00+02:00"},
		"twice in autumn":          {"30 2 * * *", "Europe/Berlin", "2026-10-24T03:00:00+02:00", "2026-10-25T02:30:00+02:00 2026-10-26T02:30:00+01:00"},
		"from the second time":     {"30 2 * * *", "Europe/Berlin", "2026-10-25T02:10:00+01:00", "2026-10-26T02:30:00+01:00"},
		"hourly through the gap":   {"30 * * * *", "Europe/Berlin", "2026-03-29T01:00:00+01:00", "2026-03-29T01:30:00+01:00 2026-03-29T03:30:00+02:00 2026-03-29T04:30:00+02:00"},
		"hourly through the hour":  {"30 * * * *", "Europe/Berlin", "2026-10-25T02:00:00+02:00", "2026-10-25T02:30:00+02:00 2026-10-25T02:30:00+01:00 2026-10-25T03:30:00+01:00"},
		"each quarter of an hour":  {"*/15 * * * *", "Europe/Berlin", "2026-10-25T02:45:00+02:00", "2026-10-25T02:00:00+01:00 2026-10-25T02:15:00+01:00"},
		"half an hour of summer":   {"15 2 * * *", "Australia/Lord_Howe", "2026-10-03T12:00:00+10:30", "2026-10-04T02:30:00+11:00 2026-10-05T02:15:00+11:00"},
		"midnight that is skipped": {"0 0 * * *", "America/Santiago", "2026-09-05T12:00:00-04:00", "2026-09-06T01:00:00-03:00 2026-09-07T00:00:00-03:00"},
		"daily":                    {"@daily", "Europe/Berlin", "2026-11-27T08:00:00+01:00", "2026-11-28T00:00:00+01:00 2026-11-29T00:00:00+01:00"},
		"weekly":                   {" @WEEKLY", "UTC", "2026-12-24T00:00:00Z", "2026-12-27T00:00:00Z 2027-01-03T00:00:00Z"},
		"Sunday as 7":              {"0 0 * * 7", "UTC", "2026-12-24T00:00:00Z", "2026-12-27T00:00:00Z 2027-01-03T00:00:00Z"},
		"until Sunday":             {"0 0 * * 6-7", "UTC", "2026-12-24T00:00:00Z", "2026-12-26T00:00:00Z 2026-12-27T00:00:00Z 2027-01-02T00:00:00Z"},
		"until Sunday, by names":   {"0 0 * * wed,fri-Sun", "UTC", "2026-12-24T00:00:00Z", "2026-12-25T00:00:00Z 2026-12-26T00:00:00Z 2026-12-27T00:00:00Z 2026-12-30T00:00:00Z"},
		"each third day":           {"0 0 * * 1-7/3", "UTC", "2026-12-24T00:00:00Z", "2026-12-27T00:00:00Z 2026-12-28T00:00:00Z 2026-12-31T00:00:00Z"},
		"one day of a range":       {"0 0 * * 1-7/9223372036854775807", "UTC", "2026-12-24T00:00:00Z", "2026-12-28T00:00:00Z 2027-01-04T00:00:00Z"},
		"29 February":              {"0 9 29 2 *", "Europe/Berlin", "2036-03-01T00:00:00Z", "2040-02-29T08:00:00Z 2044-02-29T08:00:00Z"},
		"2100 is no leap year":     {"0 9 29 2 *", "Europe/Berlin", "2096-02-01T00:00:00Z", "2096-02-29T08:00:00Z 2104-02-29T08:00:00Z"},
		"the end of a leap year":   {"0 9 * * *", "Europe/Berlin", "2040-12-30T12:00:00Z", "2040-12-31T08:00:00Z 2041-01-01T08:00:00Z"},
		"either field of days":     {"0 0 1-2 * */7", "UTC", "2026-12-24T00:00:00Z", "2026-12-27T00:00:00Z 2027-01-01T00:00:00Z 2027-01-02T00:00:00Z 2027-01-03T00:00:00Z"},
		"UTC":                      {"59 23 31 12 *", "UTC", "2026-12-31T23:59:00Z", "2027-12-31T23:59:00Z"},
	} {
		t.Run(name, func(t *testing.T) {
			at, err := time.Parse(time.RFC3339, c.after)
			if err != nil {
				t.Fatal(err)
			}
			for i, want := range strings.Fields(c.want) {
				if at, err = schedule.Next(c.line, c.zone, at); err != nil {
					t.Fatal(err)
				}
				if w, err := time.Parse(time.RFC3339, want); err != nil || !at.Equal(w) {
					t.Fatalf("time %d is %s, want %s", i, at.In(w.Location()).Format(time.RFC3339), want)
				}
			}
		})
	}
}

// Whoever mistypes a line reads which field is wrong, and what it may have.
func TestLine_refused(t *testing.T) {
	for line, want := range map[string]string{
		"0 8 * *": "got 4", "@reboot": "@hourly, @daily", "@every 5m": "@hourly, @daily", "x 8 * * *": `minute must be 0 to 59`, "0 24 * * *": `hour must be 0 to 23`, "0 0 0 * *": `day of the month must be 1 to 31`,
		"0 0 1 13 *": `got "13"`, "0 0 * * 8": `got "8"`, "0 0 * * 5-9": "0 to 7", "0 0 * * 1-7/0": `got "1-7/0"`, "*/99999999999999999999 * * * *": "minute",
		", * * * *": "minute must be 0 to 59", "0 0 30 2 *": "matches no date",
	} {
		_, err := schedule.Next(line, "UTC", time.Now())
		if !fault.Is(err, fault.InvalidRequest) || !strings.Contains(fault.Of(err).Message, want) || strings.Contains(fault.Of(err).Message, "strconv") {
			t.Errorf("%s: %v", line, err)
		}
	}
}

// The times of a line only go forward, whatever the clocks do.
func FuzzLine(f *testing.F) {
	f.Add("0 8 * * 1-5", "Europe/Berlin", int64(1774746000))
	f.Add("TZ=Mars", "UTC", int64(0))
	f.Add("*/7 */5 29 2 ?", "Africa/Casablanca", int64(1774746000))
	f.Fuzz(func(t *testing.T, text, zone string, sec int64) {
		at := time.Unix(sec%(1<<33), 0)
		for range 5 {
			next, err := schedule.Next(text, zone, at)
			if err != nil || next.IsZero() {
				return
			}
			if !next.After(at) || next.Sub(at) < time.Minute && at.Unix()%60 == 0 {
				t.Fatalf("%q in %s: %v comes after %v", text, zone, next, at)
			}
			at = next
		}
	})
}
