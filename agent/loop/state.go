package loop

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/history"
	"github.com/nexixai/agentos/agent/run/replay"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/tenancy/quota"
)

// Limits within a run.
const (
	// MaxOutput is the maximum size of one model answer or tool output in a journal, in bytes of JSON.
	MaxOutput = tool.MaxOutput
	// maxAttempts is how often a model is called in one step before its error ends the run. A model that is away is called again until
	// the run's deadline.
	maxAttempts = 3
	// maxLost is how many workers may be lost during one model call before the call itself is considered the cause.
	maxLost = 5
	// maxFacts is how many events are collected before they are journaled; one append takes at most 64.
	maxFacts = 24
)

// Plan holds what doesn't change during one attempt at a run.
type Plan struct {
	StackID string
	Epoch   uint64
	// Span is the run's own span, for events outside any step.
	Span         string
	ModelRef     string
	Instructions string
	Parameters   Parameters
	Client       Client
	// AgentRevision is the revision of the agent that Instructions and the like are from.
	AgentRevision int64
	// History has the messages before Input, which is the last of the user's. Window says where they
	// are in the conversation, and what the latest model call left out.
	History []model.Message
	Window  history.Window
	Input   string
	// Summarize is set if what is left out of the context is to be summarised.
	Summarize bool
	// OnlyCall is the one call of an agent with only_tool, whose outcome ends the run.
	OnlyCall *payload.ToolCall
	// CheckOutput, if set, returns why policy doesn't let that call's output be the answer.
	CheckOutput func(json.RawMessage) *fault.Error
	// Withheld says that the run works for a partner who may not learn who the suppliers are.
	Withheld bool
	// ForPartner says that the run came from another organisation, or is below one that did.
	ForPartner bool
	// Buyer is set for such a run, and for a replay of one.
	Buyer *model.Buyer
	// RefinedFees says that the partner's run is billed under that feature.
	RefinedFees bool
	// LimitSources says where the run's limits were set.
	LimitSources run.LimitSources
	// Caller is whom the run works for, or nil if that is unknown.
	Caller *caller.Caller
	// Terms are those of the offer under which a partner's run was accepted, or nil.
	Terms *negotiation.Terms
	// PlainRequest says that the caller has sent only text, so that the form of model calls is the agent's.
	PlainRequest bool
	// Files are the images and files that Input comes with.
	Files []model.File
	// Tools are the tools that the run may call; all others are denied.
	Tools []agent.Tool
	// ToolsOmitted are the tools that the agent or the request names and that are not among Tools.
	ToolsOmitted []payload.OmittedTool
	// Blocked says why policy keeps the run from calling some of those, by their ids.
	Blocked map[string]error
	// Contexts has the contexts of outside agents in the run's conversation; nil without a conversation.
	Contexts map[string]json.RawMessage
	// MayInvoke is false if the run's principal may not call any tools.
	MayInvoke bool
	MaxSteps  int
	TimeoutMS int64
	Deadline  time.Time
	// ToolTimeout returns the time limit for one call of a tool.
	ToolTimeout func(*agent.Tool) time.Duration
	// MaxParallel is how many tool calls of one answer may be open at a time; 0 means 1.
	MaxParallel int
	// Limited is set if limits on tokens or cost bound the run's model calls.
	Limited bool
	// CanPark is set if the run may wait without a worker.
	CanPark bool
	// NoQuestions is set if nobody could answer the run's questions.
	NoQuestions bool
	// Repeatable reports whether a call with an unknown outcome may be repeated.
	Repeatable func(*agent.Tool, json.RawMessage) bool
	// CheckInput returns an error if an input doesn't fit its tool. It is only used for calls whose outcome comes from outside.
	CheckInput func(*agent.Tool, json.RawMessage) error
	Approvals  Approvals
	// OutputSchema is the JSON Schema of the run's answer; nil means any text. With TextOnly, the output is marked as text all the same,
	// for readers that know no other.
	OutputSchema json.RawMessage
	TextOnly     bool
	// SecondSchema, unless nil, is another schema that the answer must fit.
	SecondSchema json.RawMessage
	Source       Source
	// CheckCall is Tools.CheckCall for the source of a replay.
	CheckCall func(*agent.Tool, json.RawMessage) error
	// Recording is set for a replay, and gives the outcomes of all its calls. LooseTools are run.Replay's.
	Recording  *replay.Recording
	LooseTools []string
}

// Source provides the core's identifiers and random numbers, so that the core itself is deterministic.
type Source struct {
	ID   func(id.Prefix) string
	Span func() string
	// Jitter returns a random number in [0, 1), for jitter.
	Jitter func() float64
}

// NewSource returns the Source for production use.
func NewSource() Source {
	return Source{ID: id.New, Span: newSpan, Jitter: rand.Float64}
}

