package trace

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	tracepb "go.opentelemetry.io/proto/slim/otlp/trace/v1"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run/query"
)

// builder computes the spans of a run from its journal. The same journal always has the same spans, whoever computes them.
//
// Viewers show a span only once it has ended, and call the parents of others missing until then. So a run that waits for long, perhaps for a person,
// is cut: what it has done so far becomes a span that ends, and what it does afterwards another one below. Only the last part is in spans.
type builder struct {
	journal *query.Journal
	content bool
	traceID []byte
	own     string // the run's span
	at      time.Time

	part  *tracepb.Span            // of the run, since it began or waited for long
	model *tracepb.Span            // the open model call
	tools map[string]*tracepb.Span // the open tool calls
	spans []*tracepb.Span
	ended bool

	requested string // the model or tier that the open model call has named
}

// spansOf returns the spans of the last part of a run's journal, which ends with the event named by the feed. It returns none if that part isn't over:
// the run waited only for a moment. j has the event after that one, if there is one.
func spansOf(j *query.Journal, last uint64, content bool) ([]*tracepb.Span, error) {
	traceID, sampled := parseTrace(j.Traceparent)
	if !sampled {
		return nil, nil
	}
	b := &builder{journal: j, content: content, traceID: traceID, own: event.SpanOf(j.Traceparent), tools: make(map[string]*tracepb.Span)}
	var waitedSince time.Time
	for _, raw := range j.Events {
		v, err := event.ScanOwn(raw)
		if err != nil {
			return nil, err
		}
		e := v.Envelope()
		at, err := time.Parse(time.RFC3339, e.Time)
		if err != nil {
			return nil, err
		}
		short := at.Sub(waitedSince) < feed.ShortWait
		switch {
		case e.Sequence > last && short:
			return nil, nil
		case e.Sequence > last:
			b.end(waitedSince)
			return b.spans, nil
		case !waitedSince.IsZero() && !short:
			b.cut(waitedSince)
		}
		waitedSince = time.Time{}
		if err := b.add(&e, at); err != nil {
			return nil, err
		}
		if e.Type == event.RunWaiting {
			waitedSince = at
		}
	}
	if b.part != nil { // the run has ended, or goes on waiting
		b.end(b.at)
	}
	return b.spans, nil
}

// parseTrace returns the trace id of a traceparent, and whether the caller wants it to be recorded.
func parseTrace(traceparent string) (id []byte, sampled bool) {
	part := strings.Split(traceparent, "-")
	if len(part) != 4 {
		return nil, false
	}
	id, err := hex.DecodeString(part[1])
	flags, flagsErr := strconv.ParseUint(part[3], 16, 8)
	return id, err == nil && flagsErr == nil && len(id) == 16 && flags&1 == 1
}

// derive returns the id of a span that the journal doesn't name, from the run and from where the span begins. A run has one id in all organisations
// that know it, but a span of its own in each.
func (b *builder) derive(where string) string {
	sum := sha256.Sum256([]byte(b.journal.Run.ID + " " + b.own + " " + where))
	return hex.EncodeToString(sum[:8])
}

func (b *builder) span(id, parent, name string, kind tracepb.Span_SpanKind, start time.Time) *tracepb.Span {
	s := &tracepb.Span{TraceId: b.traceID, Name: name, Kind: kind, StartTimeUnixNano: nano(start), Flags: 1}
	s.SpanId, _ = hex.DecodeString(id) // ids are checked where they come in
	if parent != "" {
		s.ParentSpanId, _ = hex.DecodeString(parent)
	}
	return s
}

func nano(t time.Time) uint64 { return uint64(max(t.UnixNano(), 0)) }

// add takes an event into account.
func (b *builder) add(e *event.Envelope, at time.Time) error {
	b.at, b.ended = at, e.Type.Final()
	if b.part == nil {
		b.begin(e.Sequence, at)
	}
	body, err := e.Decoded()
	if err != nil {
		return err
	}
	if b.addLandmark(body, at) || b.journal.Elsewhere {
		return nil
	}
	switch p := body.(type) {
	case *payload.ModelRequested:
		b.giveUpModel(at)
		b.model = b.span(b.derive(strconv.FormatUint(e.Sequence, 10)), hex.EncodeToString(b.part.SpanId), chat+" "+p.ModelRef, tracepb.Span_SPAN_KIND_CLIENT, at)
		set(b.model, operationName, chat)
		set(b.model, modelRef, p.ModelRef)
		b.requested = p.ModelRef
	case *payload.ModelCompleted:
		b.answered(p, at)
	case *payload.ToolCallRequested:
		s := b.span(e.Trace.SpanID, hex.EncodeToString(b.part.SpanId), executeTool+" "+p.ToolID, tracepb.Span_SPAN_KIND_INTERNAL, at)
		set(s, operationName, executeTool)
		set(s, toolName, p.ToolID)
		set(s, callID, p.CallID)
		if b.content {
			set(s, toolArguments, value(p.Input))
		}
		b.tools[p.CallID] = s
	case *payload.ToolCallCompleted:
		b.returned(p, at)
	}
	return nil
}

