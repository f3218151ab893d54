//go:build simulation

package lifecycle_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Each organisation copies its runs and their content to a database, which fails at times. A row may
// hold only what its tenant may see, and retention deletes no run that the database lacks.
var _ = register(feature{
	name:  "history",
	needs: []string{"retention", "withheld"},
	counters: []string{
		seen("request", contentSink), seen("result", databaseSink), "expired runs in the database", "failed database calls",
	},
	setup:  scheduleDatabaseOutage,
	atRest: checkExpiredRunsCopied,
})

func scheduleDatabaseOutage(d *draw) step {
	org := d.org()
	after := time.Duration(d.below(20)) * time.Second
	length := time.Duration(d.below(10)) * time.Second
	return newStep(func(w *world) {
		db := &w.orgs[org].database
		db.mu.Lock()
		defer db.mu.Unlock()
		db.downFrom = time.Now().Add(after)
		db.downUntil = db.downFrom.Add(length)
	}, "the database of %s fails in %v for %v", orgNames[org], after, length)
}

func checkExpiredRunsCopied(w *world) {
	if !w.plan.has("history") {
		return
	}
	for _, r := range w.runs {
		if r.replay || r.org.deleting || r.tenantID != busyTenantID {
			continue
		}
		r.org.read(func(s storage.Snapshot) error {
			record, err := s.Get(tenancy.TenantKey(r.tenantID, "runs", r.id))
			if record != nil || err != nil {
				return err
			}

			w.tally["expired runs in the database"]++
			if got, _ := r.org.database.lastEvents.Load(r.tenantID + "/" + r.id); got != fmt.Sprint(r.sequence) {
				w.violate("retention deletes only copied runs", "%v: the database has it up to event %v, want %d", r, got, r.sequence)
			}
			return nil
		})
	}
}

// database is what an organisation's database remembers.
type database struct {
	lastEvents sync.Map // the column last_sequence of run_content, by TENANT/RUN
	positions  sync.Map // by cluster id and source

	mu                  sync.Mutex
	downFrom, downUntil time.Time
}

// databaseConn implements postgres.Server for a process.
type databaseConn struct{ *process }

func (c databaseConn) failure() error {
	db, w := &c.org.database, c.org.w
	db.mu.Lock()
	defer db.mu.Unlock()
	if time.Now().After(db.downFrom) && time.Now().Before(db.downUntil) {
		w.observe(func(moment) { w.tally["failed database calls"]++ })
		return errors.New("the database is down")
	}
	return c.alive.Err()
}

func (c databaseConn) Insert(table string, values []*string) error {
	if err := c.failure(); err != nil {
		return err
	}
	row := make([]string, len(values))
	for i, v := range values {
		if v != nil {
			row[i] = *v
		}
	}

	at := sink{kind: databaseSink, org: c.org, tenantID: row[1], name: table}
	switch table {
	case "positions":
		c.org.database.positions.Store([2]string(row), row[2])
	case "run_content":
		at.kind = contentSink
		c.org.database.lastEvents.Store(row[1]+"/"+row[2], row[len(row)-1])
	}
	c.org.w.record(at, []byte(strings.Join(row, "\t")))
	return nil
}

// Query answers the queries for all positions of a cluster and for one position. Other queries find nothing.
func (c databaseConn) Query(table string, args []any) (rows [][]string, err error) {
	if err := c.failure(); err != nil || table != "positions" {
		return nil, err
	}
	for k, position := range c.org.database.positions.Range {
		switch key := k.([2]string); {
		case key[0] != args[0]:
		case len(args) == 1:
			rows = append(rows, []string{key[1], position.(string)})
		case key[1] == args[1]:
			rows = append(rows, []string{position.(string)})
		}
	}
	return rows, nil
}
