package api

import (
	"context"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/tenancy"
)

func schedules(c *call) resource[schedule.Schedule, schedule.Schedule] {
	s := c.s.o.Schedules
	return resource[schedule.Schedule, schedule.Schedule]{
		noun: "schedule", plural: "schedules", param: "schedule_id",
		get: s.Get, list: s.List, put: c.putSchedule, delete: s.Delete,
		updated: func(v *schedule.Schedule) time.Time { return v.UpdatedAt },
		owner:   func(v *schedule.Schedule) (id, tenantID *string) { return &v.ID, &v.TenantID },

		approvals: true, check: c.checkScheduleApprovals, warnings: (*schedule.Schedule).Warnings, plan: c.schedulePlanner(),
	}
}

// putSchedule stores a schedule, and warns if its runs lose a class or a region.
func (c *call) putSchedule(
	ctx context.Context, by tenancy.Actor, v schedule.Schedule,
) (*schedule.Schedule, bool, uint64, error) {
	before, _ := storedOrNil(c, v.ID, c.s.o.Schedules.Get) // the put reports any error
	after, isNew, index, err := c.s.o.Schedules.Put(ctx, by, v)
	if err == nil && before != nil {
		c.bodyWarnings = append(c.bodyWarnings, after.LostBounds(before)...)
	}
	return after, isNew, index, err
}

func (c *call) pauseSchedule() error { return c.changeSchedule(c.s.o.Schedules.Pause) }

func (c *call) resumeSchedule() error { return c.changeSchedule(c.s.o.Schedules.Resume) }

func (c *call) changeSchedule(change func(context.Context, tenancy.Actor, string) (*schedule.Schedule, uint64, error)) error {
	scheduleID, err := c.ident("schedule_id")
	if err != nil {
		return err
	}
	v, index, err := change(c.ctx(), c.actor(), scheduleID)
	return c.result(index, err, http.StatusOK, member{"schedule", v})
}

func (c *call) triggerSchedule() error {
	scheduleID, err := c.ident("schedule_id")
	if err != nil {
		return err
	}
	r, index, err := c.s.o.Schedules.Trigger(c.ctx(), c.actor(), scheduleID, c.key, c.meta())
	return c.result(index, err, http.StatusCreated, member{"run", r})
}
