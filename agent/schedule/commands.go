package schedule

import (
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// dueKeys is the prefix of the index of schedules with something to do: schedule-due/{ms}/{tenant}/{schedule}.
const dueKeys = "schedule-due/"

// Commands are the commands that change schedules.
type Commands struct {
	table  tenancy.Table[stored]
	put    storage.Call[putArgs, putDone]
	remove storage.Call[removeArgs, struct{}]
	status storage.Call[statusArgs, Schedule]
	record storage.Call[recordArgs, struct{}]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{table: tenancy.Table[stored]{
		Part: "schedules", Noun: "schedule", Plural: "schedules", ListedBy: "GET /v1/schedules", Max: MaxSchedules,
		ID:    func(s *stored) string { return s.ID },
		Dates: func(s *stored) (created, updated *time.Time) { return &s.CreatedAt, &s.UpdatedAt },
	}}
	c.put = storage.Define(reg, "schedule.put", c.evalPut)
	c.remove = storage.Define(reg, "schedule.delete", c.evalRemove)
	c.status = storage.Define(reg, "schedule.status", c.evalStatus)
	c.record = storage.Define(reg, "schedule.record", c.evalRecord)
	c.table.DefineManage(reg, func(s *stored) *string { return &s.ManagedBy })
	c.table.Declare(reg, "schedule", tenancy.ExportJSON(shown))
	tenancy.Derived.Declare(reg, dueKeys+"{ms}/{tenant}/{schedule}")
	return c
}

func dueIndex() leader.Index { return leader.Index{Prefix: dueKeys} }

func dueKey(ms int64, tenantID, scheduleID string) string {
	return dueIndex().Key(ms, tenantID, scheduleID)
}

// due moves the schedule's entry in the index to ms; 0 removes it. s is not saved.
func (s *stored) due(tx storage.Tx, ms int64) {
	if s.DueMS != 0 {
		tx.Delete(dueKey(s.DueMS, s.TenantID, s.ID))
	}
	if ms != 0 {
		tx.Set(dueKey(ms, s.TenantID, s.ID), nil)
	}
	s.DueMS = ms
}

type putArgs struct {
	tenancy.By
	Schedule stored `json:"schedule"`
	// KeepSecret says that a trigger's stored secret, if it has one, wins over the generated secret in Schedule.
	KeepSecret bool `json:"keep_secret,omitempty"`
}

type putDone struct {
	Schedule   Schedule `json:"schedule"`
	Created    bool     `json:"created"`
	KeptSecret bool     `json:"kept_secret,omitempty"`
}

// evalPut keeps what the schedule has done so far.
func (c *Commands) evalPut(tx storage.Tx, a putArgs) (putDone, error) {
	s := &a.Schedule
	former, err := c.table.Get(tx, a.TenantID, s.ID)
	switch {
	case err == nil:
		s.LastRunID, s.Skips, s.DueMS = former.LastRunID, former.Skips, former.DueMS
	case !fault.Is(err, fault.NotFound):
		return putDone{}, err
	}

	details := map[string]any{"cron": s.Cron, "timezone": s.Timezone}
	keepsSecret := a.KeepSecret && former != nil && former.Sealed != nil
	if keepsSecret {
		s.Sealed = former.Sealed
	}
	if s.Event != nil {
		details = map[string]any{"verify": s.Event.Verify}
	}

	s.due(tx, s.NextMS)
	created, err := c.table.Put(tx, a.By, s, details)
	return putDone{Schedule: s.Schedule, Created: created, KeptSecret: keepsSecret}, err
}

type removeArgs struct {
	tenancy.By
	ID string `json:"schedule_id"`
}

func (c *Commands) evalRemove(tx storage.Tx, a removeArgs) (none struct{}, err error) {
	s, err := c.table.Get(tx, a.TenantID, a.ID)
	if err != nil {
		return none, err
	}
	if s.DueMS != 0 {
		tx.Delete(dueKey(s.DueMS, a.TenantID, a.ID))
	}
	return none, c.table.Delete(tx, a.By, a.ID)
}

type statusArgs struct {
	tenancy.By
	ID     string `json:"schedule_id"`
	Status string `json:"status"`
	NextMS int64  `json:"next_ms"`
}

// evalStatus pauses a schedule or lets it go on. What was missed meanwhile isn't made up for.
func (c *Commands) evalStatus(tx storage.Tx, a statusArgs) (Schedule, error) {
	former, err := c.table.Get(tx, a.TenantID, a.ID)
	if err != nil {
		return Schedule{}, err
	}
	s := *former
	if s.Status == a.Status && s.PausedBecause == "" { // a person's pause replaces the node's
		return s.Schedule, nil
	}
	s.Status, s.PausedBecause, s.NextMS, s.QueuedMS = a.Status, "", a.NextMS, 0
	s.due(tx, a.NextMS)
	_, err = c.table.Put(tx, a.By, &s, map[string]any{"status": a.Status})
	return s.Schedule, err
}

// recordArgs says what the leader has done about a schedule that was due, or a node about an event.
type recordArgs struct {
	TenantID string `json:"tenant_id"`
	ID       string `json:"schedule_id"`
	// DueMS is the entry that it was found by. If it has changed, somebody has changed the schedule, and nothing is recorded.
	DueMS int64 `json:"due_ms"`
	// RunID is the run that was created, if any. The others are the schedule's new values.
	RunID    string `json:"run_id,omitempty"`
	NextMS   int64  `json:"next_ms"`
	QueuedMS int64  `json:"queued_ms,omitempty"`
	AgainMS  int64  `json:"again_ms"` // the new entry
	Skips    []Skip `json:"skips,omitempty"`
	Pause    string `json:"pause,omitempty"` // why the schedule is paused
	// Edition is the edition of the trigger that has received an event. A later edition isn't paused.
	Edition string `json:"edition,omitempty"`
}

func (c *Commands) evalRecord(tx storage.Tx, a recordArgs) (none struct{}, err error) {
	former, err := c.table.Get(tx, a.TenantID, a.ID)
	if fault.Is(err, fault.NotFound) {
		tx.Delete(dueKey(a.DueMS, a.TenantID, a.ID))
		return none, nil
	}
	if err != nil {
		return none, err
	}
	if former.DueMS != a.DueMS {
		tx.Delete(dueKey(a.DueMS, a.TenantID, a.ID)) // it would be found again and again
		return none, nil
	}
	s := *former
	if a.RunID != "" {
		s.LastRunID = a.RunID
	}
	s.Skips = append(append([]Skip{}, s.Skips...), a.Skips...)
	s.Skips = s.Skips[max(len(s.Skips)-keptSkips, 0):]
	s.NextMS, s.QueuedMS = a.NextMS, a.QueuedMS
	s.due(tx, a.AgainMS)

	edited := a.Edition != "" && a.Edition != tenancy.Edition(s.UpdatedAt)
	if a.Pause == "" || edited {
		return none, jsonkv.SetVerbatim(tx, c.table.Key(a.TenantID, a.ID), &s)
	}
	s.Status, s.PausedBecause = Paused, a.Pause
	s.due(tx, 0)
	_, err = c.table.Put(tx, tenancy.By{TenantID: a.TenantID, Principal: tenancy.NodePrincipal}, &s, map[string]any{"status": Paused, "because": a.Pause})
	return none, err
}
