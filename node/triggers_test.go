package node_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/api/client"
)

// TestTriggers checks rules, signatures, retries and warnings with runs that the cluster executes
// itself, and with runs that it forwards to a partner.
func TestTriggers(t *testing.T) {
	t.Parallel()
	local, forwarded := newHookDesks(t)

	for _, test := range []struct {
		name string
		run  func(hookDesk)
	}{
		{"forbidden word", hookDesk.forbiddenWord},
		{"filter", hookDesk.filter},
		{"signatures", hookDesk.signatures},
		{"Slack thread", hookDesk.slackThread},
		{"lost owner", hookDesk.lostOwner},
		{"retry", hookDesk.retry},
		{"concurrent repeats", hookDesk.concurrentRepeats},
		{"limit on retries", hookDesk.retryLimit},
		{"no retry", hookDesk.noRetry},
		{"no retry after a denial", hookDesk.noRetryAfterDenial},
	} {
		t.Run(test.name+", local", func(t *testing.T) { test.run(local.in(t)) })
		t.Run(test.name+", forwarded", func(t *testing.T) { test.run(forwarded.in(t)) })
	}
}

func bearer() client.ScheduleEvent { return client.ScheduleEvent{Verify: "bearer"} }

func callSQL(sql string) string { return fmt.Sprintf(`/call tool.sql {"text":%q}`, sql) }

func signature(text string) []byte {
	mac := hmac.New(sha256.New, []byte(hookSecret))
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// forbiddenWord checks that a rule finds a word on any line.
func (d hookDesk) forbiddenWord() {
	for i, pattern := range []string{"(?i)^.*drop.*$", "(?i)drop"} {
		d.executor.putSQLTool(pattern)
		execute := func(sql string) string {
			return d.newHook("sql", bearer(), callSQL(sql)).start(fmt.Sprintf(`[%d,%q]`, i, sql))
		}

		d.wantEnd(execute("SELECT 1"), "completed")

		for _, sql := range []string{"-- tidy up\nDROP TABLE t", "DROP TABLE t\n"} {
			runID := execute(sql)
			if got := d.openCall(runID).Needs; got != "approval" {
				d.Errorf("%s, %q: the call needs %q, want approval", pattern, sql, got)
			}
			d.cancel(runID)
		}
	}
}

// filter checks that only an unanchored pattern matches a text of several lines.
func (d hookDesk) filter() {
	const comment = `{"body":"@bot help\r\nplease"}`
	matching := func(pattern string) *hook {
		event := bearer()
		event.When = fmt.Appendf(nil, `{"required":["body"],"properties":{"body":{"type":"string","pattern":%q}}}`, pattern)
		return d.newHook("comments", event, "/say ok")
	}

	matching("^.*@bot.*$").wantStatus(204, comment)

	h := matching("@bot")
	h.wantStatus(204, `{"body":"help\r\nplease"}`)
	d.wantEnd(h.start(comment), "completed")
}

func (d hookDesk) signatures() {
	const body = `{"id":"evt_1","pending_webhooks":2}`
	for header, value := range map[string]string{
		"X-Hub-Signature":       fmt.Sprintf("sha256=%x", signature(body)),
		"Linear-Signature":      fmt.Sprintf("%x", signature(body)),
		"X-Shopify-Hmac-SHA256": base64.StdEncoding.EncodeToString(signature(body)),
	} {
		h := d.newHook(header, client.ScheduleEvent{Verify: "hmac", Header: header}, "/say ok")
		h.wantStatus(401, body, "X-Other", value)
		h.wantStatus(401, body+" ", header, value)

		runID := h.start(body, header, value)
		d.wantEnd(runID, "completed")
		h.wantDuplicate(runID, body, header, value)
	}

	stripe := func(body string, age time.Duration) []string {
		at := time.Now().Add(-age).Unix()
		return []string{"Stripe-Signature", fmt.Sprintf("t=%d,v1=%x,v0=00", at, signature(fmt.Sprintf("%d.%s", at, body)))}
	}
	h := d.newHook("stripe", client.ScheduleEvent{Verify: "stripe"}, "/say ok")
	h.wantStatus(401, body, stripe(body, 6*time.Minute)...)

	runID := h.start(body, stripe(body, 0)...)
	d.wantEnd(runID, "completed")

	const again = `{"id":"evt_1","pending_webhooks":1}`
	h.wantDuplicate(runID, again, stripe(again, 0)...)
}

// slackThread checks that a reply joins the conversation of its thread's first message.
func (d hookDesk) slackThread() {
	h := d.newHook("slack", client.ScheduleEvent{Verify: "slack", Conversation: "/event/thread_ts"}, "/say ok")
	post := func(body string) *client.Run {
		now := fmt.Sprint(time.Now().Unix())
		signed := fmt.Sprintf("v0=%x", signature("v0:"+now+":"+body))
		return d.wantEnd(h.start(body, "X-Slack-Request-Timestamp", now, "X-Slack-Signature", signed), "completed")
	}

	mention := post(`{"event":{"ts":"1.1","text":"the question"}}`)
	reply := post(`{"event":{"ts":"1.2","thread_ts":"1.1"}}`)
	other := post(`{"event":{"ts":"1.3"}}`)
	if reply.ConversationID != mention.ConversationID || other.ConversationID == mention.ConversationID {
		d.Errorf("got the conversations %q and %q, want %q and another",
			reply.ConversationID, other.ConversationID, mention.ConversationID)
	}

	context := fmt.Sprint(d.executor.do("GET", "/v1/runs/"+reply.ID+"/context", ""))
	if !strings.Contains(context, "the question") {
		d.Errorf("got the context %s, want the question in it", context)
	}
}

// lostOwner checks that the log and a resume tell administrators why a trigger pauses.
func (d hookDesk) lostOwner() {
	colleague := d.tenant
	key := d.issueAdminKey("usr_left_" + d.agentID)
	d.tenant = d.connect(key.Secret)
	h := d.newHook("orphan", bearer(), "/say ok")
	d.tenant = colleague

	wantLogged := func(message, reason string) {
		d.Helper()
		entries := d.log.FilterMessage(message).FilterField(zap.String("trigger", busyTenant+"/"+h.id)).All()
		if len(entries) != 1 || !strings.Contains(fmt.Sprint(entries[0].ContextMap()["reason"]), reason) {
			d.Errorf("%s: got the log entries %+v, want one with %q", message, entries, reason)
		}
	}
	resume := func() string {
		var answer client.Answer
		resumed, err := colleague.With(client.Call{Answer: &answer}).ResumeSchedule(d.Context(), h.id)
		d.must(err)
		if resumed.Status != "active" {
			d.Errorf("got the status %s after a resume, want active", resumed.Status)
		}
		return strings.Join(answer.Warnings(), "\n")
	}

	h.wantStatus(400, "no JSON")
	wantLogged("trigger skipped a run", "must be valid JSON")

	d.must(d.admin.RevokeKey(d.Context(), busyTenant, key.ID))
	h.wantStatus(409, "1")
	wantLogged("trigger paused", "no longer has a valid key")

	if got := resume(); !strings.Contains(got, "The next event will pause the trigger") {
		d.Errorf("got the warnings %q, want that the trigger will be paused", got)
	}

	d.issueAdminKey(key.PrincipalID)
	if got := resume(); got != "" {
		d.Errorf("with a new key: got the warnings %q, want none", got)
	}
	d.wantEnd(h.start("1"), "completed")
}
