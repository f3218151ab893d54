package loop_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy/quota"
)

// world simulates everything around the core in one goroutine and with its own clock: a journal, a model that follows a script,
// and tools that count their calls. A test can kill a worker at any point.
type world struct {
	tb     testing.TB
	now    time.Time
	plan   loop.Plan
	script []turn

	inherited []event.Envelope // the journals of the sources

	journal []event.Envelope
	appends [][]event.Type // types of each append
	ids     int
	asked   map[int]int    // by number of messages: how often the model was called
	answers map[int]bool   // of those, which answers are in the journal
	ran     map[string]int // by call id: how often the tool ran
	booked  map[string]int // by reservation id: how often it was settled
	held    map[string]bool
	// reserved is what the store has reserved for the open call.
	reserved *quota.Reservation
	request  *model.ChatRequest  // the latest one
	turns    map[string]run.Turn // what is kept for the model's vendor
	waits    []time.Duration
	// die kills the worker if it returns true; nil never does.
	die func(point string) bool
	// refuse rejects an append.
	refuse func(w *world, e *loop.Action) error
	// during is called while a model or tool is working, and may set signals for the next input.
	during func(w *world, verb loop.ActionKind, in *loop.Outcome)
	// called is called before each tool call; it may be nil.
	called func(*loop.Action)
	// await is asked what ends an Await; results are those of the calls that this worker is making, if they overlap.
	await   func(w *world, e *loop.Action) loop.Outcome
	results []loop.Outcome
	// open are calls that get their outcomes from outside, and approved the digests of the approved ones.
	open     []service.OpenCall
	approved map[string]string
	// questions has what tools want back with the answers to their questions.
	questions map[string]json.RawMessage
	// pause is how long the run waits for its model without a worker.
	pause time.Duration
	// unsent are the calls for which the run has moved, until its next run.started.
	unsent []run.UnsentCall
}

// turn is one answer of the scripted model.
type turn struct {
	calls  []model.ToolCall
	text   string
	finish string  // why the answer ended
	fails  []error // returned before it answers
}

var errDied = errors.New("the worker died")

func newWorld(tb testing.TB, script ...turn) *world {
	w := &world{
		tb: tb, now: time.Date(2026, 11, 1, 12, 0, 0, 0, time.UTC), script: script,
		asked: map[int]int{}, answers: map[int]bool{}, ran: map[string]int{}, booked: map[string]int{}, held: map[string]bool{},
		turns: map[string]run.Turn{},
	}
	w.plan = loop.Plan{
		StackID: "stk_a", Span: "00f067aa0ba902b7", ModelRef: "tier:fast", Input: "hello", Instructions: "be brief",
		Tools: []agent.Tool{
			{ID: "tool.echo", Name: "echo", Idempotent: true},
			{ID: "tool.mail", Name: "mail"},
		},
		MayInvoke: true, MaxSteps: 30, TimeoutMS: 60_000, Deadline: w.now.Add(time.Minute),
		ToolTimeout: func(*agent.Tool) time.Duration { return 30 * time.Second },
		Repeatable:  func(t *agent.Tool, _ json.RawMessage) bool { return t.Idempotent },
		CheckCall:   func(*agent.Tool, json.RawMessage) error { return nil },
		CheckInput:  func(*agent.Tool, json.RawMessage) error { return nil },
		Source: loop.Source{
			ID:     func(p id.Prefix) string { w.ids++; return fmt.Sprintf("%s%06d", p, w.ids) },
			Span:   func() string { w.ids++; return fmt.Sprintf("%016x", w.ids) },
			Jitter: func() float64 { return 0.5 },
		},
	}
	w.append([]loop.Entry{{Type: event.RunCreated, ID: "evt_created", Body: payload.RunCreated{Status: "queued"}}})
	return w
}

func (w *world) append(entries []loop.Entry) {
	for i := range entries {
		e := &entries[i]
		raw, err := payload.Encode(e.Body)
		if err != nil {
			w.tb.Fatalf("payload of %s: %v", e.Type, err)
		}
		v := event.Envelope{
			ID: e.ID, Sequence: uint64(len(w.journal) + 1), Time: w.now.Format(time.RFC3339Nano), Type: e.Type,
			Trace: event.Trace{SpanID: e.SpanID}, Payload: raw,
		}
		if step := e.StepID; step != "" {
			v.StepID = &step
		}
		w.journal = append(w.journal, v)
		if e.Type == event.RunStarted {
			w.unsent = nil
		}
		if body, ok := e.Body.(*payload.ModelCompleted); ok && body.Status == loop.StatusOK {
			w.answers[len(w.answers)] = true
		}
	}
}

// outside appends an event that somebody else writes.
func (w *world) outside(t event.Type, payload string) {
	w.journal = append(w.journal, event.Envelope{
		ID: fmt.Sprintf("evt_outside%d", len(w.journal)), Sequence: uint64(len(w.journal) + 1),
		Time: w.now.Format(time.RFC3339Nano), Type: t, Payload: json.RawMessage(payload),
	})
}