// newSpan generates a span id (W3C Trace Context: 8 bytes, not all zero). It must be unique but need not be secret.
func newSpan() string { return fmt.Sprintf("%016x", rand.Uint64()|1) }

// State is the state of a run, computed from its journal alone, together with what the current worker hasn't journaled yet. It
// must be used by one goroutine only.
type State struct {
	plan *Plan

	// Derived from the journal.
	last          uint64 // sequence of the last event
	attempt       uint64 // of the last run.started
	steps         int
	step          openStep                // of the model call
	openModelCall *payload.ModelRequested // a model call without an answer yet
	failures      int                     // failed model calls in the open step
	faults        int                     // of those, the ones for which the model wasn't just away
	lost          int                     // workers lost in the open step
	discarded     int                     // answers in the open step that reached a reduced output limit
	filled        []string                // the models whose answers in the open step filled the context
	wakeable      bool                    // it was shed, or parked for an outage: a wake ends the wait
	waitUntil     time.Time               // nothing new starts before this time
	waits         run.WaitsFor            // the reason for waitUntil
	budgetWaits   int                     // how often the next model call has found a budget reserved
	limit         string                  // the quota limit that is waited for, if any
	messages      []model.Message
	context       contextState
	turns         turns
	calls         []*toolCall // of the model's latest answer, in its order
	parked        bool        // nobody works on the run
	toolStep      openStep    // begun for the tool call that the next event announces
	unreported    bool        // a tool call has an unknown outcome, and the model has not answered since
	silent        bool        // the model has answered the latest results of tools with nothing
	// undecided holds the effect ids of calls that failed and that the model may make again, by effectOf.
	undecided map[string]string
	answer    *payload.Output
	// unrestored counts the placeholders in the text of the model's latest answer.
	unrestored int
	marked     bool     // policy has written marks into the latest model call
	misfits    []string // why answers didn't fit the run's schema
	// formatRefused is set if the model's backend takes no response format.
	formatRefused bool
	fatal         *payload.Error
	cancel        *payload.CancelRequested
	final         bool
	latest        time.Time // of the last event

	// State of this worker.
	inherited   bool // the open model call was started by another worker
	expired     bool // the deadline has passed, whatever the clock says
	signaled    bool // somebody interrupts this worker's effects, and the journal says why
	overtaken   bool // the journal has events that this worker hasn't seen
	leaving     bool // the worker must stop at the next step boundary
	moving      bool // the run continues at another member once its calls in progress have ended
	moved       bool // the run has come from another member in that way
	facts       []Entry
	factsFirst  bool // together with an intent, the facts are too large for one append
	settle      []quota.Settlement
	tasks       taskState
	modelBack   bool // a model has answered that was away, which isn't journaled yet
	intent      []Entry
	next        ActionKind // what to do once the intent is journaled
	starting    *toolCall  // the call that the intent is about
	lingerUntil time.Time  // until then, the worker waits for outcomes from outside itself
	reservation quota.Reservation
	expires     time.Time // of the last reservation that was settled
	ref         string    // the model reference that was prepared
}

type openStep struct {
	id, span string
	since    time.Time
}

// NewState returns the state of a run with an empty journal.
func NewState(p *Plan) *State {
	s := &State{plan: p, messages: make([]model.Message, 0, 8+len(p.History))}
	if p.Instructions != "" {
		s.messages = append(s.messages, model.Message{Role: "system", Content: p.Instructions})
	}
	s.context = contextState{Window: p.Window, start: len(s.messages)}
	s.messages = append(s.messages, p.History...)
	s.messages = append(s.messages, model.Message{Role: "user", Content: p.Input, Files: p.Files})
	s.messages = append(s.messages, p.Client.Steps...)
	s.turns.restoreInput(p.Client.Turns, s.messages)
	if p.OnlyCall != nil {
		s.calls = []*toolCall{{ToolCall: p.OnlyCall}}
		s.bind(s.calls[0])
	}
	return s
}

// Fold applies the journal's next event, which has the given sequence.
func (s *State) Fold(sequence uint64, e *Entry) {
	s.last = sequence
	s.fold(e)
}

// Resume tells s that the journal has been read to its end and that anything open in it was started by another worker. reserved
// is the reservation that worker left behind, or nil.
func (s *State) Resume(reserved *quota.Reservation) {
	if s.wakeable { // it may have been woken early
		s.waitUntil = time.Time{}
	}
	s.inherited = s.openModelCall != nil
	if s.openModelCall != nil && reserved != nil {
		s.reservation = *reserved
	}
}

// Outside tells s which calls get their outcomes from outside, and have none yet, what the approved ones were approved for, and what tools want
// back with the answers to their questions. It has to be called each time that the journal has been read.
func (s *State) Outside(open []run.WaitingCall, approved map[string]string, questions map[string]json.RawMessage) {
	s.plan.Approvals.Given = approved
	for _, c := range s.calls {
		c.outside, c.asked = nil, questions[c.CallID]
	}
	for i := range open {
		if c := s.call(open[i].ID); c != nil {
			c.outside = &open[i]
		}
	}
}

