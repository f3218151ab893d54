package api

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// schedules describes how a tenant's schedules are read and written.
func (c *call) schedules() resource[schedule.Schedule, schedule.Schedule] {
	s := c.s.o.Schedules
	return resource[schedule.Schedule, schedule.Schedule]{
		noun: "schedule", plural: "schedules", param: "schedule_id",
		get: c.getSchedule, list: c.listSchedules, put: c.putSchedule, delete: s.Delete, amends: true,
		updated: func(v *schedule.Schedule) time.Time { return v.UpdatedAt },
		owner:   func(v *schedule.Schedule) (id, tenantID *string) { return &v.ID, &v.TenantID },

		warnings: c.scheduleWarnings, plan: c.schedulePlanner(),
		check: func(v *schedule.Schedule) error {
			if v.Cron != "" && v.Event != nil {
				c.bodyWarnings = append(c.bodyWarnings, "event is ignored, because cron is set. Remove cron to create a trigger.")
			}

			_, errKeep := c.flag("keep_paused")
			_, errPaused := c.flag("paused")
			return cmp.Or(errKeep, errPaused, c.checkRunRequest(v), c.checkScheduleApprovals(v))
		},
	}
}

// addressedRequest is a run request that names its agent.
type addressedRequest struct {
	AgentID string `json:"agent_id"`
	run.Request
}

// checkRunRequest refuses unknown fields in a schedule's run request.
func (c *call) checkRunRequest(v *schedule.Schedule) error {
	stored := func() json.RawMessage {
		stored, _ := storedOrNil(c, v.ID, c.s.o.Schedules.Get)
		return cmp.Or(stored, new(schedule.Schedule)).RunRequest
	}

	fields := new(addressedRequest)
	return c.onlyKnown("schedule.run_request", v.RunRequest, fields, alreadyIn(stored, fields))
}

func (c *call) getSchedule(ctx context.Context, r storage.Read, tenantID, id string) (*schedule.Schedule, uint64, error) {
	v, index, err := c.s.o.Schedules.Get(ctx, r, tenantID, id)
	return c.withHookURL(v), index, err
}

func (c *call) listSchedules(
	ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
) ([]schedule.Schedule, string, uint64, error) {
	all, next, index, err := c.s.o.Schedules.List(ctx, r, tenantID, cursor, limit)
	for i := range all {
		c.withHookURL(&all[i])
	}
	return all, next, index, err
}

// putSchedule stores a schedule, and warns if its runs lose a class or a region.
func (c *call) putSchedule(
	ctx context.Context, by tenancy.Actor, v schedule.Schedule,
) (*schedule.Schedule, bool, uint64, error) {
	before, err := storedOrNil(c, v.ID, c.s.o.Schedules.Get)
	if err != nil {
		return nil, false, 0, err
	}
	if err := c.checkTakeover(before, &v); err != nil {
		return nil, false, 0, err
	}

	put := c.s.o.Schedules.Put
	if paused, because := c.pauseAfterPut(before, &v); paused {
		put = c.s.o.Schedules.PutPaused
		v.PausedBecause = because
	}

	after, isNew, index, err := put(ctx, by, v)
	if err == nil && before != nil {
		c.bodyWarnings = append(c.bodyWarnings, after.LostBounds(before)...)
		c.bodyWarnings = append(c.bodyWarnings, inheritedSecretWarnings(before, after, v.Event)...)
	}
	return c.withHookURL(after), isNew, index, err
}

// pauseAfterPut reports whether a put of sent leaves the schedule paused, and returns the node's reason for
// the pause. A person's pause has no reason. stored is nil for a new schedule.
func (c *call) pauseAfterPut(stored, sent *schedule.Schedule) (paused bool, because string) {
	// The resource's check has accepted the parameters.
	pause, _ := c.flag("paused")
	keep, _ := c.flag("keep_paused")
	resume := c.query.Has("paused") && !pause

	switch {
	case resume:
		return false, ""
	case stored == nil:
		return pause || sent.PausedByPerson(), ""
	case stored.Status != schedule.Paused:
		return pause, ""
	}
	return pause || keep || stored.PausedByPerson(), stored.PausedBecause
}

func (c *call) pauseSchedule() error { return c.changeSchedule(c.s.o.Schedules.Pause) }

func (c *call) resumeSchedule() error { return c.changeSchedule(c.s.o.Schedules.Resume) }

func (c *call) changeSchedule(change func(context.Context, tenancy.Actor, string) (*schedule.Schedule, uint64, error)) error {
	scheduleID, err := c.ident("schedule_id")
	if err != nil {
		return err
	}
	v, index, err := change(c.ctx(), c.actor(), scheduleID)
	if err != nil {
		return err
	}

	members := []member{{"schedule", c.withHookURL(v)}}
	if v.Status == schedule.Active {
		members = append(members, warnings(c.s.o.Schedules.OwnerWarnings(c.ctx(), v.TenantID, v.ID)))
	}
	return c.result(index, nil, http.StatusOK, members...)
}

func (c *call) triggerSchedule() error {
	scheduleID, err := c.ident("schedule_id")
	if err != nil {
		return err
	}
	event, err := c.sampleEvent(scheduleID)
	if err != nil {
		return err
	}

	r, index, err := c.s.o.Schedules.Trigger(c.ctx(), c.actor(), scheduleID, c.key, event, c.meta())
	return c.result(index, err, http.StatusCreated, member{"run", r})
}
