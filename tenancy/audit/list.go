package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Filter selects records of a chain. Zero values select everything.
type Filter struct {
	From, To time.Time // From ≤ time < To
	Action   string    // e.g. "run.create", or "run" or "run." for all actions with that prefix
	RunID    string    // in the details
	// Principal is who has acted.
	Principal string
	// Organization selects the records whose details name that organisation, and the records of requests from
	// one of TrustDomains, which are its own.
	Organization string
	TrustDomains []string
	// Omitted are the prefixes of actions that are left out, such as "memory.".
	Omitted []string
	// After continues the list after the record with that sequence number: towards newer records, or older ones if Newest is set.
	After uint64
	// Newest lists the newest records first.
	Newest bool
}

// maxLook limits how many records one call of List reads.
const maxLook = 20_000

// List returns at most limit records of one chain that match f, in the order of the chain, or newest first if f.Newest is set. To
// continue the list, pass next as Filter.After; it is 0 at the end. Because a call reads a bounded number of records, a page may
// have fewer than limit records and still be followed by another.
func List(r storage.Reader, tenantID string, f Filter, limit int) (records []Record, next uint64, err error) {
	records = []Record{}
	if limit <= 0 {
		limit = 50
	}
	if !f.From.IsZero() && !f.To.IsZero() && f.To.Before(f.From) {
		return nil, 0, fault.Invalid("from", "The start time (\"from\") must not be later than the end time (\"to\").")
	}
	looked, last := 0, uint64(0)
	size := 0
	var failed error
	err = r.Scan(f.span(tenantID), func(key string, raw []byte) bool {
		if len(records) == limit || looked == maxLook || size >= tenancy.PageBytes {
			next = last
			return false
		}
		looked++
		var rec Record
		var match bool
		if rec, match, failed = f.match(raw); failed != nil {
			failed = fmt.Errorf("audit: failed to read record %s: %w", key, failed)
			return false
		}
		last = sequenceOf(key)
		if match {
			records = append(records, rec)
			size += len(raw)
		}
		return true
	})
	if err == nil {
		err = failed
	}
	if err != nil {
		return nil, 0, err
	}
	return records, next, nil
}

// span returns the part of the chain that f may select. It covers records only; the key of the head sorts after them.
func (f *Filter) span(tenantID string) storage.Range {
	prefix := tenancy.ChainPrefix(tenantID)
	span := storage.Range{From: prefix + "0", To: prefix + ":", Reverse: f.Newest}
	if f.After > 0 {
		if f.Newest {
			span.To = tenancy.ChainKey(tenantID, f.After)
		} else {
			span.From = tenancy.ChainKey(tenantID, f.After+1)
		}
	}
	return span
}

func sequenceOf(key string) (n uint64) {
	for i := len(key) - 16; i >= 0 && i < len(key); i++ {
		n = n*10 + uint64(key[i]-'0')
	}
	return n
}

func (f *Filter) match(raw []byte) (rec Record, ok bool, err error) {
	// These checks avoid decoding most records.
	if f.Action != "" && !bytes.Contains(raw, []byte(f.Action)) || !bytes.Contains(raw, []byte(f.RunID)) {
		return rec, false, nil
	}
	if id.Valid(f.Principal) && !bytes.Contains(raw, []byte(f.Principal)) { // JSON doesn't escape an id
		return rec, false, nil
	}
	if f.Organization != "" && !bytes.Contains(raw, []byte(`"organization":`)) && !bytes.Contains(raw, []byte(`"peer":`)) {
		return rec, false, nil
	}
	if at, ok := timeOf(raw); ok && !f.spans(at) {
		return rec, false, nil
	}
	if err := json.Unmarshal(raw, &rec); err != nil {
		return rec, false, err
	}
	if !f.spans(rec.Time) || f.RunID != "" && rec.Details["run_id"] != f.RunID {
		return rec, false, nil
	}
	if slices.ContainsFunc(f.Omitted, func(prefix string) bool { return strings.HasPrefix(rec.Action, prefix) }) {
		return rec, false, nil
	}
	if f.Principal != "" && rec.Principal != f.Principal {
		return rec, false, nil
	}
	if f.Organization != "" && rec.Details["organization"] != f.Organization && !slices.Contains(f.TrustDomains, rec.Peer) {
		return rec, false, nil
	}
	if f.Action == "" || rec.Action == f.Action {
		return rec, true, nil
	}

	isPrefix := !strings.Contains(f.Action, ".") || strings.HasSuffix(f.Action, ".")
	return rec, isPrefix && strings.HasPrefix(rec.Action, f.Action), nil
}

func (f *Filter) spans(at time.Time) bool {
	return (f.From.IsZero() || !at.Before(f.From)) && (f.To.IsZero() || at.Before(f.To))
}

// timeOf finds the time in an encoded record. Only the record's id and number precede it.
func timeOf(raw []byte) (at time.Time, ok bool) {
	_, rest, _ := bytes.Cut(raw, []byte(`"time":"`))
	text, _, _ := bytes.Cut(rest, []byte(`"`))
	err := at.UnmarshalText(text)
	return at, err == nil
}
