//go:build simulation

package lifecycle_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/chat"
	"github.com/nexixai/agentos/api/client"
)

// Clients call agents as models, lose their connections, and retry at another node or don't.
var _ = register(feature{
	name:     "chats",
	counters: []string{"answered chat calls"},
	actions:  []action{{3, callAsModel}},
	check:    checkChats,
	windDown: cancelWaitingChats,
})

// waitsInChat reports whether a run of a chat's request waits for a person.
func (w *world) waitsInChat(r *request) bool {
	waits := func(run *modelRun) bool { return run.request == r && run.waitsForPerson() }
	return r != nil && r.inChat && slices.ContainsFunc(w.unfinished(), waits)
}

// cancelWaitingChats cancels the runs that would wait for a day, once their own limit has passed.
func cancelWaitingChats(w *world) bool {
	for _, r := range w.unfinished() {
		if w.waitsInChat(r.request) && time.Since(r.created.time) > r.request.limit() {
			_, err := r.org.admin.CancelRun(w.ctx(), r.id)
			w.accepted(err)
		}
	}
	return true
}

// chatCall is a call of a model API, with its retry.
type chatCall struct {
	request *request
	// chatID makes it a streamed call from that chat of Open WebUI.
	chatID string
	// abandoned is when its client left for good, if it was still waiting then.
	abandoned time.Time
	answered  bool
}

type chatCalls struct{ all []*chatCall }

// newChatRequest is newRequestWith for all that a chat request can say.
func (d *draw) newChatRequest(adjust func(*request)) *request {
	r := d.newRequestWith(func(r *request) {
		r.padding = 0
		r.inChat = true
		adjust(r)
	})

	r.create = client.RunCreate{
		Input: r.create.Input, Context: &client.RunContext{UserID: r.create.Context.UserID},
		Options: &client.RunOptions{TimeoutMS: run.DefaultTimeoutMS},
	}
	return r
}

func callAsModel(d *draw) step {
	r := d.newChatRequest(func(*request) {})
	patience, then := oneOf(d, time.Second, 4*time.Second), oneOf(d, "retries", "retries unmarked", "leaves")
	return newStep(func(w *world) {
		u, ok := w.user(r.origin, r.user)
		if !ok {
			return
		}
		c := &chatCall{request: r}
		stateOf[chatCalls](w).all = append(stateOf[chatCalls](w).all, c)
		cut := c.send(w, u, 0)
		w.after(patience, func() {
			cut()
			switch w.catchUp(); {
			case then == "retries":
				w.after(20*time.Second, c.send(w, u, 1))
			case c.answered:
			case then == "leaves":
				c.abandoned = time.Now()
			default:
				w.after(20*time.Second, c.send(w, u, 0))
			}
		})
	}, "call as a model, by a client that %s after %v: %v", then, patience, r)
}

// send makes one attempt at the next node, and returns what closes its connection.
func (c *chatCall) send(w *world, u *user, retryCount int) (cut func()) {
	o := w.orgs[c.request.origin]
	running := o.running()
	if len(running) == 0 {
		return func() {}
	}
	w.tookEffect()
	o.turn++
	p := running[o.turn%len(running)]
	ctx, cut := context.WithCancel(p.alive)
	body := `{"model":"agent/` + agentOf(c.request.host) + `",` + clientToolsOf(w, c.request) +
		`"stream":` + strconv.FormatBool(c.chatID != "") + `,` +
		`"messages":[{"role":"system","content":"Be brief."},` +
		`{"role":"user","content":` + toJSON(c.request.create.Input.Text) + `}]}`
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "/v1/chat/completions", strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Authorization", "Bearer "+u.key)
	r.Header.Set("X-AgentOS-User-Id", c.request.create.Context.UserID)
	r.Header.Set("X-OpenWebUI-Chat-Id", c.chatID)
	r.Header.Set("X-Stainless-Retry-Count", strconv.Itoa(retryCount))
	w.processes.Go(func() {
		answer := httptest.NewRecorder()
		defer func() {
			aborted := recover()
			if aborted != nil && aborted != http.ErrAbortHandler { //nolint:errorlint // as the server compares it
				panic(aborted)
			}
			received := aborted == nil && (ctx.Err() == nil || answer.Code == http.StatusOK || answer.Code == http.StatusBadRequest)
			w.observe(func(moment) { c.ended(w, u, answer, received) })
		}()
		p.node.Handler().ServeHTTP(answer, r)
	})
	return cut
}

func (c *chatCall) ended(w *world, u *user, answer *httptest.ResponseRecorder, received bool) {
	runID := answer.Header().Get("X-AgentOS-Run-Id")
	if runID != "" {
		w.lineageOf(runID).creator = u
	}
	if c.answered = c.answered || received; !received {
		return
	}
	w.log("    the call of request %d gets %d %.200s", c.request.number, answer.Code, answer.Body)
	if answer.Code == http.StatusOK {
		w.tally["answered chat calls"]++
	}
	if s := answer.Code; runID != "" && (s == http.StatusConflict || s == http.StatusTooManyRequests || s >= 500) {
		w.violate("the failure of a run is final for its client", "%s is answered with %d", runID, s)
	}
}

func checkChats(w *world) {
	for _, c := range stateOf[chatCalls](w).all {
		var effective []*modelRun
		for _, r := range w.runs {
			if r.request != c.request || r.parent != nil || r.source != nil || r.org.index != c.request.origin {
				continue
			}
			if r.final != event.RunCanceled || len(r.requested) > 0 {
				effective = append(effective, r)
			}
			undisturbed := w.disturbed.Add(recovery).Before(r.created.time) // a killed node can't tell that its client left
			overdue := !c.abandoned.IsZero() && w.late(w.cancelDue(r, c.abandoned.Add(chat.Grace)), grace)
			if r.final == "" && undisturbed && overdue {
				w.violate("a closed connection cancels its run", "%v goes on", r)
			}
		}
		if len(effective) > 1 {
			w.violate("a retry starts no second run", "%v", effective)
		}
	}
}
