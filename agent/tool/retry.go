package tool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/toolauth"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/safehttp"
)

const (
	// defaultRetryFor applies to idempotent tools without retry_for_ms.
	defaultRetryFor = 30 * time.Second
	// The pause between attempts doubles from firstPause up to maxPause.
	firstPause = 100 * time.Millisecond
	maxPause   = 2 * time.Second
	// maxOutages limits how many failing tools a node remembers.
	maxOutages = 4096
)

// isRemote reports whether a tool is called over HTTP.
func isRemote(t *agent.Tool) bool { return t.Kind == KindHTTP || t.Server != "" || t.Card != nil }

// retryFor returns how long a call is retried while its tool is down. The answer to a question isn't:
// the call that asked has begun, and may have been lost with its server.
func retryFor(in *Invocation) time.Duration {
	t := in.Tool
	switch {
	case !isRemote(t) || in.MayRetry == nil || in.Answer != nil:
	case t.RetryForMS != nil:
		return time.Duration(*t.RetryForMS) * time.Millisecond
	case t.Idempotent:
		return defaultRetryFor
	}
	return 0
}

// invokeWithRetries makes attempts until one succeeds, another could repeat an effect, or the time is up.
func (s *Set) invokeWithRetries(ctx context.Context, kind Kind, in *Invocation) (json.RawMessage, bool, error) {
	window := retryFor(in)
	if !isRemote(in.Tool) {
		return s.attempt(ctx, kind, in)
	}

	began, limit := time.Now(), window
	if deadline, ok := ctx.Deadline(); ok { // the run needs time to do without the tool
		limit = min(limit, deadline.Sub(began)/2)
	}
	key := outageKey{tenantID: in.Tool.TenantID, toolID: in.Tool.ID, config: xxhash.Sum64(in.Tool.Config)}
	if in.Tool.UsesPersonalLogins() { // one account's rate limit must not shorten the others' retries
		key.owner = agent.LoginOwner(in.Auth)
	}
	var failure error
	var undecided *fault.Error // of an attempt that may have had its effect
	for n, attempted := 0, began; ; n, attempted = n+1, time.Now() {
		output, truncated, err := s.attempt(ctx, kind, in)
		if failure == nil || Unsent(failure) || !Unsent(err) { // a call that was delivered once stays so
			failure = err
		}
		if leftToOthers(ctx, in, failure) || window == 0 {
			return output, truncated, failure
		}
		if err == nil || fault.Is(err, fault.InvalidRequest) && !Unsent(err) { // the tool has answered
			s.outages.end(key)
		}
		f := fault.Of(err)
		again := err != nil && retryable(err, kind.Repeatable(in.Tool, in.Input))
		switch reader, ok := kind.(interface{ ReadsOnly(*agent.Tool) bool }); {
		case err == nil || Unsent(err) || ok && reader.ReadsOnly(in.Tool):
		case f.Code.Retryable() && f.Code != fault.RateLimited:
			undecided = f
		case undecided != nil: // the error stays retryable, so that a repetition has the same effect id
			kept := *undecided
			kept.Message += " That attempt may have had its effect. A retry was refused: " + f.Message
			kept.Err, kept.RetryAfter = f.Err, f.RetryAfter
			failure, again = &kept, again || f.Details["status"] == http.StatusConflict // the key is still in use
		}
		if !again || ctx.Err() != nil {
			return output, truncated, failure
		}
		left := min(limit-time.Since(began), window-s.outages.extend(key, attempted, window))
		asked := f.RetryAfter
		if left <= 0 || asked > left {
			return nil, false, gaveUp(failure, n, limit < window)
		} else if n == 0 {
			s.log.Info("retrying a tool call", zap.String("tool_id", in.Tool.ID), zap.String("run_id", in.RunID),
				zap.String("code", string(f.Code)), zap.Duration("limit", left))
		}
		if !retry.Wait(ctx, nil, min(asked+retry.Jitter(retry.Backoff(firstPause, maxPause, n)), left)) {
			return nil, false, interrupted(ctx, in.Tool, failure)
		}
		if !in.MayRetry() {
			return nil, false, failure
		}
	}
}

// leftToOthers reports whether another node makes a call that has failed with err, which may be nil. A
// refusal of the address, the input or the credentials has another code, and would only be repeated.
func leftToOthers(ctx context.Context, in *Invocation, err error) bool {
	if !Unsent(err) || in.TriedElsewhere == nil || !isRemote(in.Tool) || ctx.Err() != nil {
		return false
	}

	f := fault.Of(err)
	down := f.Code == fault.Unavailable || f.Code == fault.Timeout
	return down && f.Details["status"] == nil && in.TriedElsewhere()
}

// gaveUp adds to a call's failure how often it was retried, and what limited that.
func gaveUp(failure error, retries int, byDeadline bool) error {
	if retries == 0 {
		return failure
	}
	f, limit := *fault.Of(failure), "the tool's retry_for_ms"
	if byDeadline {
		limit = "half of the run's remaining time"
	}
	f.Message += fmt.Sprintf(" %d attempts failed; retries are limited to %s.", retries+1, limit)
	return f.Because(failure)
}

// withWait adds the wait that a server has asked for to the message, where a model can read it.
func withWait(failure error) error {
	f := *fault.Of(failure)
	if f.RetryAfter <= 0 {
		return failure
	}

	f.Message += fmt.Sprintf(" Wait at least %.0f s before the next call.", math.Ceil(f.RetryAfter.Seconds()))
	return f.Because(failure)
}

// interrupted returns the error of a call whose context has ended; last is that of its last attempt.
func interrupted(ctx context.Context, t *agent.Tool, last error) error {
	err := fmt.Errorf("tool: %s failed: %w", t.ID, context.Cause(ctx))
	if Unsent(last) {
		return unsent(err)
	}
	return err
}

// retryable reports whether err means that the tool is down or overloaded, and another attempt
// can't repeat an effect.
func retryable(err error, idempotent bool) bool {
	f := fault.Of(err)
	undelivered := Unsent(err) || errors.Is(err, toolauth.ErrUnauthorized)
	status, responded := f.Details["status"].(int)
	switch {
	case f.Code == fault.RateLimited:
		return idempotent
	case !idempotent && !undelivered, f.Code != fault.Unavailable && f.Code != fault.Timeout:
		return false
	case responded:
		return status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout
	case undelivered:
		return safehttp.CertificateTrouble(err) == ""
	}
	_, broken := errors.AsType[*net.OpError](err)
	return f.Code == fault.Unavailable &&
		(broken || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, mcp.ErrInterrupted))
}

// outageKey identifies a tool. One whose config was corrected starts afresh.
type outageKey struct {
	tenantID, toolID string
	config           uint64
	owner            string // of a personal login
}

// outage is a period in which all of a tool's attempts have failed.
type outage struct{ first, last time.Time }

// outages has the tools that are down, as far as this node knows. The zero value is ready for use.
type outages struct {
	mu    sync.Mutex
	tools map[outageKey]outage
}

// extend records a failed attempt that began at the given time, and returns how long the tool
// has been down. An outage that was shorter than window is forgotten after that long without calls.
func (o *outages) extend(key outageKey, began time.Time, window time.Duration) time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.tools == nil || len(o.tools) >= maxOutages {
		o.tools = make(map[outageKey]outage)
	}
	down, known := o.tools[key]
	if !known || down.last.Sub(down.first) < window && began.Sub(down.last) > window {
		down.first = began
	}
	down.last = time.Now()
	o.tools[key] = down
	return down.last.Sub(down.first)
}

func (o *outages) end(key outageKey) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.tools, key)
}
