package audit

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// BrokenError says where a chain has been tampered with or damaged.
type BrokenError struct {
	TenantID string
	Sequence uint64 // the faulty or missing record
	Reason   string
}

// Error implements error.
func (e *BrokenError) Error() string {
	chain := "the platform's chain"
	if e.TenantID != "" {
		chain = "the chain of " + e.TenantID
	}
	return fmt.Sprintf("%s is broken at record %d: %s", chain, e.Sequence, e.Reason)
}

// Verified is what Verify has found.
type Verified struct {
	Records int // how many it has checked
	// Cut is the end of what was deleted at the chain's beginning; nil if the first record is there.
	Cut *Cut
}

// Verify checks that records form one chain, complete from its first record or a signed checkpoint to head. A *BrokenError identifies the first
// record that was edited, removed, added or moved. If head is nil, Verify can't detect that records were cut off at the end. Errors yielded by
// records are returned unchanged. check says whether a checkpoint's signature counts; without it, none does.
func Verify(records iter.Seq2[Record, error], head *Head, check Check) (v Verified, err error) {
	c := chain{last: Head{Hash: tenancy.NoHash}}
	var begins *cutProof
	for r, err := range records {
		if err != nil {
			return v, err
		}
		if v.Records == 0 {
			c.tenantID = r.TenantID
			if r.Sequence > 1 {
				c.last = Head{Sequence: r.Sequence - 1, Hash: r.PrevHash}
				begins = &cutProof{cut: Cut{Head: c.last}}
			}
		}
		if err := c.add(r); err != nil {
			return v, err
		}
		if begins != nil {
			begins.look(r, check)
		}
		v.Records++
	}
	if head != nil {
		if err := c.endsWith(*head); err != nil {
			return v, err
		}
	}
	if begins == nil {
		return v, nil
	}
	if !begins.signed {
		return v, &BrokenError{TenantID: c.tenantID, Sequence: 1, Reason: begins.missing()}
	}
	v.Cut = &begins.cut
	return v, nil
}

// chain checks records one after the other.
type chain struct {
	tenantID string
	last     Head
}

// add checks that r follows the record before it.
func (c *chain) add(r Record) error {
	broken := func(format string, args ...any) error {
		return &BrokenError{TenantID: c.tenantID, Sequence: c.last.Sequence + 1, Reason: fmt.Sprintf(format, args...)}
	}
	switch {
	case r.TenantID != c.tenantID:
		return broken("the record belongs to a different tenant, %q", r.TenantID)
	case r.Sequence <= c.last.Sequence:
		return broken("found record %d instead, which is duplicated or out of order", r.Sequence)
	case r.Sequence > c.last.Sequence+1:
		return broken("the record is missing; found record %d instead", r.Sequence)
	}
	hash, auditID, err := tenancy.AuditSum(r)
	switch {
	case err != nil:
		return broken("failed to hash the record: %v", err)
	case r.PrevHash != c.last.Hash:
		return broken("prev_hash does not match the previous record; one of the two records was modified")
	case r.Hash != hash:
		return broken("the record's content does not match its hash")
	case r.ID != auditID:
		return broken("the record's id does not match its content")
	}
	c.last = Head{Sequence: r.Sequence, Hash: r.Hash}
	return nil
}

// endsWith checks that no record is missing at the end.
func (c *chain) endsWith(head Head) error {
	switch {
	case head.Sequence > c.last.Sequence:
		return &BrokenError{TenantID: c.tenantID, Sequence: c.last.Sequence + 1, Reason: fmt.Sprintf("the record is missing; the chain should continue to record %d",
			head.Sequence)}
	case head.Sequence < c.last.Sequence:
		return &BrokenError{TenantID: c.tenantID, Sequence: head.Sequence + 1, Reason: "the record is past the expected " +
			"end of the chain"}
	case head.Hash != c.last.Hash:
		return &BrokenError{TenantID: c.tenantID, Sequence: c.last.Sequence, Reason: "the record's hash does not match the " +
			"chain's final hash"}
	}
	return nil
}

// maxLine limits the length of a line in a file of records, in bytes. The command that writes a record is limited to a megabyte
// too.
const maxLine = 2 << 20

// Lines reads records from a file with one JSON record per line. It rejects what a hash doesn't cover: unknown members and
// duplicate members. Empty lines are skipped.
func Lines(r io.Reader) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		sc := bufio.NewScanner(r)
		sc.Buffer(nil, maxLine)
		for line := 1; sc.Scan(); line++ {
			raw := bytes.TrimSpace(sc.Bytes())
			if len(raw) == 0 {
				continue
			}
			rec, err := parseLine(raw)
			if err != nil {
				yield(Record{}, fmt.Errorf("line %d: %w", line, err))
				return
			}
			if !yield(rec, nil) {
				return
			}
		}
		if err := sc.Err(); err != nil {
			yield(Record{}, fmt.Errorf("failed to read audit records: %w", err))
		}
	}
}

func parseLine(raw []byte) (rec Record, err error) {
	if err := onlyOnce(json.NewDecoder(bytes.NewReader(raw)), 0); err != nil {
		return rec, err
	}
	if err := json.Unmarshal(raw, &rec); err != nil {
		return rec, err
	}
	if written := rec.Time.UTC().Format(time.RFC3339Nano); !bytes.Contains(raw, []byte(`"`+written+`"`)) {
		return rec, fmt.Errorf("the audit record's timestamp must be written exactly as %s (RFC 3339, UTC)", written)
	}
	return rec, nil
}

// members lists the members of a record, all of which the hash covers.
const members = " audit_id sequence time tenant_id principal action resource outcome correlation_id peer policy details count prev_hash hash "

// onlyOnce reads one value and checks that no object in it has duplicate members, and that the outermost one has only a record's.
func onlyOnce(dec *json.Decoder, depth int) error {
	if depth > 64 {
		return errors.New("the audit record is nested too deeply")
	}
	token, err := dec.Token()
	if err != nil {
		return err
	}
	open, ok := token.(json.Delim)
	if !ok {
		if depth == 0 {
			return errors.New("the audit record must be a JSON object")
		}
		return nil
	}
	seen := make(map[string]bool)
	for dec.More() {
		if open == '{' {
			name, err := dec.Token()
			if err != nil {
				return err
			}
			member := name.(string) // a JSON object's names are strings
			if seen[member] {
				return fmt.Errorf("duplicate field %q", member)
			}
			if depth == 0 && !strings.Contains(members, " "+member+" ") {
				return fmt.Errorf("unknown field %q in audit record", member)
			}
			seen[member] = true
		}
		if err := onlyOnce(dec, depth+1); err != nil {
			return err
		}
	}
	_, err = dec.Token()
	return err
}

// Chain reads a whole chain from the store, for Verify.
func Chain(r storage.Reader, tenantID string) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		all := Filter{}
		err := r.Scan(all.span(tenantID), func(key string, raw []byte) bool {
			rec, err := parseLine(raw)
			if err != nil {
				err = &BrokenError{TenantID: tenantID, Sequence: sequenceOf(key), Reason: err.Error()}
			}
			return yield(rec, err) && err == nil
		})
		if err != nil {
			yield(Record{}, fmt.Errorf("failed to read audit records: %w", err))
		}
	}
}
