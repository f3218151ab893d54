package quota

import (
	"path"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// The usage records have one row per day, principal, agent, model and operation. What a single run spent is stored in the run.
//
//	tenant/{t}/usage/day/{date}/{principal}/{agent}/{model}/{operation}

const day = "2006-01-02"

// tally is the content of a row.
type tally struct {
	requests, input, output, cost, estimated int64
}

func readTally(r storage.Reader, key string) (t tally, err error) {
	_, err = readNumbers(r, key, &t.requests, &t.input, &t.output, &t.cost, &t.estimated)
	return t, err
}

func parseTally(raw []byte) (t tally, err error) {
	err = parseNumbers(raw, &t.requests, &t.input, &t.output, &t.cost, &t.estimated)
	return t, err
}

func (t *tally) write(tx storage.Tx, key string) {
	writeNumbers(tx, key, t.requests, t.input, t.output, t.cost, t.estimated)
}

func (t *tally) add(o tally) {
	t.requests = add(t.requests, o.requests)
	t.input = add(t.input, o.input)
	t.output = add(t.output, o.output)
	t.cost = add(t.cost, o.cost)
	t.estimated = add(t.estimated, o.estimated)
}

func (t *tally) remove(o tally) {
	t.requests = max(t.requests-o.requests, 0)
	t.input = max(t.input-o.input, 0)
	t.output = max(t.output-o.output, 0)
	t.cost = max(t.cost-o.cost, 0)
	t.estimated = max(t.estimated-o.estimated, 0)
}

func tallyOf(u *Usage) tally {
	t := tally{requests: u.Requests, input: u.InputTokens, output: u.OutputTokens, cost: u.CostNUSD}
	if u.Estimated {
		t.estimated = max(u.Requests, 1)
	}
	return t
}

// book adds u to its row.
func book(tx storage.Tx, tenantID string, at time.Time, u *Usage) error {
	key := rowKey(tenantID, at, u)
	t, err := readTally(tx, key)
	if err != nil {
		return err
	}

	before := t.cost
	t.add(tallyOf(u))
	t.write(tx, key)
	return notePurchase(tx, tenantID, at, u, t.cost-before)
}

// unbook removes u from its row, and the row if nothing is left.
func unbook(tx storage.Tx, tenantID string, at time.Time, u *Usage) error {
	key := rowKey(tenantID, at, u)
	t, err := readTally(tx, key)
	if err != nil {
		return err
	}

	before := t.cost
	t.remove(tallyOf(u))
	if t == (tally{}) {
		tx.Delete(key)
	} else {
		t.write(tx, key)
	}
	return notePurchase(tx, tenantID, at, u, t.cost-before)
}

func rowKey(tenantID string, at time.Time, u *Usage) string {
	var buf [256]byte
	b := append(buf[:0], "tenant/"...)
	b = append(b, tenantID...)
	b = append(b, "/usage/day/"...)
	b = at.UTC().AppendFormat(b, day)
	for _, s := range [...]string{u.PrincipalID, u.AgentID, u.Model, u.Operation} {
		b = append(b, '/')
		b = appendName(b, s)
	}
	return string(b)
}

// appendName appends s as one part of a key. It escapes slashes, which would start another part.
func appendName(b []byte, s string) []byte {
	const hex = "0123456789abcdef"
	for i := 0; i < len(s); i++ {
		switch c := s[i]; c {
		case '/', '%':
			b = append(b, '%', hex[c>>4], hex[c&15])
		default:
			b = append(b, c)
		}
	}
	return b
}

func nameOf(part string) string {
	if !strings.Contains(part, "%") {
		return part
	}
	return strings.NewReplacer("%2f", "/", "%25", "%").Replace(part)
}

// CalledBackends returns the names of the model backends in a tenant's usage records.
func CalledBackends(r storage.Reader, tenantID string) (map[string]bool, error) {
	called := make(map[string]bool)

	err := r.Scan(storage.Prefix(tenancy.TenantKey(tenantID, "usage", "day", "")), func(key string, _ []byte) bool {
		modelID := nameOf(path.Base(path.Dir(key))) // see rowKey
		if backend, _, qualified := strings.Cut(modelID, "/"); qualified && !called[backend] && path.Base(key) != BoughtRun {
			called[strings.Clone(backend)] = true
		}
		return true
	})
	return called, err
}

// spentSince returns what was spent in w according to the usage records. These are kept by day, so shorter windows start at zero.
// It reads every row of the window, but only when the window is opened: then there are none, unless the budget is new.
func spentSince(r storage.Reader, tenantID string, w window) (tokens, cost int64, err error) {
	if w.name != "day" && w.name != "month" {
		return 0, 0, nil
	}
	var sum tally
	var failed error
	err = r.Scan(rows(tenantID, w.start, w.end), func(key string, value []byte) bool {
		var t tally
		if t, failed = parseTally(value); failed != nil {
			return false
		}
		if strings.HasSuffix(key, "/"+BoughtRun) {
			t.input, t.output = 0, 0
		}
		sum.add(t)
		return true
	})
	if err == nil {
		err = failed
	}
	return add(sum.input, sum.output), sum.cost, err
}

// rows returns the key range of the rows from the day first up to, but not including, the day end.
func rows(tenantID string, first, end time.Time) storage.Range {
	prefix := tenancy.TenantKey(tenantID, "usage", "day", "")
	return storage.Range{From: prefix + first.Format(day), To: prefix + end.Format(day)}
}
