//go:build simulation

package lifecycle_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/storage"
)

// journals is what the model knows about runs. It is built from their events as they are stored,
// so it outlives retention and deletion.
type journals struct {
	runs  []*modelRun // in the order of their creation
	byID  map[runKey]*modelRun
	trees map[string]*lineage // by run id
}

type runKey struct {
	org *org
	id  string
}

// lineage is what all copies of a run have in common: a forwarded run has one in each organisation.
type lineage struct {
	id       string
	request  *request // nil for runs of other tenants
	marked   *request // the one that its input names, which for a child may be an earlier turn's
	parent   *lineage
	source   *lineage // the run that it resumes
	callID   string   // of the parent's call that created it
	follows  string   // the run of its conversation that it had to wait for
	creator  *user    // nil unless a user's own call created it
	created  tick
	answered []tick // when its questions were answered at the origin
}

func (l *lineage) root() *lineage {
	for l.parent != nil {
		l = l.parent
	}
	return l
}

// attribute sets the request that binds the run. A child is bound by its parent's request, whatever
// its input names: a model gets an unanswered message joined with the next one, so the built-in
// model may follow the program of an earlier turn.
func (l *lineage) attribute(marked *request) {
	l.marked = marked
	l.request = marked
	if l.parent != nil && l.parent.request != nil {
		l.request = l.parent.request
	}
}

// modelRun is a run in one organisation.
type modelRun struct {
	*lineage
	org            *org
	tenantID       string
	created, ended moment
	began          time.Time  // of its first attempt or offer
	final          event.Type // "" until it has ended
	sequence       uint64
	replay         bool            // it has no request, and only onReplayEvent sees its events
	forwarded      bool            // another organisation executes it
	parked         time.Time       // since when it waits for calls; zero if it doesn't
	thinking       bool            // a model call is open
	resumed        []tick          // the ends of its waits
	waitsFor       []openCall      // while it is parked
	requested      map[string]tick // by call id
}

type openCall struct {
	ID    string `json:"tool_call_id"`
	Needs string `json:"needs"`

	ToolID string `json:"tool_id"`
}

// journalEvent has the members of events that the model reads.
type journalEvent struct {
	moment
	Type     event.Type `json:"type"`
	AgentID  string     `json:"agent_id"`
	Sequence uint64     `json:"sequence"`
	Payload  struct {
		CallID     string          `json:"tool_call_id"`
		StackID    string          `json:"stack_id"`
		ToolID     string          `json:"tool_id"`
		ChildRunID string          `json:"child_run_id"`
		Purpose    string          `json:"purpose"`
		Revision   int64           `json:"agent_revision"`
		Decision   string          `json:"decision"`
		By         string          `json:"by"`
		Input      json.RawMessage `json:"input"`
		Status     string          `json:"status"`
		Output     json.RawMessage `json:"output"`
		Calls      []openCall      `json:"calls"`
		Usage      struct {
			OutputTokens int64 `json:"output_tokens"`
			Estimated    bool  `json:"estimated"`
		}
		Error struct {
			Code, Message string
			Retryable     bool
		}
		AutoApproved bool `json:"auto_approved"`
	} `json:"payload"`
}

// change is a value that was written to an organisation's store.
type change struct {
	moment
	org   *org
	key   string
	value []byte
}

func newJournals() journals {
	return journals{byID: map[runKey]*modelRun{}, trees: map[string]*lineage{}}
}

func (r *modelRun) String() string {
	if r.request == nil {
		return fmt.Sprintf("%s of %s at %s", r.id, r.tenantID, r.org.name)
	}
	return fmt.Sprintf("%s (request %d) at %s", r.id, r.request.number, r.org.name)
}

func (j *journals) lineageOf(runID string) *lineage {
	if j.trees[runID] == nil {
		j.trees[runID] = &lineage{id: runID}
	}
	return j.trees[runID]
}

func (j *journals) unfinished() (runs []*modelRun) {
	for _, r := range j.runs {
		if r.final == "" {
			runs = append(runs, r)
		}
	}
	return runs
}

// pickCall returns one of the calls of the busy tenants that wait for needs, if there is any.
func (j *journals) pickCall(needs string, choice int) (r *modelRun, callID string, ok bool) {
	var runs []*modelRun
	var calls []string
	for _, r := range j.unfinished() {
		for _, c := range r.waitsFor {
			if c.Needs == needs && r.request != nil && !r.forwarded {
				runs, calls = append(runs, r), append(calls, c.ID)
			}
		}
	}
	if len(runs) == 0 {
		return nil, "", false
	}
	return runs[choice%len(runs)], calls[choice%len(runs)], true
}

// storeWatcher passes everything that an organisation stores to the model.
type storeWatcher struct{ org *org }

func (storeWatcher) Jumped(uint64) {}

