package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/drill"
)

// deliverEvent receives another system's webhook for a trigger.
func (c *call) deliverEvent() error {
	c.audited = true // anybody can call this route, and must not cause writes
	if err := c.s.checkAcceptsEvents(c.ctx()); err != nil {
		return err
	}

	result, err := c.receiveEvent()
	switch {
	case err != nil:
		return err
	case result.Challenge != "":
		return c.reply(http.StatusOK, member{"challenge", result.Challenge})
	case result.RunID == "":
		return c.noContent(0, nil)
	}
	return c.reply(http.StatusAccepted, member{"run_id", result.RunID}, member{"duplicate", result.Duplicate})
}

// receiveEvent delivers the request's body to its trigger. Until the sender is verified, newer
// deliveries may interrupt the upload, whether or not the trigger exists.
func (c *call) receiveEvent() (trigger.Result, error) {
	tenantID := c.param("tenant_id")
	controller := http.NewResponseController(c.w)

	var interrupted atomic.Bool
	endUpload := c.s.uploads.Begin(func() {
		interrupted.Store(true)
		_ = controller.SetReadDeadline(time.Now().Add(-time.Second))
	})
	defer endUpload()

	d := trigger.Delivery{Header: c.r.Header, Body: c.r.Body, Verified: func() {
		endUpload()
		_ = controller.SetReadDeadline(time.Time{})
		if conn := connlimit.FromContext(c.ctx()); conn.Pin(tenantID) { // so that a flood doesn't evict it
			c.conn = conn
		}
	}}
	d.Reserve = func(body []byte) error { return c.holdValues(tenantID, body) }
	c.reading = true // a refused body is read whether or not the trigger exists

	result, err := c.s.o.Schedules.Deliver(c.ctx(), tenantID, c.param("schedule_id"), d, c.meta())
	if err != nil && !interrupted.Load() {
		c.dropBody()
	}
	c.broken = true // nothing may wait for the body after the upload has stopped counting

	endUpload()
	if !interrupted.Load() {
		return result, err
	}

	if c.r.ProtoMajor == 1 { // the expired deadline may have cancelled the connection's context
		c.w.Header().Set("Connection", "close")
	}
	if err != nil {
		err = fault.New(fault.Unavailable, "This node is busy with other events; send the event again.")
	}
	return result, err
}

// checkAcceptsEvents makes the checks of the node's state that other open routes don't need.
func (s *Server) checkAcceptsEvents(ctx context.Context) error {
	joined := s.o.Schedules != nil

	switch {
	case s.o.Drill != nil:
		return fault.New(fault.Forbidden, "This cluster is a drill, and accepts no events.").With("reason", drill.Reason)
	case !joined || s.draining.Load() || s.o.Diverged() != nil || s.o.CheckClock(ctx) != nil:
		return errNotReadyForEvents()
	}
	return nil
}

func errNotReadyForEvents() error {
	return fault.New(fault.Unavailable, "This node is not ready; try another node, or retry later.").With("service", "node")
}

// sampleEvent returns the event in the body of a :trigger request, or nil. For a schedule with a
// cron expression any body is ignored, because other systems' webhooks may be pointed at it.
func (c *call) sampleEvent(scheduleID string) (*trigger.Event, error) {
	if c.r.ContentLength == 0 {
		return nil, nil
	}

	v, _, err := c.s.o.Schedules.Get(c.ctx(), storage.Read{}, c.auth.TenantID, scheduleID)
	if err != nil || v.Event == nil {
		return nil, err
	}

	var body struct {
		Event json.RawMessage `json:"event"`
	}
	if err := c.body(&body); err != nil || body.Event == nil {
		return nil, err
	}
	return trigger.Parse(body.Event)
}

// withHookURL sets the URL of v if it is a trigger. v may be nil.
func (c *call) withHookURL(v *schedule.Schedule) *schedule.Schedule {
	if v != nil && v.Event != nil {
		v.HookURL = cmp.Or(c.s.o.About.APIURL, c.origin()) + "/hooks/" + v.TenantID + "/" + v.ID
	}
	return v
}

// scheduleWarnings returns the warnings about a cron expression, or about a trigger's tools.
func (c *call) scheduleWarnings(v *schedule.Schedule) (found []string) {
	if v.Event == nil {
		return v.Warnings()
	}

	agentID, req, err := v.Request()
	if err != nil { // the put has validated it
		return nil
	}

	_ = c.s.o.Store.View(c.ctx(), storage.Read{}, func(r storage.Snapshot) error {
		found = trigger.Warnings(r, c.s.o.Catalog.Commands(), v.TenantID, agentID, &req)
		return nil
	})
	return append(found, v.Event.Warnings()...)
}

// checkTakeover refuses to give a trigger the caller's personal logins while its former owner knows its
// secret. before may be nil.
func (c *call) checkTakeover(before, sent *schedule.Schedule) error {
	staysTrigger := before != nil && before.Event != nil && sent.Cron == ""
	setsSecret := sent.Event != nil && sent.Event.Secret != ""
	if !staysTrigger || setsSecret || before.PrincipalID == c.auth.Principal.ID {
		return nil
	}

	agentID, _, err := sent.Request()
	if err != nil {
		return nil // the put says what is wrong
	}

	return c.s.o.Store.View(c.ctx(), storage.Read{}, func(r storage.Snapshot) error {
		reached, err := reach.Of(r, c.s.o.Catalog.Commands(), before.TenantID, agentID)
		if err != nil || len(reached.PersonalServers) == 0 {
			return err
		}
		return fault.New(fault.Conflict, "The trigger belongs to %s, who knows its secret, and its runs would use your personal "+
			"login at %s. To take it over, event.secret must be set.", before.PrincipalID, fault.Enumerate(reached.PersonalServers),
		).With("field", "schedule.event.secret")
	})
}

// inheritedSecretWarnings warns if a put gives a trigger another owner without replacing its secret.
// sent is the event of the put, or nil.
func inheritedSecretWarnings(before, after *schedule.Schedule, sent *trigger.Config) []string {
	staysTrigger := before.Event != nil && after.Event != nil
	setsSecret := sent != nil && sent.Secret != ""
	if !staysTrigger || setsSecret || before.PrincipalID == after.PrincipalID {
		return nil
	}
	return []string{fmt.Sprintf("The trigger keeps its secret, so whoever has the secret starts runs with the rights "+
		"of %s instead of %s. Set event.secret to replace the secret.",
		after.PrincipalID, before.PrincipalID)}
}

func maskTriggerSecret(v schedule.Schedule) *schedule.Schedule {
	if v.Event != nil && v.Event.Secret != "" {
		v.Event = v.Event.WithSecret(agent.ShownSecret)
	}
	return &v
}
