package transport

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/internal/sending"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/ratelimit"
)

// Kind says who or what is at fault when a call fails. It decides the code that callers see, whether the call may be repeated, and which
// other calls are likely to fail (model.Scope).
type Kind int

const (
	// Failed means that the server failed, is overloaded, or is loading the model: the call may be repeated. It is the default.
	Failed Kind = iota
	// Invalid means that the request is at fault: a value, its length, its form.
	Invalid
	// Filtered means that the vendor's content filter refused the request.
	Filtered
	// TooLong means that the request doesn't fit the model's context. In a run, the gateway cuts the results of tools and tries again.
	TooLong
	// Garbled means that the server can't read what its own model wrote: the call may be repeated.
	Garbled
	// NoModel means that the server doesn't have the model, or not for this key.
	NoModel
	// Limited means that the model takes no more calls for now.
	Limited
	// TimedOut means that the server ran out of time.
	TimedOut
	// KeyRefused means that the server doesn't take the key.
	KeyRefused
	// KeyUnreadable means that the node can't read the key.
	KeyUnreadable
	// NoCredit means that the account is empty or has reached its own spending limit.
	NoCredit
	// Denied means that the server forbids the call without saying why: the key may only lack this model.
	Denied
)

// ErrFiltered is in the chain of the error for a Filtered failure.
var ErrFiltered = errors.New("the model call was refused by a content filter")

// maxLimitWait is the longest wait that is reported for a rate limit: the period of a daily limit.
const maxLimitWait = 24 * time.Hour

// Failure is why a call failed.
type Failure struct {
	Kind Kind
	// Reason is what the server says. Callers see it, except where the operator's account is at fault.
	Reason string
	// Status is that of the refusal, or 0.
	Status int
	// Codes are the server's names for the error, such as its code and its type.
	Codes []string
	// Field is the request's field at fault, if the server names one.
	Field string
	// Wait is how long the server asks to wait before the next call.
	Wait time.Duration
	// Header is that of the refusal, or nil.
	Header http.Header
	// Quota and QuotaValue are the name and the size of the exhausted quota, if the server has fields for them.
	Quota, QuotaValue string
	// Cause is for logs.
	Cause error

	classified bool
}

// Error converts a failure into the error that the gateway expects, with its code, its scope and a message that names the backend.
func (c *Client) Error(f Failure) error {
	f = f.Classified()
	f.Wait = min(f.Wait, maxLimitWait)
	if f.Kind != Limited {
		f.Wait = min(f.Wait, safehttp.MaxRetryAfter)
	}

	limit, limited := f.limit()
	if limited && limit.Oversized {
		f.Kind = TooLong
	}

	if f.Reason != "" {
		reason := strings.ToValidUTF8(strings.TrimSpace(c.withoutSecrets(f.Reason)), "")
		f.Reason = truncate.WithEllipsis(reason, 500)
		f.Cause = fmt.Errorf("%w: %s", orUnknown(f.Cause), f.Reason)
	}
	name := c.o.Name
	down := func(text, reason string) *fault.Error {
		return fault.New(fault.Unavailable, text, name).With("service", name).With("reason", reason)
	}
	var e *fault.Error
	scope := model.ScopeModel
	switch f.Kind {
	case Invalid, Filtered, TooLong:
		scope = model.ScopeRequest
		e = fault.BackendRejected(name, orNoReason(f.Reason))
		if f.Kind == Filtered {
			e = fault.New(fault.InvalidRequest, "The content filter of the model backend %q rejected the request: %s",
				name, orNoReason(f.Reason))
			f.Cause = fmt.Errorf("%w: %w", ErrFiltered, orUnknown(f.Cause))
		}
		if f.Field != "" {
			e.With("field", f.Field)
		}
	case NoModel:
		e = fault.New(fault.NotFound, "The model backend %q does not have the requested model%s.",
			name, after(f.Reason)).With("param", "model")
	case Limited:
		e = fault.New(fault.RateLimited, "The model backend %q has reached its %s%s; retry later or use another model.",
			name, limit, after(f.Reason)).
			With("service", name).After(max(f.Wait, time.Second)) // every 429 tells its client when to retry
	case TimedOut:
		e = fault.New(fault.Timeout, "The model backend %q timed out; retry the request.", name).With("service", name).After(f.Wait)
	case KeyRefused:
		e, scope = down("The model backend %q refused this node's key; contact the operator.", "key"), model.ScopeBackend
	case Denied:
		e = down("The model backend %q refused this node's key for this model; contact the operator.", "key")
	case KeyUnreadable:
		e, scope = down("The node can't read its key for the model backend %q; contact the operator.", "key"), model.ScopeBackend
	case NoCredit:
		e, scope = down("The account at the model backend %q has no credit left; contact the operator.",
			"credit").After(f.Wait), model.ScopeBackend
		if f.coversCheaperCalls() {
			scope = model.ScopeModel
		}
	default:
		e = fault.New(fault.Unavailable, "The model backend %q failed%s; retry or use another model.",
			name, after(f.Reason)).With("service", name).After(f.Wait)
		if f.Kind == Garbled {
			scope = model.ScopeRequest
			e.With("reason", "answer")
		}
	}
	if f.Reason != "" {
		f.Cause = fault.Quoting(f.Cause, f.summary(name, e))
	}

	err := model.WithScope(e.Because(f.Cause), scope)
	if limited {
		err = ratelimit.Wrap(err, limit)
	}
	if f.Kind == TooLong {
		return model.TooLong(err)
	}
	return err
}