// addLandmark notes an event in the run's span if it says something about the run as a whole.
func (b *builder) addLandmark(body any, at time.Time) bool {
	note := func(t event.Type, attributes ...any) bool {
		e := &tracepb.Span_Event{TimeUnixNano: nano(at), Name: string(t)}
		for i := 0; i < len(attributes); i += 2 {
			e.Attributes = append(e.Attributes, attribute(attributes[i].(string), attributes[i+1]))
		}
		b.part.Events = append(b.part.Events, e)
		return true
	}
	switch p := body.(type) {
	case *payload.RunStarted:
		return note(event.RunStarted, nodeID, p.StackID, attempt, int64(p.Attempt))
	case *payload.RunForwarded:
		return note(event.RunForwarded, organization, p.Organization)
	case *payload.RunWaiting:
		return note(event.RunWaiting, waitsFor, needs(p.Calls))
	case *payload.ToolCallDecided:
		return note(event.ToolCallDecided, callID, p.CallID, decision, p.Decision)
	case *payload.ToolCallAnswered:
		return note(event.ToolCallAnswered, callID, p.CallID)
	case *payload.CancelRequested:
		return note(event.CancelRequested)
	case *payload.RunFailed:
		fail(b.part, string(p.Error.Code))
	}
	return false
}

// needs returns what calls wait for, each kind once.
func needs(calls []payload.WaitingCall) string {
	var all []string
	for i := range calls {
		all = append(all, calls[i].Needs)
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ",")
}

// begin begins a part of the run: its own span, or one below that after a long wait.
func (b *builder) begin(sequence uint64, at time.Time) {
	r, id, parent, kind := b.journal.Run, b.own, b.journal.ParentSpan, tracepb.Span_SPAN_KIND_INTERNAL
	if sequence > 1 {
		id, parent = b.derive(strconv.FormatUint(sequence, 10)), b.own
	}
	if b.journal.Elsewhere {
		kind = tracepb.Span_SPAN_KIND_CLIENT
	}
	b.part = b.span(id, parent, invokeAgent+" "+r.AgentID, kind, at)
	set(b.part, operationName, invokeAgent)
	set(b.part, agentName, r.AgentID)
	set(b.part, conversationID, r.ConversationID)
	set(b.part, tenantID, r.TenantID)
	set(b.part, runID, r.ID)
	if sequence == 1 && b.content && r.Input != nil {
		set(b.part, inputMessages, inputOf(r.Input))
	}
}

// end ends the part of the run, and what it has not finished.
func (b *builder) end(at time.Time) {
	b.giveUpModel(at)
	ids := slices.Sorted(maps.Keys(b.tools))
	for _, id := range ids {
		b.finish(b.tools[id], at)
	}
	if r := b.journal.Run; b.ended {
		set(b.part, runStatus, string(r.Status))
		if b.content && r.Output != nil {
			set(b.part, outputMessages, outputOf(r.Output))
		}
		if b.journal.Elsewhere {
			b.addRemoteUsage()
		}
	}
	b.finish(b.part, at)
	b.part = nil
}

// addRemoteUsage gives the span of a forwarded run the usage that the spans of its model calls have
// elsewhere. The cost of a bought run is its price.
func (b *builder) addRemoteUsage() {
	r := b.journal.Run
	if r.Usage.TotalTokens > 0 {
		set(b.part, inputTokens, r.Usage.InputTokens)
		set(b.part, outputTokens, r.Usage.OutputTokens)
	}

	if r.Usage.TotalTokens > 0 || r.Placement.Priced {
		set(b.part, costUSD, r.Usage.CostUSD)
	}
}

// giveUpModel ends a model call that has no answer.
func (b *builder) giveUpModel(at time.Time) {
	if b.model != nil {
		set(b.model, requestModel, b.requested)
		fail(b.model, "canceled")
		b.finish(b.model, at)
		b.model = nil
	}
}

// cut ends the part of the run that was over when a long wait began. Those before the last one have been delivered.
func (b *builder) cut(since time.Time) {
	b.end(since)
	b.spans = nil
	for id, former := range b.tools {
		s := b.span(b.derive("after "+hex.EncodeToString(former.SpanId)), hex.EncodeToString(former.SpanId), former.Name, former.Kind, since)
		for _, a := range former.Attributes {
			if a.Key != toolArguments {
				s.Attributes = append(s.Attributes, a)
			}
		}
		b.tools[id] = s
	}
}

func (b *builder) finish(s *tracepb.Span, at time.Time) {
	s.EndTimeUnixNano = max(nano(at), s.StartTimeUnixNano)
	b.spans = append(b.spans, s)
}

// answered ends the open model call.
func (b *builder) answered(p *payload.ModelCompleted, at time.Time) {
	s := b.model
	if s == nil {
		return
	}
	b.model = nil

	called := b.requested // viewers look up prices by it, so it names a tier only if no model was chosen
	if p.Route != nil {
		called = cmp.Or(p.Route.Model, called)
		set(s, providerName, p.Route.Backend)
		set(s, responseModel, p.Route.Model)
	}
	set(s, requestModel, called)

	if p.Usage.TotalTokens > 0 {
		set(s, inputTokens, p.Usage.InputTokens)
		set(s, outputTokens, p.Usage.OutputTokens)
		set(s, costUSD, float64(p.Usage.CostUSD))
	}
	switch {
	case p.Error != nil:
		fail(s, string(p.Error.Code))
	case p.Status != "ok":
		fail(s, "_OTHER")
	case b.content && p.Output != nil:
		set(s, outputMessages, answerOf(string(p.Output.Message.Content), p.Truncated, p.Output.ToolCalls))
	}
	b.finish(s, at)
}

// returned ends a tool call.
func (b *builder) returned(p *payload.ToolCallCompleted, at time.Time) {
	s := b.tools[p.CallID]
	if s == nil {
		return
	}
	delete(b.tools, p.CallID)
	switch {
	case p.Error != nil:
		fail(s, string(p.Error.Code))
	case p.Status != "ok":
		fail(s, p.Status)
	case b.content:
		set(s, toolResult, value(p.Output))
	}
	b.finish(s, at)
}

func fail(s *tracepb.Span, code string) {
	set(s, errorType, code)
	s.Status = &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR, Message: code}
}