func (w *world) fold(s *loop.State) {
	for i := range w.journal {
		if w.journal[i].Sequence <= s.Last() {
			continue
		}
		e, err := loop.Decode(&w.journal[i])
		if err != nil {
			w.tb.Fatal(err)
		}
		s.Fold(w.journal[i].Sequence, &e)
	}
	s.Outside(w.waiting(), w.approved, w.questions)
}

func (w *world) dies(format string, args ...any) bool {
	return w.die != nil && w.die(fmt.Sprintf(format, args...))
}

// live runs one worker under one epoch. It returns the last effect, or errDied.
func (w *world) live(epoch uint64) (loop.Action, error) {
	plan := w.plan
	plan.Epoch = epoch
	w.results = nil
	s := loop.NewState(&plan)
	s.RestoreTurns(slices.Collect(maps.Values(w.turns)))
	if err := s.Inherit(w.inherited); err != nil {
		w.tb.Fatal(err)
	}
	w.fold(s)
	s.Resume(w.reserved)
	s.Unsent(w.unsent)
	in := loop.Outcome{Kind: loop.Loaded, Now: w.now}
	for range 10_000 {
		effect := s.Step(in)
		in = loop.Outcome{Now: w.now}
		switch effect.Kind {
		case loop.Stop:
			return effect, nil
		case loop.Append:
			if w.dies("before append") {
				return effect, errDied
			}
			w.take(s, &effect, &in)
			if w.dies("after append") {
				return effect, errDied
			}
		case loop.Reload:
			w.fold(s)
			in.Kind = loop.Reloaded
		case loop.PrepareModel:
			w.request = effect.Request
			in.Kind, in.ModelRef = loop.ModelPrepared, effect.Request.ModelRef
			in.Reservation = quota.Reservation{ID: w.plan.Source.ID(id.Reservation), Tokens: 10}
		case loop.CallModel:
			w.now = w.now.Add(7 * time.Millisecond)
			in.Kind, in.Took = loop.ModelReturned, 7*time.Millisecond
			in.Result, in.Err = w.answer(w.request)
			in.Now = w.now
		case loop.CallTool:
			w.now = w.now.Add(3 * time.Millisecond)
			w.ran[effect.Requested.CallID]++
			if w.called != nil {
				w.called(&effect)
			}
			in = loop.Outcome{Kind: loop.ToolReturned, Now: w.now, CallID: effect.Requested.CallID, Output: effect.Requested.Input, Took: 3 * time.Millisecond}
			if w.await != nil {
				w.results = append(w.results, in)
				in = loop.Outcome{Kind: loop.ToolStarted, Now: w.now}
			}
		case loop.Await:
			in = w.await(w, &effect)
			in.Now = w.now
		case loop.Wait:
			w.waits = append(w.waits, effect.Until.Sub(w.now))
			w.now = effect.Until
			in = loop.Outcome{Kind: loop.Waited, Now: w.now}
		}
		if w.during != nil {
			w.during(w, effect.Kind, &in)
		}
		if (effect.Kind == loop.CallModel || effect.Kind == loop.CallTool) && w.dies("after effect") {
			return effect, errDied
		}
	}
	w.tb.Fatal("the run does not end")
	return loop.Action{}, nil
}

// take implements the store's side of an append.
func (w *world) take(s *loop.State, effect *loop.Action, in *loop.Outcome) {
	if s.Last() != uint64(len(w.journal)) {
		in.Kind = loop.AppendConflict
		return
	}
	if w.refuse != nil {
		if err := w.refuse(w, effect); err != nil {
			in.Kind, in.Err = loop.AppendRefused, err
			return
		}
	}
	w.append(effect.Entries)
	var types []event.Type
	for i := range effect.Entries {
		types = append(types, effect.Entries[i].Type)
	}
	w.appends = append(w.appends, types)
	if effect.Reserve != nil {
		w.held[effect.Reserve.ID] = true
		reserved := *effect.Reserve
		w.reserved = &reserved
	}
	for _, settled := range effect.Settle {
		w.booked[settled.ReservationID]++
		if w.reserved != nil && w.reserved.ID == settled.ReservationID {
			w.reserved = nil
		}
	}
	for _, one := range effect.Turns {
		w.turns[one.EventID] = one
	}
	w.open = append(w.open, effect.Open...)
	if w.pause = effect.Pause; effect.Park && len(w.open) == 0 && w.pause == 0 {
		w.tb.Error("parked for nothing")
	}
	in.Kind, in.Last = loop.Appended, uint64(len(w.journal))
}

