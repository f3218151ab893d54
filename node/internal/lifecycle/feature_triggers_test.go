//go:build simulation

package lifecycle_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/api/client"
)

// A trigger of the first organisation is put, paused and deleted, while events arrive, also repeatedly.
// An event starts at most one run (but see the feature event_retries), and only with the current secret.
// Its body goes where a request's input may go. Neither the secret nor the body of a refused event
// appears anywhere.
var _ = register(feature{
	name:  "triggers",
	needs: []string{"children", "customers", "deletion", "drill", "forwarding", "members", "offers", "restore", "resumes"},
	counters: []string{
		seen("event", partnerSink), seen("event", readerSink), "triggered runs", "children of triggered runs",
		"triggered runs resumed", "duplicate events", "events with a wrong secret", "events that don't match",
		"events during a pause", "events of customers", "events after a tenant's deletion", "events at a drill",
		"duplicates after a restore", "new events after a restore",
	},
	setup:   putFirstTrigger,
	actions: []action{{2, putTrigger}, {5, sendEvent}, {2, sendRefusedEvent}, {1, buyByEvent}},
	flows: map[string]flowRule{"event": func(_ *world, _ []int, at sink) bool {
		return at.servesOrigin(0) && at.servesMember(adminID)
	}},
	sealed:   []string{"hooksecret", "refused"},
	onStored: recordEventOfRun,
	atRest:   checkTriggeredRuns,
	restored: sendAfterRestore,
	drilled:  sendToDrill,
})

const (
	triggerID = "sch_events"

	oneRunPerEvent = "an event starts one run"
	onlyValidEvent = "a trigger accepts exactly the events that it selects and can verify"
)

type triggers struct {
	// senders has a sender for each put, and current says whose secret the trigger has.
	senders []sender
	current setting[sender]
	events  []*sentEvent
	// markers has the marker of the event in each run's input, by run id.
	markers map[string]string
}

// sender signs events for a tenant's trigger. The zero value stands for a trigger that doesn't exist.
type sender struct {
	tenantID, verify, key string
	retryFailed           bool
}

type sentEvent struct {
	body     string
	runID    string
	accepted tick // when runID became known
}

func newSender(tenantID, verify string, number int) sender {
	return sender{tenantID: tenantID, verify: verify, key: mark("hooksecret", number) + strings.Repeat("s", 16)}
}

func eventBody(action, marker string) string {
	return fmt.Sprintf(`{"action":%q,"event_id":"%x","issue":7,"text":%q}`, action, marker, marker)
}

// trigger returns a trigger for the sender's events. If create has a conversation, the events choose it.
func (s sender) trigger(agentID string, create client.RunCreate) client.Schedule {
	config := &client.ScheduleEvent{
		Verify: s.verify, Secret: s.key, RetryFailed: s.retryFailed,
		When: json.RawMessage(`{"required":["action"],"properties":{"action":{"const":"opened"}}}`),
	}
	if s.verify == "standard" {
		config.Secret = webhook.SecretPrefix + base64.StdEncoding.EncodeToString([]byte(s.key))
	}
	if s.verify == "hmac" {
		config.Header = "Linear-Signature"
	}
	if create.Conversation != nil {
		config.Conversation = "/issue"
		create.Conversation = nil
	}

	return client.Schedule{RunRequest: runRequest(agentID, create), Event: config}
}

