package ledger

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// Record is the line of a run in one ledger.
type Record struct {
	Ledger *Ledger
	// Line is the executor's once it is on a page, and until then this side's own.
	Line  receipt.Line
	State receipt.State
	// Reason says why the line is disputed.
	Reason string
	// Number is 0 while the line is on no page.
	Number   int64
	Position int
	// Page is the signed page, with its Certificates. Both are nil while Number is 0, and may be shared
	// between records.
	Page         *receipt.Page
	Certificates *receipt.Certificates
}

// Ledgers returns the ledgers of a peering in both directions, oldest first.
func (s *Service) Ledgers(ctx context.Context, read storage.Read, peeringID string) (all []Ledger, err error) {
	err = s.o.Store.View(ctx, read, func(r storage.Snapshot) (err error) {
		all, err = List(r, peeringID)
		return err
	})
	return all, err
}

// Receipts returns the lines of a tenant's run, also after the run was deleted. In the middle of a
// chain there are two, and the one that this cluster is the origin of comes first.
func (s *Service) Receipts(ctx context.Context, read storage.Read, tenantID, runID string) ([]Record, error) {
	if !id.Valid(runID) {
		return nil, nil
	}
	records, _, err := s.records(ctx, read, storage.Prefix(entryKey(tenantID, runID, "")), maxPages, Filter{})
	slices.SortStableFunc(records, func(a, b Record) int { return cmp.Compare(b.Ledger.Role, a.Ledger.Role) })
	return records, err
}

// Filter selects lines. A field that is "" selects all.
type Filter struct {
	// Organization is the partner, or a buying tenant of this cluster.
	Organization, AgentID string
	// Month is that in which the run completed.
	Month receipt.Month
	State receipt.State
	Role  Role
}

func (f Filter) selects(r *Record) bool {
	own := Filter{r.Ledger.Organization, r.Line.AgentID, receipt.MonthOf(r.Line.CompletedAt), r.State, r.Ledger.Role}
	if r.Ledger.hasLocalBuyer(f.Organization) {
		own.Organization = f.Organization
	}

	return own == Filter{
		cmp.Or(f.Organization, own.Organization), cmp.Or(f.AgentID, own.AgentID), cmp.Or(f.Month, own.Month),
		cmp.Or(f.State, own.State), cmp.Or(f.Role, own.Role),
	}
}

// hasLocalBuyer reports whether the buyer is the tenant of this cluster that lists show under name.
func (l *Ledger) hasLocalBuyer(name string) bool {
	buyerID := l.Local.BuyerID
	names := []string{buyerID, id.LocalPeerings + "/" + buyerID, l.Organization + "/" + buyerID}
	return l.IsLocal() && slices.Contains(names, name)
}

// maxScanned limits the entries that one call of Lines looks at.
const maxScanned = 5000

// Lines returns up to limit of a tenant's lines after a cursor, the newest run first; fewer if they
// are spread over many large pages, or if f selects few. next is "" after the last.
func (s *Service) Lines(
	ctx context.Context, read storage.Read, tenantID string, f Filter, cursor string, limit int,
) (records []Record, next string, err error) {
	prefix := entryKeys + tenantID + "/"
	keys := storage.Prefix(prefix)
	if keys.Reverse = true; cursor != "" {
		keys.To = prefix + strings.Replace(cursor, "~", "/", 1)
	}
	records, last, err := s.records(ctx, read, keys, limit, f)
	return records, strings.Replace(strings.TrimPrefix(last, prefix), "/", "~", 1), err
}

// records returns up to limit records that f selects. last is the last key that it has looked at, if
// others follow.
func (s *Service) records(
	ctx context.Context, read storage.Read, keys storage.Range, limit int, f Filter,
) (records []Record, last string, err error) {
	scanned := limit
	if f != (Filter{}) {
		scanned = maxScanned
	}
	err = s.o.Store.View(ctx, read, func(r storage.Snapshot) error {
		var found []string
		err := r.Scan(keys, func(key string, _ []byte) bool {
			found = append(found, strings.Clone(key))
			return len(found) <= scanned
		})
		v := resolver{s: s, r: r, ledgers: map[string]*Record{}, pages: map[string]*receipt.Page{}}
		for i, key := range found {
			if i > 0 && (i == scanned || len(records) == limit || v.lines > maxPages*receipt.MaxLines) {
				last = found[i-1]
				break
			}
			record, err := v.resolve(key)
			if err == nil && f.selects(&record) {
				records = append(records, record)
			} else if err != nil && !fault.Is(err, fault.NotFound) { // its page has expired
				return err
			}
		}
		return err
	})
	return records, last, err
}

// resolver turns entries into records, and reads each ledger and page once.
type resolver struct {
	s       *Service
	r       storage.Reader
	ledgers map[string]*Record // with Ledger and Certificates
	pages   map[string]*receipt.Page
	lines   int // on those pages
}

