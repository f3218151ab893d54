package schedule

import (
	"context"
	"time"

	"github.com/nexixai/agentos/storage"
)

// Next returns the first time of a line after t.
func Next(text, zone string, t time.Time) (time.Time, error) {
	l, err := parse(text, zone)
	if err != nil {
		return time.Time{}, err
	}
	return l.next(t), nil
}

// Postpone moves a schedule's next time, as a leader does whose clock is ahead by d.
func (s *Service) Postpone(ctx context.Context, tenantID, scheduleID string, d time.Duration) error {
	v, _, err := s.records.Get(ctx, storage.Read{}, tenantID, scheduleID)
	if err != nil {
		return err
	}
	next := v.NextMS + d.Milliseconds()
	args := recordArgs{TenantID: tenantID, ID: scheduleID, DueMS: v.DueMS, NextMS: next, AgainMS: next}
	_, _, err = s.o.Commands.record.Do(ctx, s.o.Store, "", args)
	return err
}