// Last returns the sequence of the last journal event that s has seen.
func (s *State) Last() uint64 { return s.last }

// Running reports whether this worker is making tool calls.
func (s *State) Running() bool {
	return s.find(func(c *toolCall) bool { return c.running }) != nil
}

func (s *State) fold(e *Entry) {
	s.latest = e.At
	switch body := e.Body.(type) {
	case *payload.RunStarted:
		s.attempt, s.parked = body.Attempt, false
		for _, c := range s.calls {
			c.goesOn()
		}
	case *payload.RunWaiting:
		s.parked = true
		s.foldWaiting(body)
	case *payload.StepStarted:
		s.steps++
		if step := (openStep{id: e.StepID, span: e.SpanID, since: e.At}); body.Kind == "tool" {
			s.toolStep = step
		} else {
			s.step, s.failures, s.faults, s.lost = step, 0, 0, 0
			s.reopenAnswer()
		}
	case *payload.StepCompleted:
		s.discarded = 0
		s.filled = nil
		s.foldStepEnd(e.StepID)
	case *payload.ModelRequested:
		s.openModelCall, s.context.summarizing = body, body.Purpose == payload.PurposeSummary
	case *payload.ModelCompleted:
		if !s.foldSummary(body) {
			s.foldAnswer(e, body)
		}
	case *payload.ToolCallRequested:
		s.foldToolCall(body)
	case *payload.ToolCallCompleted:
		s.foldOutput(body)
	case *payload.ToolCallDecided:
		s.foldDecision(body)
	case *payload.ToolCallAnswered:
		s.foldReply(body)
	case *payload.CancelRequested:
		s.cancel = body
	}
	if e.Type.Final() {
		s.final = true
	}
}

func (s *State) foldAnswer(e *Entry, body *payload.ModelCompleted) {
	s.openModelCall = nil
	if body.Status != StatusOK || body.Output == nil {
		switch {
		case body.RetryInMS == nil:
			s.fatal = body.Error
		case body.Lost:
			s.lost++
		case refusesFormat(body.Error):
			s.formatRefused = true
		case answerDiscarded(body.Error):
			s.discarded++
		case filledContext(body):
			s.filled = append(s.filled, body.Route.Backend+"/"+body.Route.Model)
		default:
			s.silent = s.silent || s.silentAfterTool(body.Error)
			s.failures++
			if countsAsAttempt(body.Error) {
				s.faults++
			}
			s.waitUntil = e.At.Add(time.Duration(*body.RetryInMS) * time.Millisecond)
			s.waits, s.limit = run.ForModel, ""
			s.wakeable = body.Error != nil && (body.Error.Code == fault.RateLimited && body.Route == nil ||
				body.Error.Code == fault.Unavailable && s.plan.CanPark && s.waitUntil.Sub(e.At) >= parkedFrom)
		}
		return
	}
	s.unreported = false
	s.silent = false
	if body.PolicyOutcome != nil {
		s.unrestored = body.PolicyOutcome.Unrestored
		s.marked = hasMarks(body.PolicyOutcome)
	}

	said := body.Output.ForModel()
	s.turns.restore(e.ID, &said)
	s.messages = append(s.messages, said)
	s.calls = make([]*toolCall, len(body.Output.ToolCalls))
	for i := range body.Output.ToolCalls {
		s.calls[i] = &toolCall{ToolCall: &body.Output.ToolCalls[i]}
		s.bind(s.calls[i])
	}
	if len(s.calls) == 0 {
		s.foldOutputText(body)
	} else {
		s.foldClientCalls(body)
	}
}

// fact records something that has happened. It takes effect immediately and is journaled with the next append, whatever else that
// contains.
func (s *State) fact(e Entry) {
	s.facts = append(s.facts, e)
	s.fold(&e)
}

// entry creates an event that belongs to the open step of the model or, if none is open, to the run.
func (s *State) entry(now time.Time, t event.Type, body any) Entry {
	return s.entryOf(&s.step, now, t, body)
}

// entryOf creates an event that belongs to step or, if that isn't open, to the run.
func (s *State) entryOf(step *openStep, now time.Time, t event.Type, body any) Entry {
	e := Entry{Type: t, ID: s.plan.Source.ID(id.Event), At: now, Body: body, StepID: step.id, SpanID: step.span}
	if e.StepID == "" {
		e.SpanID = s.plan.Span
	}
	return e
}

// allowed returns the tool with the given id if the run may call it, and nil otherwise.
func (s *State) allowed(toolID string) *agent.Tool {
	if !s.plan.MayInvoke {
		return nil
	}
	for i := range s.plan.Tools {
		if s.plan.Tools[i].ID == toolID {
			return &s.plan.Tools[i]
		}
	}
	return nil
}
