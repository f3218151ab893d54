package responses

import (
	"cmp"

	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// First implements models.Exchange.
func (x *exchange) First(models.AnswerInfo) []byte {
	x.begin()
	return x.takeEvents()
}

// begin adds the first events of a stream, unless it has begun.
func (x *exchange) begin() {
	if x.stream && x.output.sequence == 0 {
		x.responseEvent("response.created", result{status: inProgress})
		x.responseEvent("response.in_progress", result{status: inProgress})
	}
}

// Delta implements models.Exchange. Tool calls that aren't early wait for the end, because the vendor's
// state has to precede them. So do those of custom tools, whose input is known only when their
// arguments are complete, and all calls after one.
func (x *exchange) Delta(d model.Delta) []byte {
	o := &x.output
	if d.Reasoning != "" {
		x.addText(reasoningKind, d.Reasoning)
	}
	o.state = cmp.Or(d.Vendor, o.state)
	if d.Commentary != "" {
		x.addCommentary(d.Commentary)
	}
	if d.Text != "" {
		if x.addState(); d.NewPart {
			x.closeItem(completed, nil)
		}
		x.addText(kindOfMessage(d.Refusal), d.Text)
	}
	if call := d.ToolCall; call != nil && call.Early {
		if call.Index == o.calls && call.Name != "" && !x.originOf(call.Name).custom {
			x.beginCall(call.ID, call.Name)
		}
		if call.Index == o.calls-1 && o.call != nil {
			x.addArguments(call.Arguments)
		}
	}
	return x.takeEvents()
}

// KeepAlive implements models.Exchange. Comments don't reset the idle timer of Codex, and OpenAI's
// library replaces its snapshot with the response of this event, which therefore has the open item.
func (x *exchange) KeepAlive() []byte {
	o := &x.output
	finished := o.items
	if o.count > 0 && (o.open != nil || o.call != nil) {
		o.items = append(o.items, ',')
	}
	if it := o.open; it != nil {
		o.items = append(o.items, it.json(inProgress, it.part(text(nil, "", it.all.String()[it.start:])), nil)...)
	} else if o.call != nil {
		o.items = append(o.items, o.call.json(inProgress)...)
	}
	x.responseEvent("response.in_progress", result{status: inProgress})
	o.items = finished
	return x.takeEvents()
}

// Last implements models.Exchange.
func (x *exchange) Last(r *model.ChatResult, _ models.AnswerInfo) []byte {
	x.finish(r)
	x.endEvent(x.appendFinal(append(x.beginEvent("response."+resultOf(r).status), `,"response":`...), r))
	return x.takeEvents()
}

// Failed implements models.Exchange. The open item isn't finished, or Codex would keep it in its history.
func (x *exchange) Failed(f reply.Failure, _ models.AnswerInfo) []byte {
	x.store = false
	x.responseEvent("response.failed", result{status: failed, failure: &failure{failureCode(f), f.Message}})
	return x.takeEvents()
}

// failureCode returns the code by which clients decide whether to repeat a failed response. They
// repeat it for any code that they don't know.
func failureCode(f reply.Failure) string {
	switch {
	case f.Details["reason"] == fault.ContextLengthExceeded:
		return string(fault.ContextLengthExceeded)
	case f.Code == fault.QuotaExceeded:
		return "insufficient_quota"
	case f.Code == fault.RateLimited:
		return "rate_limit_exceeded"
	case f.Retryable:
		return "server_error"
	}
	return "invalid_prompt"
}

func (x *exchange) takeEvents() []byte {
	events := x.output.events
	x.output.events = nil
	return events
}

// usualEvent is the size of a delta event with a few words.
const usualEvent = 256

// beginEvent returns the pending events and the beginning of another, to be passed to endEvent.
func (x *exchange) beginEvent(name string) []byte {
	b := x.output.events
	if b == nil {
		b = make([]byte, 0, usualEvent)
	}
	b = append(append(append(append(b, "event: "...), name...), "\ndata: {\"type\":\""...), name...)
	return number(b, `","sequence_number":`, x.output.sequence)
}

func (x *exchange) endEvent(b []byte) {
	x.output.events = append(b, "}\n\n"...)
	x.output.sequence++
}

// event adds an event about the item or part at place, with one more member, if the response is streamed.
func (x *exchange) event(name string, place []byte, member string, value []byte, end string) {
	if x.stream {
		x.endEvent(append(append(append(append(x.beginEvent(name), place...), member...), value...), end...))
	}
}

// placeOf returns the members by which events refer to the next item.
func (x *exchange) placeOf(id string) []byte {
	return number(text(nil, `,"item_id":`, id), `,"output_index":`, int64(x.output.count))
}

func (x *exchange) itemEvent(name string, item []byte) {
	x.event(name, number(nil, `,"output_index":`, int64(x.output.count)), `,"item":`, item, "")
}

func (x *exchange) responseEvent(name string, s result) {
	x.endEvent(x.appendResponse(append(x.beginEvent(name), `,"response":`...), s))
}
