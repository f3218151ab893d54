package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// A scrub removes deleted and overwritten values from this member's files. This file decides when;
// see "Scrubbing" in DESIGN.md.

const (
	// scrubAgainAfter is when a scrub is repeated, for the saved results of commands that were still
	// in the state.
	scrubAgainAfter = storage.AnswerTTL + time.Minute
	// scrubRestFactor makes the pause after a scrub this many times as long as its compactions.
	scrubRestFactor = 4
	// maxBackupDelay is how long a backup waits for a scrub that is due.
	maxBackupDelay = 5 * time.Second
)

// scrubKey holds a scrubRecord. It isn't replicated, but is copied with the tables that it describes.
var scrubKey = []byte(metaPrefix + "scrubbed")

// scrubRecord describes the last scrub of a state.
type scrubRecord struct {
	// Digest is that of the records under Options.ScrubAfter, and Index the entry at which it was read.
	Digest uint64 `json:"digest"`
	Index  uint64 `json:"index"`
	// Again is when the scrub has to be repeated, or zero.
	Again time.Time `json:"again,omitzero"`
}

// scrubber is the state of scrubLoop.
type scrubber struct {
	// changes counts the changes under Options.ScrubAfter, and handled those that need no more scrub.
	changes, handled atomic.Uint64
	hurry            chan struct{} // capacity 1: a backup waits
	failures         atomic.Uint64
	// rewriting is how long the present pass has compacted. Only scrubLoop uses it.
	rewriting time.Duration
}

// Applied implements storage.Watcher.
func (c *scrubber) Applied(uint64, []storage.Change) { c.changes.Add(1) }

// Jumped implements storage.Watcher.
func (c *scrubber) Jumped(uint64) { c.changes.Add(1) }

// startScrubbing starts scrubLoop, if the options ask for it.
func (s *Store) startScrubbing() {
	if len(s.o.ScrubAfter) == 0 {
		return
	}

	for _, prefix := range s.o.ScrubAfter {
		s.Watch(prefix, &s.scrubber) // for the life of the store
	}
	s.scrubber.changes.Add(1) // an earlier process may have left a scrub undone
	s.background.Go(s.scrubLoop)
}

func (s *Store) scrubLoop() {
	for pause := s.o.SnapshotInterval; ; {
		select {
		case <-time.After(pause):
		case <-s.scrubber.hurry:
		case <-s.stop:
			return
		}

		s.scrubber.rewriting = 0
		index, err := s.scrubStateIfDue()
		pause = max(s.o.SnapshotInterval, scrubRestFactor*s.scrubber.rewriting)

		if err == nil {
			err = s.scrubLog(index)
		} else {
			s.scrubber.failures.Add(1)
		}
		if err != nil && !errors.Is(err, errScrubLater) && !s.stopped() {
			s.log.Warn("failed to remove deleted data from the store's files; will retry", zap.Error(err))
		}
	}
}

// scrubStateIfDue returns the entry before which the log may hold what has been scrubbed from the state.
func (s *Store) scrubStateIfDue() (index uint64, err error) {
	changes := s.scrubber.changes.Load() // first, because an install replaces the state and then counts
	st := s.acquire()
	if st == nil {
		return 0, storage.ErrClosed
	}
	defer st.release()

	last, err := readScrubRecord(st.db)
	if err != nil {
		return 0, err
	}

	repeat := !last.Again.IsZero() && time.Now().After(last.Again)
	if !repeat && changes == s.scrubber.handled.Load() {
		return last.Index, nil
	}

	next, err := s.nextScrub(st, last, repeat)
	if err != nil {
		return 0, err
	}
	if err := s.scrubState(st, next); err != nil {
		return 0, err
	}

	s.scrubber.handled.Store(changes)
	return next.record.Index, nil
}

func readScrubRecord(db *pebble.DB) (record scrubRecord, err error) {
	raw, err := get(db, scrubKey)
	if err == nil && raw != nil {
		err = json.Unmarshal(raw, &record)
	}
	return record, err
}

