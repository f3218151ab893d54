package ledger

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy/drill"
)

const (
	// retention is how long pages and lines are kept. Sums and statements stay.
	retention = 400 * 24 * time.Hour
	// archiveBatches limits one file of an archive, in multiples of enoughBytes of lines.
	archiveBatches = 16
	archiveSuffix  = ".json.gz"
)

// expire deletes what is older than retention, and updates l.
func (s *Service) expire(ctx context.Context, l *Ledger) error {
	for {
		due := false
		err := s.view(ctx, func(r storage.Snapshot) error {
			if keeps, err := drill.Active(r); keeps || err != nil {
				return err
			}
			if err := l.reload(r); err != nil {
				return err
			}
			page, lines, err := l.expired(r, s.now())
			late, lateErr := l.expiredLate(r, s.now())
			due = page || len(lines) > 0 || len(late) > 0 || slices.ContainsFunc(l.Proposals, lapsed(s.now()))
			return errors.Join(err, lateErr)
		})
		if err != nil || !due {
			return err
		}
		if err := commit(ctx, s, s.o.Commands.expire, s.target(l)); err != nil {
			return err
		}
	}
}

// expired reports whether the oldest page has expired, and returns some expired lines that never got
// on a page. An open ledger keeps whatever is still to be signed.
func (l *Ledger) expired(r storage.Reader, now time.Time) (page bool, lines []ownLine, err error) {
	last := l.Countersigned
	if l.State != Open {
		last = l.Head
		lines, err = l.oldLines(r, now.Add(-retention), maxMissing)
	}
	if err != nil || l.Expired >= last {
		return false, lines, err
	}
	h, err := loadHead(r, l.ID, l.Expired+1)
	if err != nil {
		return false, nil, err
	}
	head, err := receipt.DecodeHead(h.Head)
	return err == nil && now.Sub(head.Time) > retention, lines, err
}

// lapsed returns a function that reports whether a proposal has expired.
func lapsed(now time.Time) func(Proposal) bool {
	return func(p Proposal) bool { return now.After(p.ExpiresAt) }
}

// noteLate lets the entry of a line expire for which the origin has stopped waiting.
func (l *Ledger) noteLate(tx storage.Tx, ref runRef, now time.Time) {
	tx.Set(lateIndex(l.ID).Key(now.UnixMilli(), ref.TenantID, ref.RunID), nil)
}

// expiredLate returns some expired keys of noteLate.
func (l *Ledger) expiredLate(r storage.Reader, now time.Time) (late []leader.Entry, err error) {
	x := lateIndex(l.ID)
	err = r.Scan(storage.Range{From: x.Prefix, To: x.Key(now.Add(-retention).UnixMilli())}, func(key string, _ []byte) bool {
		e, _ := x.Parse(strings.Clone(key))
		late = append(late, e)
		return len(late) < maxMissing
	})
	return late, err
}

// expireLate deletes the expired entries of noteLate whose line has never come.
func (l *Ledger) expireLate(tx storage.Tx, now time.Time) error {
	late, err := l.expiredLate(tx, now)
	for _, key := range late {
		tx.Delete(key.Key)
		e, err := l.entry(tx, runRef{key.TenantID, key.ID})
		if err != nil {
			return err
		} else if e == nil || e.Line == nil || e.OpenMS != 0 {
			continue
		}
		if l.Revision++; e.MissingIn != "" {
			l.MissingLines--
		}
		tx.Delete(entryKey(key.TenantID, key.ID, l.ID))
	}
	return err
}

func evalExpire(tx storage.Tx, l *Ledger, a target) error {
	l.Proposals = slices.DeleteFunc(l.Proposals, lapsed(a.Now))
	if err := l.expireLate(tx, a.Now); err != nil {
		return err
	}
	due, lines, err := l.expired(tx, a.Now)
	for _, own := range lines {
		ref := l.ref(own.Line)
		l.leaveOpen(tx, ref, own.OpenMS)
		tx.Delete(entryKey(ref.TenantID, ref.RunID, l.ID))
	}
	if err != nil || !due {
		return err
	}
	l.Expired++
	page, err := loadPage(tx, l.ID, l.Expired)
	if err != nil {
		return err
	}
	c, err := page.Open()
	if err != nil || c.Statement != nil {
		return err
	}
	for _, line := range c.Lines {
		if line == nil {
			continue
		}
		ref := l.ref(line)
		if e, err := l.entry(tx, ref); err != nil {
			return err
		} else if e != nil && e.Page == l.Expired {
			tx.Delete(entryKey(ref.TenantID, ref.RunID, l.ID))
		}
	}
	if line := c.Adjustment(); line != nil {
		tx.Delete(adjustedKey(l.ID, line.Adjusts))
	}
	tx.Delete(headKey(l.ID, l.Expired))
	tx.Delete(bodyKey(l.ID, l.Expired))
	return nil
}

// archived is the content of one file of an archive.
type archived struct {
	Pages []*receipt.Page `json:"pages"`
	*receipt.Certificates
}

// Archive copies the countersigned pages that a backup target doesn't have yet. names are the files
// there, which say how far each ledger has been copied.
func (s *Service) Archive(ctx context.Context, names []string, put func(name string, content []byte) error) (failed error) {
	copied := map[string]int64{} // by the beginning of the name
	for _, name := range names {
		if parts := strings.Split(strings.TrimSuffix(name, archiveSuffix), "."); len(parts) == 3 {
			last, _ := strconv.ParseInt(parts[2], 10, 64)
			copied[parts[0]] = max(copied[parts[0]], last)
		}
	}
	for _, l := range s.Known() {
		if l.IsLocal() && l.Role == Origin { // the seller's side has the same pages
			continue
		}
		prefix, err := s.archivePrefix(ctx, l)
		if err != nil {
			return err
		}
		for after := max(copied[prefix], l.Expired); after < l.Countersigned; {
			content, last, err := s.archiveFile(ctx, l, after)
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("%s: %w", l.ID, err))
				break
			}
			if err := put(fmt.Sprintf("%s.%012d.%012d%s", prefix, after+1, last, archiveSuffix), content); err != nil {
				return err
			}
			after = last
		}
	}
	return failed
}

// archivePrefix returns the beginning of the names of a ledger's files. A local ledger continues after a
// restore or a recovery, with page numbers that the archive may already have.
func (s *Service) archivePrefix(ctx context.Context, l *Ledger) (prefix string, err error) {
	if prefix = fmt.Sprintf("agentos-%s-%s", l.ID, l.Role); !l.IsLocal() {
		return prefix, nil
	}
	err = s.view(ctx, func(r storage.Snapshot) error {
		c, err := registry.GetCluster(r)
		prefix += "-" + c.ID + "-" + c.StoreEpoch
		return err
	})
	return prefix, err
}

// archiveFile returns a file with some countersigned pages after a number, and its last page.
func (s *Service) archiveFile(ctx context.Context, l *Ledger, after int64) (content []byte, last int64, err error) {
	var file archived
	last = after
	err = s.view(ctx, func(r storage.Snapshot) (err error) {
		file.Certificates, err = authorities(r, l.PeeringID)
		for i := 0; i < archiveBatches && last < l.Countersigned && err == nil; i++ {
			var pages []*receipt.Page
			pages, err = s.signedPages(r, l, last, int(l.Countersigned-last), file.Certificates)
			file.Pages, last = append(file.Pages, pages...), last+int64(len(pages))
		}
		return err
	})
	if err != nil {
		return nil, 0, err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	err = errors.Join(json.NewEncoder(w).Encode(file), w.Close())
	return packed.Bytes(), last, err
}
