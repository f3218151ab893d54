package mcp

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/nexixai/agentos/internal/fault"
)

// Servers of revisions before 2026-07-28 ask by a request of their own, and hold the call open until
// it is answered. The caller gets a Question meanwhile, and the call goes on in the background.

// maxHeld limits the unanswered questions of a session.
const maxHeld = 64

// openCall is a call whose result the caller has not got yet.
type openCall struct {
	cancel    context.CancelFunc
	questions chan *heldQuestion // received from while a caller waits
	done      chan struct{}      // closed when result and err are set
	result    Result
	err       error
}

// heldQuestion is a request of the server that waits for a person's answer.
type heldQuestion struct {
	params *sdk.ElicitParams
	call   *openCall
	answer chan *sdk.ElicitResult // capacity 1
}

// openCalls tracks the calls of a session. The zero value is ready for use.
type openCalls struct {
	mu      sync.Mutex
	running []*openCall
	// awaited are the running calls without a question, oldest first.
	awaited []*openCall
	held    map[string]*heldQuestion
	// asking counts the server's open requests, and unassigned those whose call isn't known yet.
	asking, unassigned int
	changed            chan struct{} // if not nil, closed when awaited shrinks
}

func (o *openCalls) add(cancel context.CancelFunc) *openCall {
	c := &openCall{cancel: cancel, questions: make(chan *heldQuestion), done: make(chan struct{})}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.running, o.awaited = append(o.running, c), append(o.awaited, c)
	return c
}

func (o *openCalls) finish(c *openCall) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.running = slices.DeleteFunc(o.running, func(other *openCall) bool { return other == c })
	o.stopAwaiting(c)
	c.cancel()
	close(c.done)
}

// stopAwaiting removes c from the awaited calls. o.mu is held.
func (o *openCalls) stopAwaiting(c *openCall) {
	o.awaited = slices.DeleteFunc(o.awaited, func(other *openCall) bool { return other == c })
	if o.changed != nil {
		close(o.changed)
		o.changed = nil
	}
}

func (o *openCalls) cancelAll() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, c := range o.running {
		c.cancel()
	}
}

// holds reports whether a question waits for its answer.
func (o *openCalls) holds() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.held) > 0
}

// assign returns the call that a question belongs to, or nil if there is none. On a stream that all
// calls share the protocol doesn't say, so it waits until those that ask nothing have ended.
func (o *openCalls) assign(ctx context.Context) *openCall {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unassigned++
	defer func() { o.unassigned-- }()
	for len(o.awaited) > o.unassigned && ctx.Err() == nil {
		if o.changed == nil {
			o.changed = make(chan struct{})
		}
		changed := o.changed
		o.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		o.mu.Lock()
	}
	if len(o.awaited) == 0 || ctx.Err() != nil {
		return nil
	}
	c := o.awaited[0]
	o.stopAwaiting(c)
	return c
}

// admit counts a request of the server, unless too many are open. The caller calls leave in either case.
func (o *openCalls) admit() (ok bool, leave func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asking++
	return o.asking <= maxHeld && len(o.held) < maxHeld, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.asking--
	}
}

func (s *Session) holdsQuestions() bool { return s.o.Questions && s.o.HeldQuestions }

// elicit handles a server's request for input. call is nil if the stream doesn't tell which call asks.
func (s *Session) elicit(ctx context.Context, call *openCall, params *sdk.ElicitParams) (sdk.Result, error) {
	admitted, leave := s.calls.admit()
	defer leave()
	if !admitted {
		return nil, &jsonrpc.Error{Code: jsonrpc.CodeInvalidRequest, Message: "too many pending questions"}
	}
	canceled := &sdk.ElicitResult{Action: "cancel"}
	if call == nil {
		if call = s.calls.assign(ctx); call == nil {
			return canceled, nil
		}
	}
	q := &heldQuestion{params: params, call: call, answer: make(chan *sdk.ElicitResult, 1)}
	for ask := call.questions; ; {
		select {
		case ask <- q:
			ask = nil
		case answer := <-q.answer:
			return answer, nil
		case <-call.done:
			return canceled, nil
		case <-ctx.Done():
			return canceled, nil
		}
	}
}

// hold keeps a question until its answer, and returns it as the error of its call. If no person can
// answer it, the call is canceled.
func (s *Session) hold(c *openCall, q *heldQuestion) error {
	name := rand.Text()
	err := s.newQuestion(sdk.InputRequestMap{name: q.params}, questionState{Held: true})
	if _, ok := errors.AsType[*Question](err); !ok {
		c.cancel()
		return err
	}
	o := &s.calls
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.held == nil {
		o.held = make(map[string]*heldQuestion)
	}
	o.held[name] = q
	o.stopAwaiting(c)
	return err
}

// answer passes an answer to the server, and waits for the call that has asked.
func (s *Session) answer(ctx context.Context, name string, answer *sdk.ElicitResult) (Result, error) {
	o := &s.calls
	o.mu.Lock()
	q := o.held[name]
	delete(o.held, name)
	if q != nil && slices.Contains(o.running, q.call) {
		o.awaited = append(o.awaited, q.call)
	}
	o.mu.Unlock()
	if q == nil {
		return Result{}, fault.New(fault.Unavailable,
			"The connection to %.200s was lost while the MCP server was waiting for user input.", s.host).
			With("service", s.host)
	}
	q.answer <- answer
	return s.await(ctx, q.call)
}