// scrubPlan is a scrub that begins now.
type scrubPlan struct {
	// scope is empty if nothing has to be compacted.
	scope  []pebble.KeyRange
	record scrubRecord
	// hashes is the next value of scrubbedRecordsKey, or nil if that stays.
	hashes []byte
}

func (s *Store) nextScrub(st *state, last scrubRecord, repeat bool) (plan scrubPlan, err error) {
	view := &snapshot{state: st}
	defer view.close()

	all, err := s.readTriggers(view)
	if err != nil {
		return plan, err
	}
	scrubbed, err := get(st.db, scrubbedRecordsKey)
	if err != nil {
		return plan, err
	}
	if hashes := all.encodeHashes(); !bytes.Equal(hashes, scrubbed) { // also after a scrub that recorded no hashes
		plan.hashes = hashes
	}

	var due triggers
	var results []storage.Range
	plan.record = last
	if repeat {
		due = s.unfinished(all)
		results = append(results, storage.Prefix(savedResults))
		if plan.record.Again, err = repeatAgain(view, last); err != nil {
			return plan, err
		}
	}

	if digest := all.digest(); digest != last.Digest {
		plan.record = scrubRecord{Digest: digest, Index: view.Index(), Again: time.Now().Add(scrubAgainAfter)}
		changed := all.without(scrubbed)
		if len(changed) == 0 { // a record is gone, and its scope is unknown
			plan.scope = allKeys()
			return plan, view.err
		}
		due = append(due, changed...)
	}

	plan.scope = s.scopeOf(view, due, results...)
	return plan, view.err
}

func (s *Store) unfinished(all triggers) triggers {
	return slices.DeleteFunc(slices.Clone(all), func(t trigger) bool {
		return s.o.ScrubUnfinished == nil || !s.o.ScrubUnfinished(t.key, t.value)
	})
}

// repeatAgain returns when a repetition has to be repeated, or zero. After an outage, results that
// have long expired may not have been removed yet.
func repeatAgain(r storage.Reader, last scrubRecord) (again time.Time, err error) {
	expiry, saved, err := storage.NextAnswer(r)
	if saved && expiry.Before(last.Again.Add(storage.AnswerTTL-scrubAgainAfter)) {
		again = time.Now().Add(scrubAgainAfter)
	}
	return again, err
}

// scrubState rewrites the state's tables, and records that.
func (s *Store) scrubState(st *state, plan scrubPlan) error {
	if len(plan.scope) == 0 {
		return recordHashes(st.db, plan.hashes)
	}
	if err := s.awaitEarlierReaders(st); err != nil {
		return err
	}

	began := time.Now()
	err := s.rewriteTables(st.db, plan.scope)
	s.scrubber.rewriting = time.Since(began)
	if err != nil {
		return err
	}

	raw, err := json.Marshal(plan.record)
	if err != nil {
		return err
	}
	if err := errors.Join(st.db.Set(scrubKey, raw, pebble.NoSync), recordHashes(st.db, plan.hashes), st.db.Flush()); err != nil {
		return err
	}

	s.log.Info("removed deleted data from the store's files", zap.Duration("took", s.scrubber.rewriting))
	return nil
}

// recordHashes stores the hashes unless they are nil. Losing them only makes the next scrub wider.
func recordHashes(db *pebble.DB, hashes []byte) error {
	if hashes == nil {
		return nil
	}
	return db.Set(scrubbedRecordsKey, hashes, pebble.NoSync)
}

// AwaitScrub starts a scrub that is due, and waits until that has ended or failed, at most for limit.
// It reports whether the deletions before the call need no more scrub.
func (s *Store) AwaitScrub(ctx context.Context, limit time.Duration) bool {
	changes := s.scrubber.changes.Load()
	failures := s.scrubber.failures.Load()
	done := func() bool { return s.scrubber.handled.Load() >= changes }
	if done() {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	retry.Signal(s.scrubber.hurry)
	for !done() && s.scrubber.failures.Load() == failures && !s.stopped() {
		if !retry.Wait(ctx, nil, scrubPoll) {
			break
		}
	}
	return done()
}