func (v *resolver) resolve(key string) (record Record, err error) {
	var e entry
	if _, err := jsonkv.Get(v.r, key, &e); err != nil {
		return record, err
	}
	ledgerID := key[strings.LastIndexByte(key, '/')+1:]
	shared := v.ledgers[ledgerID]
	if shared == nil {
		shared = &Record{}
		if shared.Ledger, shared.Certificates, err = withAuthorities(v.r, e.PeeringID, ledgerID); err != nil {
			return record, err
		}
		v.ledgers[ledgerID] = shared
	}
	if e.Line != nil {
		record = Record{Ledger: shared.Ledger, Line: *e.Line, State: receipt.Unsettled}
		if e.MissingIn != "" {
			record.State = receipt.Missing
		}
		return record, nil
	}
	record, key = *shared, headKey(ledgerID, e.Page)
	if record.Page = v.pages[key]; record.Page == nil {
		if record.Page, err = v.s.signedPage(v.r, ledgerID, e.Page, shared.Certificates); err != nil {
			return record, err
		}
		v.pages[key], v.lines = record.Page, v.lines+len(record.Page.Lines)
	}
	if e.Position >= len(record.Page.Lines) {
		return record, fmt.Errorf("ledger page %s has no line at position %d", key, e.Position)
	}
	record.Number, record.Position = e.Page, e.Position
	record.State, record.Reason = record.Page.Countersignature.State(e.Position)
	record.Line, err = receipt.DecodeLine(record.Page.Lines[e.Position])
	return record, err
}

func withAuthorities(r storage.Reader, peeringID, ledgerID string) (*Ledger, *receipt.Certificates, error) {
	l, err := Get(r, peeringID, ledgerID)
	if err != nil {
		return nil, nil, err
	}
	certs, err := authorities(r, peeringID)
	return l, certs, err
}

// Statement is the sums of a ledger for a month.
type Statement struct {
	Ledger    *Ledger
	Statement *receipt.Statement
	// Page is the statement's signed page, or nil while the sums are provisional.
	Page *receipt.Page
	// Certificates has the CAs of both sides, and the signers of Page.
	Certificates *receipt.Certificates
	// Evidence is the head that has stopped the ledger, or nil.
	Evidence *Evidence
}

// Statement returns the final statement of a valid month, or else its provisional sums.
func (s *Service) Statement(
	ctx context.Context, read storage.Read, peeringID, ledgerID string, month receipt.Month,
) (*Statement, error) {
	st := &Statement{}
	err := s.o.Store.View(ctx, read, func(r storage.Snapshot) (err error) {
		if st.Ledger, st.Certificates, err = withAuthorities(r, peeringID, ledgerID); err != nil {
			return err
		}
		if st.Evidence, err = jsonkv.Find[Evidence](r, evidenceKeys+ledgerID); err != nil {
			return err
		}
		number, err := jsonkv.Find[int64](r, statementKey(ledgerID, month))
		if err != nil {
			return err
		}
		if number == nil {
			st.Statement, err = st.Ledger.provisional(r, month)
		} else if st.Page, err = s.signedPage(r, ledgerID, *number, st.Certificates); err == nil {
			st.Statement, err = receipt.DecodeStatement(st.Page.Lines[0])
		}
		return err
	})
	return st, err
}

// Pages returns up to limit signed pages after a number, fewer if they are large, and the
// certificates that verify them.
func (s *Service) Pages(
	ctx context.Context, read storage.Read, peeringID, ledgerID string, after int64, limit int,
) (pages []*receipt.Page, certs *receipt.Certificates, err error) {
	err = s.o.Store.View(ctx, read, func(r storage.Snapshot) (err error) {
		var l *Ledger
		if l, certs, err = withAuthorities(r, peeringID, ledgerID); err == nil {
			pages, err = s.signedPages(r, l, after, limit, certs)
		}
		return err
	})
	return pages, certs, err
}

// Probe asks the executor for its last page, and returns an error unless its ledger continues the
// origin's. It changes nothing.
func (s *Service) Probe(ctx context.Context, l *Ledger) (head int64, err error) {
	a, err := s.call(ctx, l, &SyncRequest{Ledger: l.Name, After: l.Head, HeadHash: l.HeadHash})
	if err != nil {
		return 0, err
	}
	if a.Head < l.Head {
		return 0, fmt.Errorf("the peer's copy of the ledger is missing the pages after page %d", a.Head)
	}
	if len(a.Pages) > 0 {
		next, err := receipt.DecodeHead(a.Pages[0].Head)
		if err != nil || next.Prev != l.HeadHash {
			return 0, fmt.Errorf("ledger hash mismatch: the peer's copy does not continue from page %d of the local copy", l.Head)
		}
	}
	return a.Head, nil
}
