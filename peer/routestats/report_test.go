package routestats_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/peer/routestats"
)

// A target is marked by repeated failures, and loses the mark by a repair or by time.
func TestIsFailing(t *testing.T) {
	statuses := map[rune]run.Status{'+': run.Completed, '-': run.Failed, 'c': run.Canceled, 'r': run.Running}
	now := time.Now()

	for _, c := range []struct {
		name    string
		results string // the newest first
		age     time.Duration
		want    bool
	}{
		{"no runs", "", 0, false},
		{"two failures", "--++++", 0, false},
		{"three failures", "---+++", 0, true},
		{"every second run", "+-+-+-+-", 0, true},
		{"repaired", "+++--+-+--", 0, false},
		{"one run after an outage", "+---++", 0, false},
		{"rare failures", "-++++-++++-", 0, false},
		{"canceled and unfinished runs prove nothing", "crcrcrcrcrcr---", 0, true},
		{"long ago", "---", 2 * time.Hour, false},
	} {
		var runs []*query.PlacedRun
		for i, result := range c.results {
			ended := now.Add(-c.age - time.Duration(i)*time.Second)
			runs = append(runs, &query.PlacedRun{Status: statuses[result], CompletedAt: ended})
		}

		if got := routestats.IsFailing(runs, now); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
