package schedule

import (
	"context"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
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

// StoreCron replaces a schedule's cron line without the checks of a put.
func (s *Service) StoreCron(ctx context.Context, by tenancy.Actor, scheduleID, text string) error {
	v, _, err := s.records.Get(ctx, storage.Read{}, by.Auth.TenantID, scheduleID)
	if err != nil {
		return err
	}
	next, err := Next(text, v.Timezone, time.Now())
	if err != nil {
		return err
	}

	v.Cron = text
	v.NextMS = next.UnixMilli()
	_, _, err = s.o.Commands.put.Do(ctx, s.o.Store, "", putArgs{By: by.ForTenant(), Schedule: *v})
	return err
}
