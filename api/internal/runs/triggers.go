package runs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/reach"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// DeliverEvent receives another system's webhook for a trigger.
func (h Handler) DeliverEvent() error {
	h.Audited = true // anybody can call this route, and must not cause writes
	if err := h.services.CheckAcceptsEvents(h.Context()); err != nil {
		return err
	}

	result, err := h.receiveEvent()
	switch {
	case err != nil:
		return err
	case result.Challenge != "":
		return h.Reply(http.StatusOK, reply.Of("challenge", result.Challenge))
	case result.RunID == "":
		return h.NoContent(0, nil)
	}
	return h.Reply(http.StatusAccepted, reply.Of("run_id", result.RunID), reply.Of("duplicate", result.Duplicate))
}

// receiveEvent delivers the request's body to its trigger. Until the sender is verified, newer
// deliveries may interrupt the upload, whether or not the trigger exists.
func (h Handler) receiveEvent() (trigger.Result, error) {
	tenantID := h.Param("tenant_id")
	controller := http.NewResponseController(h.Writer)

	var interrupted atomic.Bool
	endUpload := h.services.uploads.Begin(func() {
		interrupted.Store(true)
		_ = controller.SetReadDeadline(time.Now().Add(-time.Second))
	})
	defer endUpload()

	d := trigger.Delivery{Header: h.Request.Header, Body: h.Request.Body, Verified: func() {
		endUpload()
		_ = controller.SetReadDeadline(time.Time{})

		// The connection is pinned so that a flood doesn't evict it.
		if conn := connlimit.FromContext(h.Context()); conn.Pin(tenantID) {
			h.Conn = conn
		}
	}}
	d.Reserve = func(body []byte) error { return h.HoldValues(tenantID, body) }
	h.Reading = true // a refused body is read whether or not the trigger exists

	result, err := h.services.Schedules.Deliver(h.Context(), tenantID, h.Param("schedule_id"), d, h.RunMeta())
	if err != nil && !interrupted.Load() {
		h.DropBody()
	}
	h.Broken = true // nothing may wait for the body after the upload has stopped counting

	endUpload()
	if !interrupted.Load() {
		return result, err
	}

	if h.Request.ProtoMajor == 1 { // the expired deadline may have cancelled the connection's context
		h.Writer.Header().Set("Connection", "close")
	}
	if err != nil {
		err = fault.New(fault.Unavailable, "This node is busy with other events; send the event again.")
	}
	return result, err
}

// sampleEvent returns the event in the body of a :trigger request, or nil. For a schedule with a
// cron expression any body is ignored, because other systems' webhooks may be pointed at the route.
func (h Handler) sampleEvent(scheduleID string) (*trigger.Event, error) {
	if h.Request.ContentLength == 0 {
		return nil, nil
	}

	v, _, err := h.services.Schedules.Get(h.Context(), storage.Read{}, h.Auth.TenantID, scheduleID)
	if err != nil || v.Event == nil {
		return nil, err
	}

	var body struct {
		Event json.RawMessage `json:"event"`
	}
	if err := h.DecodeBody(&body); err != nil || body.Event == nil {
		return nil, err
	}
	return trigger.Parse(body.Event)
}

// withHookURL sets the URL of v if it is a trigger. v may be nil.
func (h Handler) withHookURL(v *schedule.Schedule) *schedule.Schedule {
	if v != nil && v.Event != nil {
		v.HookURL = cmp.Or(h.services.APIURL, h.Origin()) + "/hooks/" + v.TenantID + "/" + v.ID
	}
	return v
}

// scheduleWarnings returns the warnings about a cron expression, or about a trigger's tools.
func (h Handler) scheduleWarnings(v *schedule.Schedule) (found []string) {
	if v.Event == nil {
		return v.Warnings()
	}

	agentID, req, err := v.Request()
	if err != nil { // the put has validated the request
		return nil
	}

	_ = h.services.Store.View(h.Context(), storage.Read{}, func(r storage.Snapshot) error {
		found = trigger.Warnings(r, h.services.Catalog.Commands(), v.TenantID, agentID, &req)
		return nil
	})
	return append(found, v.Event.Warnings()...)
}

// checkTakeover refuses to give a trigger the caller's personal logins while the trigger's former
// owner knows its secret. before may be nil.
func (h Handler) checkTakeover(before, sent *schedule.Schedule) error {
	staysTrigger := before != nil && before.Event != nil && sent.Cron == ""
	setsSecret := sent.Event != nil && sent.Event.Secret != ""
	if !staysTrigger || setsSecret || before.PrincipalID == h.Auth.Principal.ID {
		return nil
	}

	agentID, _, err := sent.Request()
	if err != nil {
		return nil // the put says what is wrong
	}

	return h.services.Store.View(h.Context(), storage.Read{}, func(r storage.Snapshot) error {
		reached, err := reach.Of(r, h.services.Catalog.Commands(), before.TenantID, agentID)
		if err != nil || len(reached.PersonalServers) == 0 {
			return err
		}
		return fault.New(fault.Conflict,
			"The trigger belongs to %s, who knows its secret, and its runs would use your personal "+
				"login at %s. To take it over, event.secret must be set.",
			before.PrincipalID, fault.Enumerate(reached.PersonalServers),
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