func (s sender) sign(header http.Header, body string) {
	signature := func(text string) string {
		mac := hmac.New(sha256.New, []byte(s.key))
		mac.Write([]byte(text))
		return hex.EncodeToString(mac.Sum(nil))
	}

	switch s.verify {
	case "github":
		header.Set("X-Hub-Signature-256", "sha256="+signature(body))
	case "hmac":
		header.Set("Linear-Signature", signature(body))
	case "slack":
		now := fmt.Sprint(time.Now().Unix())
		header.Set("X-Slack-Request-Timestamp", now)
		header.Set("X-Slack-Signature", "v0="+signature("v0:"+now+":"+body))
	case "standard":
		webhook.Sign(header, []byte(s.key), fmt.Sprintf("msg_%x", sha256.Sum256([]byte(body))), time.Now(), []byte(body))
	default:
		header.Set("Authorization", "Bearer "+s.key)
		if !s.retryFailed { // or a late repetition would be a new event
			header.Set("Idempotency-Key", fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
		}
	}
}

// post delivers an event. The status is 0 if no node runs.
func (s sender) post(w *world, to http.RoundTripper, body string) (status int, runID string) {
	url := "http://127.0.0.1/hooks/" + s.tenantID + "/" + triggerID
	r, err := http.NewRequestWithContext(w.ctx(), http.MethodPost, url, strings.NewReader(body))
	w.must(err)
	r.Header.Set("Content-Type", "application/json")
	s.sign(r.Header, body)

	response, err := to.RoundTrip(r)
	if !w.accepted(err) {
		return 0, ""
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	w.must(err)
	w.log("    %s: %d %.200s", body, response.StatusCode, answer)
	w.checkFlow(sink{kind: senderSink, org: w.orgs[0], name: url}, answer)

	var accepted struct {
		RunID string `json:"run_id"`
	}
	switch response.StatusCode {
	case http.StatusAccepted:
		w.must(json.Unmarshal(answer, &accepted))
	case http.StatusBadRequest, http.StatusInternalServerError:
		w.violate("valid requests are understood", "%s got %s", body, answer)
	}
	return response.StatusCode, accepted.RunID
}

func (t *triggers) latestSender() sender { return t.senders[len(t.senders)-1] }

func (t *triggers) newEvent() *sentEvent {
	e := &sentEvent{body: eventBody("opened", mark("event", len(t.events)))}
	t.events = append(t.events, e)
	return e
}

// deliver posts an event to the busy tenant, whose store is as it was at the tick asOf.
func (w *world) deliver(s sender, e *sentEvent, asOf tick) (accepted bool) {
	o := w.orgs[0]
	current := stateOf[triggers](w).current
	mayBeRight := current.ever(asOf, asOf, equals(s))
	mayBeWrong := current.ever(asOf, asOf, func(other sender) bool { return other != s }) || o.deleting

	status, runID := s.post(w, o, e.body)
	switch {
	case status == http.StatusUnauthorized && !mayBeWrong, status == http.StatusNoContent:
		w.violate(onlyValidEvent, "%s got %d, want a run", e.body, status)
	case status == http.StatusUnauthorized && !mayBeRight:
		w.tally["events with a wrong secret"]++
	case status != http.StatusAccepted:
	case !mayBeRight:
		w.violate(onlyValidEvent, "%s got %s, want 401", e.body, runID)
	case e.runID == runID:
		w.tally["duplicate events"]++
	case e.runID == "" || s.retryFailed: // checkRetry decides whether a further run was right
		e.runID = runID
		e.accepted = w.tick()
		w.lineageOf(runID).creator = o.administrator()
	default:
		w.violate(oneRunPerEvent, "%s got %s, want %s", e.body, runID, e.runID)
	}
	return status == http.StatusAccepted
}

// drawVerify returns the case's kind of signature, which decides what a duplicate is.
func drawVerify(d *draw) string {
	if d.has("event_retries") {
		return perCase(d, "signatures without a message id", "github", "hmac", "bearer")
	}
	return perCase(d, "signatures", "github", "standard", "slack", "bearer")
}

// putFirstTrigger waits with the put until the agents are defined. It also repeats the first event
// and sends an event that isn't selected, so that every case checks both.
func putFirstTrigger(d *draw) step {
	first := putTrigger(d)
	return newStep(func(w *world) {
		all := stateOf[triggers](w)
		w.after(2*checkEvery, func() { first.do(w) })
		w.after(3*checkEvery, func() {
			w.deliver(all.latestSender(), all.events[0], w.tick())
			all.latestSender().postRefused(w, w.orgs[0], "closed")
		})
	}, "%s", first.text)
}

func putTrigger(d *draw) step { return putTriggerWith(d, func(*request) {}) }

func putTriggerWith(d *draw, adjust func(*request)) step {
	verify := drawVerify(d)
	retryFailed := d.has("event_retries")
	r := d.newRequestWith(func(r *request) {
		r.origin = 0
		r.user = 0
		r.padding = 0
		r.create.Conversation = oneOf(d, nil, nil, &client.Conversation{ID: triggerID})
		adjust(r)
	})

	return newStep(func(w *world) {
		all := stateOf[triggers](w)
		if all.current == nil {
			all.current = setting[sender]{{}}
		}

		s := newSender(busyTenantID, verify, len(all.senders))
		s.retryFailed = retryFailed
		all.senders = append(all.senders, s)
		all.current.change(w, s, func() error {
			_, err := w.orgs[0].admin.PutSchedule(w.ctx(), triggerID, s.trigger(agentOf(r.host), r.create))
			return err
		})
		w.deliver(s, all.newEvent(), w.tick())
	}, "put the trigger with a new secret for "+verify+", and send an event for %v", r)
}

func sendEvent(d *draw) step {
	how := oneOf(d, "a new event", "an event again", "an event with any of the secrets so far")
	choice := d.choice()
	resumed := d.has("resumes") && d.chance(50)

	return newStep(func(w *world) {
		all := stateOf[triggers](w)
		switch {
		case how == "a new event":
			e := all.newEvent()
			if w.deliver(all.latestSender(), e, w.tick()) && resumed {
				w.cancelAndResume(w.orgs[0].administrator(), e.runID)
			}
		case how == "an event again":
			w.deliver(all.latestSender(), all.events[choice%len(all.events)], w.tick())
		default:
			w.deliver(all.senders[choice%len(all.senders)], all.newEvent(), w.tick())
		}
	}, "send "+how+" (choice %d)", choice)
}

// postRefused sends an event that must start no run, and returns the status.
func (s sender) postRefused(w *world, to http.RoundTripper, action string) int {
	status, runID := s.post(w, to, eventBody(action, mark("refused", 0)))
	if runID != "" {
		w.violate(onlyValidEvent, "got %s, want no run", runID)
	}
	return status
}

func sendRefusedEvent(d *draw) step {
	why := oneOf(d, "doesn't select it", "doesn't select it", "is paused", "is paused", "is deleted")

	return newStep(func(w *world) {
		all := stateOf[triggers](w)
		o := w.orgs[0]
		switch {
		case why == "is paused":
			sendDuringPause(w, all.latestSender())
		case why == "is deleted":
			all.current.change(w, sender{}, func() error { return o.admin.DeleteSchedule(w.ctx(), triggerID) })
			w.deliver(all.latestSender(), all.newEvent(), w.tick())
		case all.latestSender().postRefused(w, o, "closed") == http.StatusNoContent:
			w.tally["events that don't match"]++
		}
	}, "send an event, but %s "+why, triggerID)
}

func sendDuringPause(w *world, s sender) {
	o := w.orgs[0]
	_, err := o.admin.PauseSchedule(w.ctx(), triggerID)
	if w.accepted(err) && s.postRefused(w, o, "opened") == http.StatusConflict {
		w.tally["events during a pause"]++
	}

	_, err = o.admin.ResumeSchedule(w.ctx(), triggerID)
	w.accepted(err)
}

// buyByEvent lets a customer's own trigger buy a run. The shop's invariants check its bill and its flow.
func buyByEvent(d *draw) step {
	if !d.has("customers") {
		return instead(putTrigger(d))
	}
	i := d.below(customerCount)
	s := newSender(customerID(i), drawVerify(d), 1000+i)
	body := eventBody("opened", mark("order", i, len(d.plan.steps)))

	return newStep(func(w *world) {
		o := w.orgs[0]
		admin := client.KeyCreate{PrincipalID: adminID, Roles: []string{"tenant_admin"}}
		key, err := o.operator.IssueKey(w.ctx(), s.tenantID, admin)
		if !w.accepted(err) {
			return
		}

		create := client.RunCreate{Input: client.Text{Type: "text", Text: "Repeat this."}}
		if _, err := o.client(key.Secret).PutSchedule(w.ctx(), triggerID, s.trigger(shopAgent, create)); !w.accepted(err) {
			return
		}

		_, first := s.post(w, o, body)
		_, second := s.post(w, o, body)
		if first == "" || second == "" {
			return
		}
		if first != second {
			w.violate(oneRunPerEvent, "%s got %s, want %s", body, second, first)
		}

		c := stateOf[shop](w).customers[i]
		c.runs = append(c.runs, first)
		w.tally["events of customers"]++
	}, "the trigger of %s gets an event twice", s.tenantID)
}

var eventMarker = regexp.MustCompile(`~event\d+~`)

// recordEventOfRun learns the events' runs from the store, because a sender's response may be lost.
func recordEventOfRun(w *world, c change) {
	runID, ok := w.newRunIn(c)
	if !ok || c.org.index != 0 {
		return
	}

	if markers := eventMarker.FindAll(c.value, -1); markers != nil {
		put(&stateOf[triggers](w).markers, runID, string(markers[len(markers)-1])) // the others are its history
	}
}

// isTriggered reports whether a run derives from an event.
func (w *world) isTriggered(r *modelRun) bool { return stateOf[triggers](w).markers[r.root().id] != "" }

func checkTriggeredRuns(w *world) {
	all := stateOf[triggers](w)
	o := w.orgs[0]
	if len(all.senders) == 0 {
		return
	}

	started := map[string]*modelRun{} // by the event's marker
	for _, r := range w.runs {
		record := stateOf[replacements](w).records[runKey{r.org, r.id}]
		isReplacement := record != nil && record.Replaces != ""
		switch marker := all.markers[r.id]; {
		case r.org != o || r.replay || isReplacement || !w.isTriggered(r):
		case r.parent != nil:
			w.tally["children of triggered runs"]++
		case r.source != nil:
			w.tally["triggered runs resumed"]++
		case started[marker] != nil && !all.latestSender().retryFailed:
			w.violate(oneRunPerEvent, "%s has started %v and %v", marker, started[marker], r)
		case started[marker] != nil:
			checkRetry(w, started[marker], r)
			started[marker] = r
		default:
			started[marker] = r
			w.tally["triggered runs"]++
		}
	}

	for i, e := range all.events {
		if got := all.markers[e.runID]; e.runID != "" && got != mark("event", i) {
			w.violate(oneRunPerEvent, "%s has the event %q, want %s", e.runID, got, mark("event", i))
		}
	}

	w.checkExport(o)
	if o.deletion.tick != 0 && all.latestSender().postRefused(w, o, "opened") == http.StatusUnauthorized {
		w.tally["events after a tenant's deletion"]++
	}
}

// senderIn returns a sender whose secret a copy of a store may have.
func (t *triggers) senderIn(b *backup) (sender, bool) {
	for _, s := range slices.Backward(t.senders) {
		if b.org.index == 0 && t.current.ever(b.taken, b.taken, equals(s)) {
			return s, true
		}
	}
	return sender{}, false
}

// sendAfterRestore checks that the backup's secret still works, and that its events stay duplicates.
func sendAfterRestore(w *world, b *backup) {
	all := stateOf[triggers](w)
	s, ok := all.senderIn(b)
	if !ok {
		return
	}

	for _, e := range all.events {
		if e.runID != "" && e.accepted < b.taken && w.deliver(s, e, b.taken) {
			w.tally["duplicates after a restore"]++
		}
	}
	if w.deliver(s, all.newEvent(), b.taken) {
		w.tally["new events after a restore"]++
	}
}

func sendToDrill(w *world, image *backup, drill http.RoundTripper) {
	s, ok := stateOf[triggers](w).senderIn(image)
	if ok && s.postRefused(w, drill, "opened") == http.StatusForbidden {
		w.tally["events at a drill"]++
	}
}