func (s storeWatcher) Applied(_ uint64, changes []storage.Change) {
	var written []change
	for _, c := range changes {
		if len(c.Value) > 0 && strings.Contains(c.Key, "/events/") { // one change for each event of a pack
			for _, envelope := range event.Unpack(c.Key, c.Value) {
				written = append(written, change{org: s.org, key: strings.Clone(c.Key), value: bytes.Clone(envelope)})
			}
		} else if len(c.Value) > 0 {
			written = append(written, change{org: s.org, key: strings.Clone(c.Key), value: bytes.Clone(c.Value)})
		}
	}
	s.org.w.observe(func(at moment) {
		for _, c := range written {
			c.moment = at
			s.org.w.onStored(c)
		}
	})
}

// newRunIn returns the id of the busy tenant's run whose first record c is.
func (w *world) newRunIn(c change) (runID string, ok bool) {
	runID, ok = strings.CutPrefix(c.key, "tenant/"+busyTenantID+"/runs/")
	return runID, ok && !strings.Contains(runID, "/") && w.byID[runKey{c.org, runID}] == nil
}

func (w *world) onStored(c change) {
	if storedInShop(w, c) {
		return
	}
	for _, f := range features {
		w.checkSealed(f, c)
		if f.onStored != nil {
			f.onStored(w, c)
		}
	}
	part := strings.Split(c.key, "/") // tenant/{tenant}/runs/{run}/events/{sequence}
	if len(part) < 4 || part[0] != "tenant" || part[2] != "runs" {
		return
	}
	key := runKey{c.org, part[3]}
	switch {
	case len(part) == 4 && w.byID[key] == nil:
		r := &modelRun{
			lineage: w.lineageOf(key.id), org: c.org, tenantID: part[1], created: c.moment, requested: map[string]tick{},
		}
		r.replay = bytes.Contains(c.value, []byte(`"replay":{"of":`))
		if named := w.requestsIn(c.value); r.request == nil && len(named) > 0 && !r.replay {
			r.attribute(named[len(named)-1]) // earlier ones are its history
			r.lineage.created = c.tick
		}
		w.byID[key], w.runs = r, append(w.runs, r)
		if c.org.index > 0 {
			if sent := w.byID[runKey{w.orgs[c.org.index-1], key.id}]; sent != nil {
				sent.forwarded = true
				w.tally["forwarded runs"]++
			}
		}
	case len(part) == 6 && part[4] == "events":
		e := &journalEvent{moment: c.moment}
		w.must(json.Unmarshal(c.value, &struct{ Event *journalEvent }{e}))
		w.checkFlow(sink{kind: journalSink, org: c.org, tenantID: part[1], run: w.byID[key]}, c.value)
		w.onEvent(w.byID[key], e)
	}
}

func (w *world) onEvent(r *modelRun, e *journalEvent) {
	if e.Sequence != r.sequence+1 || r.final != "" {
		w.violate("journals only grow, and end once", "%v: %s is event %d after %d, ended by %q",
			r, e.Type, e.Sequence, r.sequence, r.final)
	}
	if r.apply(e); r.replay {
		w.onReplayEvent(r, e)
		return
	}
	if e.Type.Final() && r.request != nil {
		w.log("    %v: %s %.200s", r, e.Type, e.Payload.Error.Message)
	}
	if e.Type == event.ToolCallCompleted && e.Payload.Status == "ok" && r.request != nil {
		w.tally[resultsOf+e.Payload.ToolID]++
	}
	if child := e.Payload.ChildRunID; e.Type == event.ToolCallRequested && child != "" {
		w.lineageOf(child).parent, w.lineageOf(child).callID = r.lineage, e.Payload.CallID
	}
	for _, f := range features {
		if f.onEvent != nil {
			f.onEvent(w, r, e)
		}
	}
}

func (r *modelRun) apply(e *journalEvent) {
	r.sequence = e.Sequence
	switch e.Type {
	case event.RunStarted, event.RunForwarded:
		if r.began.IsZero() {
			r.began = e.time
		}
	case event.ModelRequested, event.ModelCompleted:
		r.thinking = e.Type == event.ModelRequested
	case event.ToolCallRequested:
		r.requested[e.Payload.CallID] = e.tick
	case event.RunWaiting:
		r.parked, r.waitsFor = e.time, e.Payload.Calls
	case event.ToolCallCompleted, event.ToolCallDecided, event.ToolCallAnswered:
		if r.request != nil && r.request.inChat && r.waitsForPerson() {
			r.request.personWait += e.time.Sub(r.parked)
		}
		if !r.parked.IsZero() {
			r.parked, r.resumed = time.Time{}, append(r.resumed, e.tick)
		}
		r.waitsFor = slices.DeleteFunc(r.waitsFor, func(c openCall) bool { return c.ID == e.Payload.CallID })
	case event.RunCompleted, event.RunFailed, event.RunCanceled:
		r.final, r.ended, r.thinking = e.Type, e.moment, false
	}
}

func (w *world) onReceived(r received) {
	w.checkFlow(r.sink(), r.wire())
	for _, f := range features {
		if f.onReceived != nil {
			f.onReceived(w, r)
		}
	}
}
