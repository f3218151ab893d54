package schedule

import (
	"context"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// skew is how much the clocks of two leaders may differ without a schedule being rewound.
const skew = 5 * time.Minute

// rewind brings forward the schedules whose next time was computed under a clock that ran ahead. They
// would otherwise be silent until that time has come.
func (s *Service) rewind(ctx context.Context) (time.Duration, error) {
	later := storage.Range{From: dueIndex().Key(time.Now().Add(skew).UnixMilli()), To: storage.PrefixEnd(dueKeys)}
	entries, err := s.dueEntries(ctx, later)
	for _, e := range entries {
		if ctx.Err() == nil {
			s.rewinder.Try(e.Key, func() error { return s.rewindOne(ctx, e) })
		}
	}
	return leader.Idle, err
}

// dueEntries returns the entries in a part of the index of due schedules.
func (s *Service) dueEntries(ctx context.Context, span storage.Range) (entries []leader.Entry, err error) {
	err = s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(span, func(key string, _ []byte) bool {
			if e, ok := dueIndex().Parse(strings.Clone(key)); ok {
				entries = append(entries, e)
			}
			return true
		})
	})
	return entries, err
}

// SkipMissed moves the schedules that are due to their next times. A cluster that has lost its latest
// writes calls it before it executes anything, because it may have created the missed runs already.
func (s *Service) SkipMissed(ctx context.Context) error {
	now := time.Now()
	entries, err := s.dueEntries(ctx, storage.Range{From: dueKeys, To: dueIndex().Key(now.UnixMilli())})
	if err != nil {
		return err
	}

	for _, e := range entries {
		v, _, err := s.records.Get(ctx, storage.Read{}, e.TenantID, e.ID)
		if err != nil {
			continue // a schedule that can't be read creates no run
		}
		l, err := parse(v.Cron, v.Timezone)
		if err != nil {
			continue
		}

		next := l.nextMS(now)
		args := recordArgs{TenantID: e.TenantID, ID: e.ID, DueMS: e.MS, NextMS: next, AgainMS: next}
		args.Skips = []Skip{{At: now.UTC(), Reason: "The cluster was restored or recovered, and may have created this run before."}}
		if _, _, err := s.o.Commands.record.Do(ctx, s.o.Store, "", args); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) rewindOne(ctx context.Context, e leader.Entry) error {
	v, _, err := s.records.Get(ctx, storage.Read{}, e.TenantID, e.ID)
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	now := time.Now()
	l, err := parse(v.Cron, v.Timezone)
	if err != nil || v.NextMS <= l.nextMS(now.Add(skew)) {
		return nil // a line that can't be parsed is paused when it is due
	}
	next := l.nextMS(now)
	args := recordArgs{TenantID: e.TenantID, ID: e.ID, DueMS: e.MS, NextMS: next, AgainMS: next}
	_, _, err = s.o.Commands.record.Do(ctx, s.o.Store, "", args)
	return err
}
