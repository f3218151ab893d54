package ledger

import (
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// entry finds the line of a run in one ledger. It holds this side's own line until that is on a
// page, and then only the place.
type entry struct {
	PeeringID string `json:"peering_id"`
	Page      int64  `json:"page,omitempty"`
	Position  int    `json:"position,omitempty"`
	// Unbooked is how much less than a disputed line's amount the origin's usage holds, in nano-dollars.
	// It is nil in old entries.
	Unbooked *int64 `json:"unbooked,omitempty"`
	// Recovered says that a recovered page has booked the run, whose end this side had lost.
	Recovered bool `json:"recovered,omitempty"`

	Line *receipt.Line `json:"line,omitempty"`
	// OpenMS is the entry's time in the index of open lines, or 0 if it has left it.
	OpenMS int64 `json:"open_ms,omitempty"`
	// Deferred says that the run is concluded, and that its line only waits for a rewound ledger.
	Deferred bool `json:"deferred,omitempty"`
	// MissingIn is the month of the statement that lists the line as missing.
	MissingIn receipt.Month `json:"missing_in,omitempty"`
	// These are the origin's facts.Facts. Corrected says that the Estimate or the Purchase is settled.
	Ending      run.Ending    `json:"ending,omitempty"`
	Purchase    *run.Purchase `json:"purchase,omitempty"`
	Unstarted   bool          `json:"unstarted,omitempty"`
	Superseded  bool          `json:"superseded,omitempty"`
	Unconfirmed bool          `json:"unconfirmed,omitempty"`
	Estimate    *run.Estimate `json:"estimate,omitempty"`
	Corrected   bool          `json:"corrected,omitempty"`

	// InputUnknown says that the executor's hash of the input counts; see facts.Facts.
	InputUnknown bool `json:"input_unknown,omitempty"`
}

// runRef names a run by its tenant at this cluster.
type runRef struct {
	TenantID string `json:"tenant_id"`
	RunID    string `json:"run_id"`
}

// ref returns the run of a line.
func (l *Ledger) ref(line *receipt.Line) runRef {
	if l.Role == Origin {
		return runRef{line.OriginTenant, line.RunID}
	}
	return runRef{line.ExecutorTenant, line.RunID}
}

// entry returns a run's entry, or nil.
func (l *Ledger) entry(r storage.Reader, ref runRef) (*entry, error) {
	return jsonkv.Find[entry](r, entryKey(ref.TenantID, ref.RunID, l.ID))
}

func (l *Ledger) putEntry(tx storage.Tx, ref runRef, e *entry) error {
	e.PeeringID = l.PeeringID
	return jsonkv.Set(tx, entryKey(ref.TenantID, ref.RunID, l.ID), e)
}

// open stores an own line that waits for a page, and adds it to sums.
func (l *Ledger) open(tx storage.Tx, e *entry, now time.Time, sums changes) error {
	ref := l.ref(e.Line)
	e.OpenMS = now.UnixMilli()
	tx.Set(openIndex(l.ID).Key(e.OpenMS, ref.TenantID, ref.RunID), nil)
	l.OpenLines++
	sums.addUnsettled(e.Line)
	return l.putEntry(tx, ref, e)
}

// leaveOpen takes a run out of the index of open lines.
func (l *Ledger) leaveOpen(tx storage.Tx, ref runRef, openMS int64) {
	if openMS != 0 {
		tx.Delete(openIndex(l.ID).Key(openMS, ref.TenantID, ref.RunID))
		l.OpenLines--
	}
}

// openBefore returns up to limit runs whose lines have been open since before a time.
func (l *Ledger) openBefore(r storage.Reader, before time.Time, limit int) (refs []runRef, err error) {
	if l.OpenLines == 0 {
		return nil, nil
	}
	x := openIndex(l.ID)
	err = r.Scan(storage.Range{From: x.Prefix, To: x.Key(before.UnixMilli())}, func(key string, _ []byte) bool {
		e, _ := x.Parse(key)
		refs = append(refs, runRef{e.TenantID, e.ID})
		return len(refs) < limit
	})
	return refs, err
}

// placement puts the line of a run at a position of a page.
type placement struct {
	runRef
	Position int `json:"position"`
	// OpenMS is that of the entry, if there was one.
	OpenMS int64 `json:"open_ms,omitempty"`
	// These become those of the entry.
	Unbooked  *int64 `json:"unbooked,omitempty"`
	recovered bool
}

// place points the entries of runs to the ledger's last page.
func (l *Ledger) place(tx storage.Tx, placed []placement) error {
	for _, p := range placed {
		l.leaveOpen(tx, p.runRef, p.OpenMS)
		e := &entry{Page: l.Head, Position: p.Position, Unbooked: p.Unbooked, Recovered: p.recovered}
		if err := l.putEntry(tx, p.runRef, e); err != nil {
			return err
		}
	}
	return nil
}
