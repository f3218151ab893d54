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
	var entries []leader.Entry
	later := storage.Range{From: dueIndex().Key(time.Now().Add(skew).UnixMilli()), To: storage.PrefixEnd(dueKeys)}
	err := s.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(later, func(key string, _ []byte) bool {
			if e, ok := dueIndex().Parse(strings.Clone(key)); ok {
				entries = append(entries, e)
			}
			return true
		})
	})
	for _, e := range entries {
		if ctx.Err() == nil {
			s.rewinder.Try(e.Key, func() error { return s.rewindOne(ctx, e) })
		}
	}
	return leader.Idle, err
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