func (w *world) answer(request *model.ChatRequest) (*model.ChatResult, error) {
	turns := 0
	var called []string
	for _, m := range request.Messages {
		switch m.Role {
		case "assistant":
			// The vendor gets back what it has sent, whoever continues the run.
			if len(m.ToolCalls) > 0 && (m.Vendor == nil || string(m.Vendor.Data) != fmt.Sprint(turns) || m.Reasoning == "" || m.ToolCalls[0].ID != fmt.Sprintf("call_%d_0", turns)) {
				w.tb.Errorf("turn %d comes back as %+v", turns, m)
			}
			if len(called) > 0 {
				w.tb.Errorf("the calls %v have no result", called)
			}
			for _, c := range m.ToolCalls {
				called = append(called, c.ID)
			}
			turns++
		case "tool":
			if len(called) == 0 || called[0] != m.ToolCallID {
				w.tb.Fatalf("a result answers the call %q, next are %v", m.ToolCallID, called)
			}
			called = called[1:]
		}
	}
	if w.answers[turns] {
		w.tb.Errorf("the model was asked for turn %d again, whose answer is in the journal", turns)
	}
	try := w.asked[turns]
	w.asked[turns]++
	if turns >= len(w.script) {
		w.tb.Fatalf("the model was asked for turn %d of %d", turns, len(w.script))
	}
	t := w.script[turns]
	if try < len(t.fails) {
		return nil, t.fails[try]
	}
	calls := slices.Clone(t.calls)
	for i := range calls {
		calls[i].ID = fmt.Sprintf("call_%d_%d", turns, i)
	}
	return &model.ChatResult{
		FinishReason: t.finish,
		Message: model.Message{
			Role: "assistant", Content: t.text, ToolCalls: calls, Reasoning: "hm",
			Vendor: &model.VendorState{Dialect: "test", Data: json.RawMessage(fmt.Sprint(turns))},
		},
		Usage: model.Usage{InputTokens: 5, OutputTokens: 2, TotalTokens: 7, CostNUSD: 7000}, LatencyMS: 6,
		PolicyOutcome: model.PolicyOutcome{Decision: "allowed"},
		Route:         model.RouteTaken{Backend: "builtin", Model: "echo-1", Node: "stk_a"},
	}, nil
}

// types returns the journal's event types.
func (w *world) types() []event.Type {
	var out []event.Type
	for i := range w.journal {
		out = append(out, w.journal[i].Type)
	}
	return out
}

// payload decodes the n-th event of a type, counted from 0; a negative n counts from the end.
func (w *world) payload(t event.Type, n int) map[string]any {
	w.tb.Helper()
	var found []map[string]any
	for i := range w.journal {
		if w.journal[i].Type == t {
			var p map[string]any
			if err := json.Unmarshal(w.journal[i].Payload, &p); err != nil {
				w.tb.Fatal(err)
			}
			found = append(found, p)
		}
	}
	if n < 0 {
		n += len(found)
	}
	if n < 0 || n >= len(found) {
		w.tb.Fatalf("no %s number %d in %v", t, n, w.types())
	}
	return found[n]
}

// whole checks the invariants of finished journals.
func (w *world) whole() {
	w.tb.Helper()
	open := map[string]string{} // what is open, by kind, or by kind and key if it may overlap
	kindOf := func(kind, key string) string {
		if w.plan.MaxParallel > 1 && kind != "model" {
			return kind + key
		}
		return kind
	}
	closeOne := func(kind, key string) {
		kind = kindOf(kind, key)
		if got, ok := open[kind]; !ok || got != key {
			w.tb.Errorf("%s %q ends, open is %q", kind, key, got)
		}
		delete(open, kind)
	}
	begin := func(kind, key string) {
		kind = kindOf(kind, key)
		if was, ok := open[kind]; ok {
			w.tb.Errorf("%s %q begins while %q is open", kind, key, was)
		}
		open[kind] = key
	}
	seen := map[string]bool{}
	for i := range w.journal {
		e := &w.journal[i]
		if e.Sequence != uint64(i+1) {
			w.tb.Errorf("event %d has sequence %d", i+1, e.Sequence)
		}
		if seen[e.ID] {
			w.tb.Errorf("event id %s twice", e.ID)
		}
		seen[e.ID] = true
		step := ""
		if e.StepID != nil {
			step = *e.StepID
		}
		var p struct {
			CallID string `json:"tool_call_id"`
		}
		_ = json.Unmarshal(e.Payload, &p)
		switch e.Type {
		case event.StepStarted:
			begin("step", step)
		case event.StepCompleted:
			closeOne("step", step)
		case event.ModelRequested:
			begin("model", step)
		case event.ModelCompleted:
			closeOne("model", step)
		case event.ToolCallRequested:
			begin("tool", p.CallID)
		case event.ToolCallCompleted:
			closeOne("tool", p.CallID)
		}
		if e.Type.Final() != (i == len(w.journal)-1) {
			w.tb.Errorf("event %d of %d is %s", i+1, len(w.journal), e.Type)
		}
	}
	if len(open) > 0 {
		w.tb.Errorf("left open: %v", open)
	}
	for reservation := range w.held {
		if w.booked[reservation] != 1 {
			w.tb.Errorf("reservation %s was settled %d times", reservation, w.booked[reservation])
		}
	}
	if w.tb.Failed() {
		for i := range w.journal {
			w.tb.Logf("%d %s %s", w.journal[i].Sequence, w.journal[i].Type, w.journal[i].Payload)
		}
	}
}

func call(toolID, args string) model.ToolCall {
	return model.ToolCall{ID: "call_1", ToolID: toolID, Name: toolID, Arguments: json.RawMessage(args)}
}

func unavailable() error { return fault.New(fault.Unavailable, "away") }
