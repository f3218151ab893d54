//go:build simulation

package lifecycle_test

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
)

const leavesCutOff = "a run leaves a member that can't reach its model or its tool"

// One member of each organisation loses its connections to tools, to outside agents and to the busy
// tenant's model account. Runs move to other members, where the invariants of those features hold:
// above all, no effect is repeated.
var _ = register(feature{
	name:     "moves",
	needs:    []string{"accounts"},
	counters: []string{"moved model calls", "moved tool calls"},
	configure: func(d *draw) {
		if !d.plan.has("lag") {
			d.plan.nodes = oneOf(d, 2, 3)
		}
	},
	setup: func(d *draw) step {
		member := d.below(d.plan.nodes)
		return newStep(func(w *world) { stateOf[movingRuns](w).member = member }, "node %d has a bad network", member+1)
	},
	actions: []action{{6, cutOffMember}},
	onEvent: checkMoves,
})

// movingRuns is the state of the feature.
type movingRuns struct {
	member int // the index of the node that is cut off
	// at has the node of each run's latest attempt, and last its latest event.
	at   map[*modelRun]string
	last map[*modelRun]*journalEvent
}

// cutOff is a time during which a node reaches no tool.
type cutOff struct {
	stackID string
	models  bool // nor the model account, for which a run leaves before it calls a tool
	until   time.Time
}

func cutOffMember(d *draw) step {
	org, duration := d.org(), oneOf(d, 5*time.Second, time.Minute, 10*time.Minute)
	models := oneOf(d, false, true)
	return newStep(func(w *world) {
		o := w.orgs[org]
		o.cutOff.Store(&cutOff{stackID: o.stackID(stateOf[movingRuns](w).member), models: models, until: time.Now().Add(duration)})
		w.tookEffect()
	}, "the bad network of %s fails for %v (also for models: %t)", orgNames[org], duration, models)
}

// connect returns the error of a call that gets no connection, as net/http reports it, or nil.
func (p *process) connect(r *http.Request) error {
	cut := p.org.cutOff.Load()
	if cut == nil || cut.stackID != p.store.name || time.Now().After(cut.until) || !cut.stops(r) {
		return nil
	}

	if trace := httptrace.ContextClientTrace(r.Context()); trace != nil && trace.GetConn != nil {
		trace.GetConn(r.URL.Host)
	}
	return &net.OpError{Op: "dial", Net: "tcp", Err: errRefused}
}

// stops reports whether a request is affected. It leaves out what the leader sends, because these
// members can't ask each other to do that.
func (c *cutOff) stops(r *http.Request) bool {
	if r.URL.Host == outsideHost && r.Body != nil {
		body, _ := io.ReadAll(r.Body) // it is in memory
		r.Body = io.NopCloser(bytes.NewReader(body))
		return bytes.Contains(body, []byte("SendMessage")) && !bytes.Contains(body, []byte(`"taskId"`))
	}

	if owner, ok := accountOwner(r.URL.Host); ok {
		return c.models && owner == busyTenantID && r.URL.Path == "/v1/chat/completions"
	}
	return r.URL.Path == "/tool" || r.URL.Path == "/rest/orders"
}

func checkMoves(w *world, r *modelRun, e *journalEvent) {
	cut := r.org.cutOff.Load()
	if r.forwarded || !w.plan.has("moves") {
		return
	}

	m := stateOf[movingRuns](w)
	before, wasCutOff := m.last[r], cut != nil && m.at[r] == cut.stackID
	put(&m.last, r, e)
	if e.Type == event.RunStarted {
		put(&m.at, r, e.Payload.StackID)
	}

	// While a node is missing, there may be no other. A doubtful call, which a fault leaves, never moves.
	calm := w.disturbed.Add(recovery).Before(r.created.time)
	if !wasCutOff || !calm {
		return
	}

	switch {
	case e.Type == event.RunStarted && before.Type == event.ToolCallRequested:
		w.tally["moved tool calls"]++
	case e.Type == event.RunStarted && hadNoConnection(before):
		w.tally["moved model calls"]++
	case e.Type == event.ToolCallCompleted && hadNoConnection(e) && r.source == nil:
		w.violate(leavesCutOff, "%v: %s", r, e.Payload.Error.Message)
	case e.Type == event.ModelRequested && hadNoConnection(before):
		w.violate(leavesCutOff, "%v calls its model again at %s", r, cut.stackID)
	}
}

func hadNoConnection(e *journalEvent) bool {
	message := e.Payload.Error.Message
	if e.Type == event.ModelCompleted {
		return strings.HasPrefix(message, "The connection to the model backend") || strings.Contains(message, "server is unreachable")
	}
	return e.Type == event.ToolCallCompleted && strings.Contains(message, "endpoints.invalid could not be reached")
}
