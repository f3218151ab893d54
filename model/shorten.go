package model

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/internal/fault"
)

// maxShortened limits the rounds of trimming and counting, and how often a backend may refuse a
// call as too long.
const maxShortened = 7

// History describes the messages of a run's call, which the gateway fits into the context of each
// model with buildContext. The history is what follows the leading system messages and Pinned.
type History struct {
	// Pinned is how many messages after the system messages are always sent.
	Pinned int
	// Earlier is how many messages of the history belong to earlier runs. Task is the index of the task.
	Earlier, Task int
	// Remembered says that the steps of the earlier runs were added to what a partner has sent. They give
	// way to the run's limits of cost and tokens.
	Remembered bool
	// Cut is that of the previous call.
	Cut Cut
	// Repeats says that the caller repeats a call whose answer is discarded because it has filled the
	// context. Filled has the model ("backend/model") of each such answer to this request.
	Repeats bool
	Filled  []string
}

// Trimmed is implemented by calls that can tell what they are going to leave out.
type Trimmed interface {
	// Cut returns the cut for the first model of the route.
	Cut() Cut
}

// Cut implements Trimmed.
func (c *chatCall) Cut() Cut { return c.candidates[0].cut }

// TooLong marks a provider's error: the request is longer than the model's context. In a run, the
// gateway then trims the history and tries again.
func TooLong(err error) error {
	if err == nil {
		return nil
	}
	return &tooLong{err}
}

type tooLong struct{ error }

func (e *tooLong) Unwrap() error { return e.error }

// Room returns how many input tokens a run's call may have at the first model of its route, or 0
// if no limit is known.
func (g *Gateway) Room(ctx context.Context, caller Caller, modelRef string) (int64, error) {
	rules, err := g.RulesOf(ctx, caller)
	if err != nil {
		return 0, err
	}
	c := g.newCall(ctx, caller, &ChatRequest{ModelRef: modelRef}, rules, PolicyOutcome{})
	if err := c.route(ctx, false); err != nil || len(c.decision.Candidates) == 0 {
		return 0, err
	}
	return c.room(c.decision.Candidates[0], true), nil
}

// room returns how many input tokens a run's call may have at m, as far as that is known, or 0. Some of the context is left for the answer.
func (c *chatCall) room(m Info, exact bool) int64 {
	context := m.ContextWindowTokens - min(usualOutput, m.ContextWindowTokens/4)
	if !exact {
		context += context / 3 // estimates are high
	}
	room := lowest(context, c.rules.Limits().MaxInput)
	if limit := c.caller.Tenant.Quotas.Models.MaxTokensPerRequest; limit != nil {
		room = lowest(room, *limit-min(usualOutput, *limit/4))
	}
	return room
}

// locate returns where the history begins in the messages of a run's call, and the index of its
// task. Without a History, the task is the last message of the user. It is -1 if there is none, or
// if the call isn't a run's.
func (c *Caller) locate(messages []Message) (start, task int) {
	if c.RunID == "" {
		return 0, -1
	}
	for start < len(messages) && messages[start].Role == "system" {
		start++
	}
	if h := c.History; h != nil && start+h.Pinned+h.Task < len(messages) {
		return start + h.Pinned, h.Task
	}
	task = len(messages) - start - 1
	for task >= 0 && messages[start+task].Role != "user" {
		task--
	}
	return start, task
}

// screen applies the rules to a request. If they block that of a run, the messages of earlier runs
// that they block are replaced by notes: the rules may be stricter than those of these runs.
func screen(caller *Caller, rules Rules, asked *ChatRequest) (*ChatRequest, PolicyOutcome, error) {
	req, outcome, err := rules.Request(asked)
	h := caller.History
	if err == nil || h == nil || h.Pinned+h.Earlier == 0 || !fault.Is(err, fault.PolicyBlocked) {
		return req, outcome, err
	}
	start, task := caller.locate(asked.Messages)
	from, to := max(start-h.Pinned, 0), start+min(h.Earlier, max(task, 0))
	copied := *asked
	copied.Messages = slices.Concat(asked.Messages[:from], withoutBlocked(asked.Memo, rules, asked.Messages[from:], to-from))
	return rules.Request(&copied)
}

