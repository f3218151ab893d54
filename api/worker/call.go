package worker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/truncate"
)

// unknown is the code of an error after which a call may have had its effect.
const unknown = "outcome_unknown"

// maxMessage limits the text of an error, in bytes.
const maxMessage = 4096

// imageTries is after how many failed attempts a result is sent without its images. A proxy may
// break off a large request instead of refusing it.
const imageTries = 3

// call is a call that the worker has, until its result was acknowledged.
type call struct {
	client.FetchedCall
	w      *worker
	ctx    context.Context // ends when nobody waits for the result
	cancel context.CancelCauseFunc
	began  time.Time
	// runEnded is set once a node has said so. w.mu guards it.
	runEnded bool
}

// run makes the call and delivers its result.
func (c *call) run() {
	c.w.o.Report(Event{Call: &c.FetchedCall, What: Called})
	outcome := c.make()
	if c.w.ended(c) {
		c.deliver(outcome)
		c.w.drop(c)
	}
	c.cancel(nil)
}

// make makes the call, and returns its outcome.
func (c *call) make() (r client.Resolve) {
	ctx, cancel := context.WithTimeout(c.ctx, time.Duration(c.RemainingMS)*time.Millisecond)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			r = client.Resolve{Error: &client.CallError{Code: unknown, Message: "The tool worker failed unexpectedly."}}
			c.w.o.Report(Event{Call: &c.FetchedCall, What: Retrying, Err: fmt.Errorf("the tool function panicked: %v", p)})
		}
	}()
	if c.w.o.Sessions == nil {
		output, err := c.w.o.Call(ctx, c.FetchedCall)
		return outcomeOf(ctx, output, err)
	}
	result, err := c.w.o.Sessions.Call(ctx, c.FetchedCall)
	r = outcomeOf(ctx, result.Output, err)
	if r.SessionLost = result.SessionLost; r.Error == nil {
		r.Images = result.Images
	}
	return r
}

// outcomeOf returns the outcome of a call that was made with ctx.
func outcomeOf(ctx context.Context, output json.RawMessage, err error) client.Resolve {
	switch coded, ok := errors.AsType[*client.CallError](err); {
	case err == nil && json.Valid(output):
		return client.Resolve{Output: output}
	case err == nil:
		return client.Resolve{Error: &client.CallError{Message: "The tool's output is not valid JSON."}}
	case ok:
		return client.Resolve{Error: &client.CallError{Code: coded.Code, Message: cut(coded.Message)}}
	case ctx.Err() != nil:
		return client.Resolve{Error: &client.CallError{Code: unknown, Message: "The call was stopped before it finished."}}
	}
	return client.Resolve{Error: &client.CallError{Message: cut(err.Error())}}
}

// deliver sends the outcome until a node has acknowledged it, or has said that it comes too late.
func (c *call) deliver(r client.Resolve) {
	for tries := 0; c.w.sending.Err() == nil; tries++ {
		_, err := c.w.nodes.now().ResolveCall(c.w.sending, c.RunID, c.ID, r)
		coded, refused := errors.AsType[*client.Error](err)
		switch {
		case err == nil:
			c.w.o.Report(Event{Call: &c.FetchedCall, What: Acknowledged, Err: errorOf(r), Took: time.Since(c.began)})
			return
		case refused && (coded.Code == "conflict" || coded.Code == "not_found"):
			c.w.o.Report(Event{Call: &c.FetchedCall, What: Canceled, Err: err})
			return
		case r.Images != nil && (tries >= imageTries || !passing(err)): // the output describes them
			r.Images = nil
			continue
		case refused && r.Output != nil && !passing(err): // too long, for example
			r.Output, r.Error = nil, &client.CallError{Message: cut("The tool's output was rejected: " + coded.Message)}
			continue
		case !passing(err):
			c.w.o.Report(Event{Call: &c.FetchedCall, What: Canceled, Err: err})
			return
		}
		c.w.o.Report(Event{Call: &c.FetchedCall, What: Retrying, Err: err})
		c.w.nodes.next()
		pause(c.w.sending, tries, err)
	}
}

func errorOf(r client.Resolve) error {
	if r.Error == nil {
		return nil
	}
	return r.Error
}

// cut shortens a text to what an error may have, at the end of a character.
func cut(s string) string {
	if s == "" {
		return "The call failed."
	}
	return truncate.Text(s, maxMessage)
}
