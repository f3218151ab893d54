package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Schedules describes how a tenant's schedules are read and written.
func (h Handler) Schedules() request.Resource[schedule.Schedule, schedule.Schedule] {
	s := h.services.Schedules
	return request.Resource[schedule.Schedule, schedule.Schedule]{
		Noun: "schedule", Plural: "schedules", Param: "schedule_id",
		Get: h.getSchedule, List: h.listSchedules, Put: h.putSchedule, Delete: s.Delete, Amends: true,
		Updated: func(v *schedule.Schedule) time.Time { return v.UpdatedAt },
		Owner:   func(v *schedule.Schedule) (id, tenantID *string) { return &v.ID, &v.TenantID },

		Warnings: h.scheduleWarnings, Plan: h.schedulePlanner(),
		Check: func(v *schedule.Schedule) error {
			if v.Cron != "" && v.Event != nil {
				h.BodyWarnings = append(h.BodyWarnings,
					"event is ignored, because cron is set. Remove cron to create a trigger.")
			}

			_, errKeep := h.Flag("keep_paused")
			_, errPaused := h.Flag("paused")
			return cmp.Or(errKeep, errPaused, h.checkRunRequest(v), h.checkScheduleApprovals(v))
		},
	}
}

// addressedRequest is a run request that names its agent.
type addressedRequest struct {
	AgentID string `json:"agent_id"`
	run.Request
}

// checkRunRequest refuses unknown fields in a schedule's run request.
func (h Handler) checkRunRequest(v *schedule.Schedule) error {
	stored := func() json.RawMessage {
		stored, _ := request.StoredOrNil(h.Call, v.ID, h.services.Schedules.Get)
		return cmp.Or(stored, new(schedule.Schedule)).RunRequest
	}

	fields := new(addressedRequest)
	return h.CheckKnownFields("schedule.run_request", v.RunRequest, fields, request.AlreadyIn(stored, fields))
}

func (h Handler) getSchedule(
	ctx context.Context, r storage.Read, tenantID, id string,
) (*schedule.Schedule, uint64, error) {
	v, index, err := h.services.Schedules.Get(ctx, r, tenantID, id)
	return h.withHookURL(v), index, err
}

func (h Handler) listSchedules(
	ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
) ([]schedule.Schedule, string, uint64, error) {
	all, next, index, err := h.services.Schedules.List(ctx, r, tenantID, cursor, limit)
	for i := range all {
		h.withHookURL(&all[i])
	}
	return all, next, index, err
}

// putSchedule stores a schedule, and warns if its runs lose a class or a region.
func (h Handler) putSchedule(
	ctx context.Context, by tenancy.Actor, v schedule.Schedule,
) (*schedule.Schedule, bool, uint64, error) {
	before, err := request.StoredOrNil(h.Call, v.ID, h.services.Schedules.Get)
	if err != nil {
		return nil, false, 0, err
	}
	if err := h.checkTakeover(before, &v); err != nil {
		return nil, false, 0, err
	}

	put := h.services.Schedules.Put
	if paused, because := h.pauseAfterPut(before, &v); paused {
		put = h.services.Schedules.PutPaused
		v.PausedBecause = because
	}

	after, isNew, index, err := put(ctx, by, v)
	if err == nil && before != nil {
		h.BodyWarnings = append(h.BodyWarnings, after.LostBounds(before)...)
		h.BodyWarnings = append(h.BodyWarnings, inheritedSecretWarnings(before, after, v.Event)...)
	}
	return h.withHookURL(after), isNew, index, err
}

// pauseAfterPut reports whether a put of sent leaves the schedule paused, and returns the node's
// reason for the pause. A person's pause has no reason. stored is nil for a new schedule.
func (h Handler) pauseAfterPut(stored, sent *schedule.Schedule) (paused bool, because string) {
	// The resource's check has accepted the parameters.
	pause, _ := h.Flag("paused")
	keep, _ := h.Flag("keep_paused")
	resume := h.Query.Has("paused") && !pause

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

// PauseSchedule pauses a schedule, and responds with the schedule.
func (h Handler) PauseSchedule() error { return h.changeSchedule(h.services.Schedules.Pause) }

// ResumeSchedule resumes a paused schedule, and responds with the schedule.
func (h Handler) ResumeSchedule() error { return h.changeSchedule(h.services.Schedules.Resume) }

func (h Handler) changeSchedule(
	change func(context.Context, tenancy.Actor, string) (*schedule.Schedule, uint64, error),
) error {
	scheduleID, err := h.PathID("schedule_id")
	if err != nil {
		return err
	}
	v, index, err := change(h.Context(), h.Actor(), scheduleID)
	if err != nil {
		return err
	}

	fields := []reply.Field{reply.Of("schedule", h.withHookURL(v))}
	if v.Status == schedule.Active {
		fields = append(fields, reply.Warnings(h.services.Schedules.OwnerWarnings(h.Context(), v.TenantID, v.ID)))
	}
	return h.Result(index, nil, http.StatusOK, fields...)
}

// TriggerSchedule creates a run of a schedule now.
func (h Handler) TriggerSchedule() error {
	scheduleID, err := h.PathID("schedule_id")
	if err != nil {
		return err
	}
	event, err := h.sampleEvent(scheduleID)
	if err != nil {
		return err
	}

	r, index, err := h.services.Schedules.Trigger(h.Context(), h.Actor(), scheduleID, h.IdempotencyKey, event,
		h.RunMeta())
	return h.Result(index, err, http.StatusCreated, reply.Of("run", r))
}