// candidateFor returns the call at m, trimmed like the run's previous call.
func (c *chatCall) candidateFor(m Info, req *ChatRequest) candidate {
	b := candidate{Info: m, req: req, whole: req}
	if c.caller.RunID == "" {
		return b
	}
	room := c.room(m, true)
	b.req = toolImagesFor(req, m, room)
	b.whole = b.req
	if h := c.caller.History; h != nil && h.Cut.Fits(room) {
		b.cut = h.Cut
	}
	b.cut.Room = room
	c.trim(&b, math.MaxInt)
	return b
}

// trim fits the history of the call at b into budget bytes.
func (c *chatCall) trim(b *candidate, budget int) {
	start, task := c.caller.locate(b.whole.Messages)
	if task < 0 {
		return
	}
	history := b.whole.Messages[start:]
	if b.cut = buildContext(c.req.Memo, history, task, b.cut, budget); b.cut != (Cut{Room: b.cut.Room}) {
		copied := *b.whole
		pinned := append(make([]Message, 0, len(b.whole.Messages)-b.cut.Turns), b.whole.Messages[:start]...)
		copied.Messages = b.cut.appendKept(c.req.Memo, pinned, history, task)
		b.req = &copied
	}
}

// shorten trims the call at b until it has at most this many tokens, or until nothing is left to
// trim. The builder works in bytes, which are converted at the rate of what can be trimmed.
// The margin doubles with each round, for texts whose rates differ a lot.
func (c *chatCall) shorten(b *candidate, most int64) {
	start, task := c.caller.locate(b.whole.Messages)
	if b.input <= most || task < 0 {
		return
	}
	pinned := *b.whole
	pinned.Messages = append(slices.Clip(b.whole.Messages[:start]), b.whole.Messages[start+task])
	taskSize := Size(pinned.Messages[start:])
	fixed, _ := c.meter().CountRequest(b.Backend, b.Model, &pinned)
	for round := range maxShortened {
		before := b.cut
		rest := int64(Size(b.req.Messages[start:])-taskSize) * max(most-fixed, 0) / max(b.input-fixed, 1)
		if c.trim(b, taskSize+int(rest-rest>>(maxShortened-1-round))); b.cut == before {
			continue
		}
		if b.count(c.meter()); b.input <= most {
			return
		}
	}
}

// shorter shortens a run's call that its backend has refused as too long, and reports whether it did.
func (c *chatCall) shorter(m *candidate, refused error) bool {
	if _, long := errors.AsType[*tooLong](refused); !long || c.caller.RunID == "" || m.cuts == maxShortened {
		return false
	}
	m.cuts++
	m.count(c.meter())
	before, most := m.input, m.input/2
	if m.cuts == 1 { // the previous call fitted, so this one is rarely much too long
		most = m.input * 3 / 4
	}
	c.shorten(m, most)
	return m.input < before
}

// exceeds returns the error for a call that certainly can't fit the context of m, or nil. In doubt,
// the backend decides.
func (b *candidate) exceeds() error {
	least := b.input
	mayExceed := b.stopped || least > b.ContextWindowTokens
	if !b.exact && b.ContextWindowTokens > 0 && mayExceed {
		least = LeastTokens(b.req.Messages)
	}
	if b.ContextWindowTokens == 0 || least <= b.ContextWindowTokens {
		return nil
	}
	return WithScope(fault.New(fault.InvalidRequest,
		"The input (at least %d tokens) exceeds the context window of the model %q (%d tokens); remove at least %d tokens, "+
			"or use another model.",
		least, b.ID, b.ContextWindowTokens, least-b.ContextWindowTokens).With("field", "messages").Because(errOverflow), ScopeRequest)
}

// lettersPerToken is more than the tokens of any vocabulary have on average, in any script.
const lettersPerToken = 8

// LeastTokens returns a lower bound on the tokens of messages for any model: each word has at least one.
func LeastTokens(messages []Message) int64 {
	var words, letters int64
	for i := range messages {
		for word := range strings.FieldsSeq(messages[i].Content) {
			words++
			for _, r := range word {
				if unicode.IsLetter(r) || unicode.IsDigit(r) {
					letters++
				}
			}
		}
	}
	return max(words, letters/lettersPerToken)
}

// Overflows reports whether a call was refused because its input is too long: for the model's
// context, or for the tenant's limit per request. The same call can succeed with a shorter input.
func Overflows(err error) bool {
	if _, long := errors.AsType[*tooLong](err); long {
		return true
	}
	return errors.Is(err, errOverflow)
}

// errOverflow is the cause of the gateway's own refusals of an input that is too long.
var errOverflow = errors.New("the input is too long")
