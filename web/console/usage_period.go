package console

import (
	"strconv"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// monthLayout is how a calendar month is written in addresses and form fields.
const monthLayout = "2006-01"

// period is the time that the usage page covers: whole days in UTC, up to now at most.
type period struct {
	from, to time.Time
	days     int
	// Query is the part of the address that selects it, and Month the calendar month in which it ends.
	Query, Month string
}

// period returns the period that the address selects: a month, or the last 7, 30 or 90 days.
func (q *request) period(now time.Time) (period, error) {
	today := now.Truncate(24 * time.Hour)
	if month := q.query("month"); month != "" {
		from, err := time.Parse(monthLayout, month)
		if err != nil || from.After(now) || from.Unix() < 0 {
			return period{}, fault.Invalid("month", "A month is written like %s, and must have begun.", now.Format(monthLayout))
		}
		p := period{from: from, to: from.AddDate(0, 1, 0).Add(-time.Second), Query: "month=" + month, Month: month}
		if p.to.After(now) {
			p.to = now
		}
		p.days = p.to.Day()
		return p, nil
	}
	days := 30
	if n, _ := strconv.Atoi(q.query("days")); n == 7 || n == 90 {
		days = n
	}
	return period{
		from: today.AddDate(0, 0, 1-days), to: now, days: days, Query: "days=" + strconv.Itoa(days), Month: now.Format(monthLayout),
	}, nil
}

// choices returns the periods to choose from, with p as the chosen one.
func (p period) choices(now time.Time) []choice {
	lastMonth := now.AddDate(0, 0, -now.Day())
	list := []choice{
		{Name: "this month", Value: "month=" + now.Format(monthLayout)},
		{Name: "last month", Value: "month=" + lastMonth.Format(monthLayout)},
		{Name: "7 days", Value: "days=7"},
		{Name: "30 days", Value: "days=30"},
		{Name: "90 days", Value: "days=90"},
	}
	for i := range list {
		list[i].Path, list[i].Chosen = Root+"usage?"+list[i].Value, list[i].Value == p.Query
	}
	return list
}

// CSVPath returns the address of the period's usage as CSV.
func (p period) CSVPath() string { return Root + "usage.csv?" + p.Query }