// summary describes the failure for the log, without the server's words, which may quote the request.
func (f Failure) summary(backend string, e *fault.Error) string {
	facts := string(e.Code)
	if f.Status != 0 {
		facts += fmt.Sprintf(", status %d", f.Status)
	}
	if reason := e.Details["reason"]; reason != nil {
		facts += fmt.Sprintf(", reason %v", reason)
	}

	switch f.Kind {
	case KeyRefused, KeyUnreadable, Denied, NoCredit, Garbled: // their messages quote nothing
		return fmt.Sprintf("%s (%s)", e.Message, facts)
	}
	return fmt.Sprintf("The model backend %q reported an error (%s).", backend, facts)
}

func orUnknown(err error) error {
	if err == nil {
		return errors.New("the model server reported an error")
	}
	return err
}

func orNoReason(reason string) string {
	if reason == "" {
		return "no reason given"
	}
	return reason
}

// after returns a reason as a part of a sentence.
func after(reason string) string {
	if reason = strings.TrimRight(reason, ". \n"); reason == "" {
		return ""
	}
	return " (" + reason + ")"
}

// Odd returns the error for a server that sends what it shouldn't, such as "an answer without a choice". It says nothing about the
// next call: often the request led to it.
func (c *Client) Odd(what string) error { return c.odd(what, nil) }

// TooLarge is like Odd for an answer that exceeds a limit of the node. The same request would cost as
// much again and probably fail in the same way, so it is not retryable.
func (c *Client) TooLarge(what string) error {
	e := fault.New(fault.Unavailable, "The model backend %q returned %s; request less output or use another model.",
		c.o.Name, what)
	return model.WithScope(e.With("service", c.o.Name).With("reason", "answer").TooLarge(), model.ScopeRequest)
}

func (c *Client) odd(what string, cause error) error {
	return model.WithScope(fault.New(fault.Unavailable, "The model backend %q returned %s; retry or use another model.",
		c.o.Name, what).
		With("service", c.o.Name).With("reason", "answer").Because(cause), model.ScopeRequest)
}

// broken converts a connection error. If the caller's context has ended, its error is returned unchanged. Before the answer begins, a
// broken connection is likely to break for others as well.
func (c *Client) broken(ctx context.Context, err error, before bool) error {
	if errors.Is(context.Cause(ctx), errSilent) {
		return model.WithScope(fault.New(fault.Timeout, "The model backend %q timed out; retry or use another model.", c.o.Name).
			With("service", c.o.Name).Because(errSilent), model.ScopeModel)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}

	failure := fault.New(fault.Unavailable, "The connection to the model backend %q failed%s; retry or use another model.",
		c.o.Name, after(safehttp.Trouble(err))).
		With("service", c.o.Name).Because(err)
	if !before {
		return model.WithScope(failure, model.ScopeRequest)
	}
	if fault.Is(err, fault.Forbidden) { // the address isn't allowed
		return model.WithScope(failure, model.ScopeBackend)
	}
	return model.WithScope(sending.MarkUnreachable(failure), model.ScopeBackend)
}

// Refusal is an answer whose status isn't 200. It is an error without the body's text, which may quote the key.
type Refusal struct {
	Status int
	Header http.Header
	Body   []byte // the first 64 KiB
}

// Error implements error.
func (r *Refusal) Error() string { return "status " + strconv.Itoa(r.Status) }

// Failure returns what the status alone says. Adapters refine it by the body.
func (r *Refusal) Failure() Failure {
	f := Failure{Kind: KindOf(r.Status), Status: r.Status, Header: r.Header, Wait: safehttp.RetryAfterUpTo(r.Header, maxLimitWait)}
	if r.Status >= 300 && r.Status < 400 {
		f.Reason = "the server returned a redirect, which is not followed to protect the key"
	}
	return f
}
