package schedule

import (
	"cmp"
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/rule"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// Runs creates runs. A *service.Service is one.
type Runs interface {
	Create(ctx context.Context, by tenancy.Actor, agentID string, req run.Request, meta run.Meta) (*run.Run, bool, uint64, error)
	DryRun(ctx context.Context, by tenancy.Actor, agentID string, req run.Request) (*service.DryRun, error)
	CheckRequest(ctx context.Context, by tenancy.Actor, agentID string, req run.Request) error
	RunOfEvent(ctx context.Context, tenantID, eventKey string) (string, error)
	RetryOfEvent(ctx context.Context, tenantID, eventKey string) (runID string, may bool, err error)
	Cancel(ctx context.Context, by tenancy.Actor, runID string) (*run.Run, bool, uint64, error)
}

// Queries reads runs. A *query.Service is one.
type Queries interface {
	Get(ctx context.Context, r storage.Read, tenantID, runID string) (*run.Run, uint64, error)
}

// Principals knows who may do what. A *tenancy.Directory does.
type Principals interface {
	// Renew returns auth with the rights that its principal still has, or fault.Forbidden.
	Renew(ctx context.Context, auth tenancy.Auth) (tenancy.Auth, error)
}

// Options configure a Service. All but Seal and Logger are required.
type Options struct {
	Store      storage.Store
	Commands   *Commands
	Runs       Runs
	Queries    Queries
	Principals Principals
	// Seal encrypts the secrets of triggers. Without it, this node can neither put triggers nor receive events.
	Seal   webhook.Sealer
	Logger *zap.Logger
}

// Service manages the schedules of all tenants, and creates their runs while this node leads. It is safe for concurrent use, and checks no
// scopes but those that runs need.
type Service struct {
	tenancy.View[stored, Schedule]
	o        Options
	records  tenancy.Records[stored]
	task     *leader.Task
	rewinder *leader.Task

	receiver trigger.Receiver
	limiter  trigger.Limiter
	rules    rule.Cache
}

// New returns a Service, which must be closed. It must be called before the store starts.
func New(o Options) *Service {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	s := &Service{o: o, records: tenancy.Records[stored]{Table: &o.Commands.table, Store: o.Store, Log: o.Logger}}
	s.View = tenancy.NewView(&s.records, shown)
	s.task = leader.Start(leader.Options{Store: o.Store, Name: "schedules", Queue: dueIndex(), Pass: s.pass, Logger: o.Logger})
	s.rewinder = leader.Start(leader.Options{Store: o.Store, Name: "schedule_rewind", Pass: s.rewind, Logger: o.Logger})
	return s
}

// Close stops watching the store.
func (s *Service) Close() {
	s.task.Close()
	s.rewinder.Close()
}

// shown returns what others see of a record.
func shown(f *stored) *Schedule {
	f.show(time.Now(), f.Auth.PolicyContext)
	return &f.Schedule
}

// Put creates a schedule, or replaces the one with its id. Its runs belong to by from now on, who must be allowed to create them.
func (s *Service) Put(ctx context.Context, by tenancy.Actor, v Schedule) (_ *Schedule, created bool, index uint64, err error) {
	return s.put(ctx, by, v, false)
}

// PutPaused is Put, but stores the schedule as paused, with v's PausedBecause.
func (s *Service) PutPaused(ctx context.Context, by tenancy.Actor, v Schedule) (*Schedule, bool, uint64, error) {
	return s.put(ctx, by, v, true)
}

func (s *Service) put(ctx context.Context, by tenancy.Actor, v Schedule, paused bool) (*Schedule, bool, uint64, error) {
	because := v.PausedBecause // check clears it
	l, err := s.check(ctx, &by, &v, false)
	if err != nil {
		return nil, false, 0, err
	}

	args := putArgs{By: by.ForTenant(), Schedule: stored{Schedule: v, Auth: *by.Auth, HomeTenantID: by.Auth.HomeTenantID}}
	if paused {
		args.Schedule.Status = Paused
		args.Schedule.PausedBecause = because
	} else if l != nil {
		args.Schedule.NextMS = l.nextMS(time.Now())
	}

	generated, err := s.sealSecret(ctx, &args)
	if err != nil {
		return nil, false, 0, err
	}
	done, index, err := s.o.Commands.put.Do(ctx, s.o.Store, id.New(id.Command), args)
	if err != nil {
		return nil, false, index, err
	}

	if generated != "" && !done.KeptSecret {
		done.Schedule.Event = v.Event.WithSecret(generated)
	}
	done.Schedule.show(time.Now(), by.Auth.PolicyContext)
	return &done.Schedule, done.Created, index, nil
}

// Check validates v as Put does, and changes it to the form in which it would be shown. If planned
// reports that v's agent is about to be put, the run request isn't compared with the stored agent.
// A trigger is left with a secret only if the put would store a new secret.
func (s *Service) Check(ctx context.Context, by tenancy.Actor, v *Schedule, planned func(agentID string) bool) error {
	agentID, _, _ := v.Request() // check reports the error
	if _, err := s.check(ctx, &by, v, planned(agentID)); err != nil {
		return err
	}
	v.showPolicy(by.Auth.PolicyContext)
	return s.planSecret(ctx, v)
}

// check validates v, and sets by.Auth to the rights with which it is stored.
func (s *Service) check(ctx context.Context, by *tenancy.Actor, v *Schedule, agentPlanned bool) (*line, error) {
	if by.Auth.Login != nil {
		return nil, fault.New(fault.Forbidden,
			"Cannot save a schedule with a sign-in token; use an API key instead.")
	}
	v.TenantID, v.PrincipalID = by.Auth.TenantID, by.Auth.Principal.ID
	if err := s.resolveEvent(ctx, by.Auth, v); err != nil {
		return nil, err
	}

	l, err := v.normalize()
	if err == nil {
		err = cmp.Or(v.checkSteps(), v.checkDays(), v.checkScopes(by.Auth))
	}
	if err != nil {
		return nil, err
	}
	if by.Auth, err = s.inheritPolicy(ctx, *by.Auth, v); err != nil {
		return nil, err
	}
	agentID, req, err := v.Request()
	if err != nil {
		return nil, err
	}

	eventIsInput := v.Event != nil && req.Input.Text == ""
	if v.Event != nil {
		req.Input.Text += "\n\n{}" // stands for an event
	}
	if agentPlanned {
		return l, s.o.Runs.CheckRequest(ctx, *by, agentID, req)
	}
	_, err = s.o.Runs.DryRun(ctx, *by, agentID, req)
	if eventIsInput && isAboutInput(err) { // only a real event can fit the agent's input schema
		return l, nil
	}
	if fault.Is(err, fault.NotFound) { // or else it would seem to be about the schedule
		err = fault.Of(err).With("field", "schedule.run_request.agent_id")
	}
	return l, err
}

// Delete deletes a schedule, or returns fault.NotFound. Its runs remain.
func (s *Service) Delete(ctx context.Context, by tenancy.Actor, scheduleID string) (index uint64, err error) {
	v, index, err := s.records.Get(ctx, latest(), by.Auth.TenantID, scheduleID)
	if err == nil {
		err = v.checkTriggerScope(by.Auth)
	}
	if err != nil {
		return index, err
	}

	_, index, err = s.o.Commands.remove.Do(ctx, s.o.Store, id.New(id.Command), removeArgs{By: by.ForTenant(), ID: scheduleID})
	return index, err
}

// Pause keeps a schedule from creating runs.
func (s *Service) Pause(ctx context.Context, by tenancy.Actor, scheduleID string) (*Schedule, uint64, error) {
	return s.setStatus(ctx, by, scheduleID, Paused)
}

// Resume lets a schedule create runs again, from its next time on.
func (s *Service) Resume(ctx context.Context, by tenancy.Actor, scheduleID string) (*Schedule, uint64, error) {
	return s.setStatus(ctx, by, scheduleID, Active)
}

func (s *Service) setStatus(ctx context.Context, by tenancy.Actor, scheduleID, status string) (*Schedule, uint64, error) {
	v, index, err := s.records.Get(ctx, storage.Read{}, by.Auth.TenantID, scheduleID)
	if err != nil {
		return nil, index, err
	}
	if err := v.checkTriggerScope(by.Auth); err != nil {
		return nil, index, err
	}

	args := statusArgs{By: by.ForTenant(), ID: scheduleID, Status: status}
	if status == Active && v.Event == nil {
		l, err := parse(v.Cron, v.Timezone)
		if err != nil {
			return nil, index, err
		}
		args.NextMS = l.nextMS(time.Now())
	}
	done, index, err := s.o.Commands.status.Do(ctx, s.o.Store, id.New(id.Command), args)
	if err != nil {
		return nil, index, err
	}
	done.show(time.Now(), v.Auth.PolicyContext)
	return &done, index, nil
}

// Trigger creates a run at once, whatever else the schedule says. The run belongs to by,
// and is bound by the schedule's policy context too. Requests with the same key, unless it is
// empty, create one run.
//
// The event, which may be nil, must match the trigger's rule. It isn't counted, and doesn't make a later
// delivery a duplicate.
func (s *Service) Trigger(
	ctx context.Context, by tenancy.Actor, scheduleID, key string, e *trigger.Event, meta run.Meta,
) (*run.Run, uint64, error) {
	v, index, err := s.records.Get(ctx, storage.Read{}, by.Auth.TenantID, scheduleID)
	if err != nil {
		return nil, index, err
	}

	if e != nil {
		if v.Event == nil {
			return nil, index, fault.Invalid("event", "event must be omitted, because the schedule is not a trigger.")
		}
		if why := s.match(v, e); why != nil {
			return nil, index, fault.Invalid("event", "The event must match the trigger's event.when: %v.", why)
		}
	}

	agentID, req, err := v.runRequest(by.Auth, e)
	if err == nil {
		meta.Constraints, err = req.Detach(&v.Auth)
	}
	if err != nil {
		return nil, index, err
	}
	if v.Event != nil {
		meta.TriggerID = v.ID
	}

	req.IdempotencyKey, by.Idem = key, nil
	meta.BacklogExempt = true
	r, _, index, err := s.o.Runs.Create(ctx, by, agentID, req, meta)
	return r, index, err
}
