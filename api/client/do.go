package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/retry"
)

// ErrTooLong means that a response was longer than Options.MaxAnswer.
var ErrTooLong = errors.New("the response exceeds the client's size limit")

// Request is one call, for endpoints without a method of their own.
type Request struct {
	Method string
	// Path begins with "/"; its parts have to be escaped already.
	Path  string
	Query url.Values
	// Body is sent as JSON: a json.RawMessage as it is, anything else encoded; nil sends no body.
	Body any
	// Slow means that the response may take as long as a model does, so that only the context bounds the call.
	Slow bool

	after     uint64 // Last-Event-ID, when above 0
	plain     []byte // sent as it is, in place of Body
	plainType string // its media type, if that is known
}

// Answer is a node's response.
type Answer struct {
	Status int
	Header http.Header
	// Body is the complete body, unchanged.
	Body json.RawMessage
	// URL is the URL that was requested, which tells which of a client's nodes has responded.
	URL string
}

// Index returns the index in the node's log that the response reflects, for Call.MinIndex; 0 if the response has none.
func (a *Answer) Index() uint64 {
	n, _ := strconv.ParseUint(a.Header.Get("X-AgentOS-Index"), 10, 64)
	return n
}

// CorrelationID returns the id that the request has in the node's logs.
func (a *Answer) CorrelationID() string { return a.Header.Get("X-Correlation-Id") }

// Replayed reports whether the request had been executed before, under the same idempotency key.
func (a *Answer) Replayed() bool { return a.Header.Get("Idempotent-Replayed") == "true" }

// Stale reports whether the response may be older than the latest acknowledged write.
func (a *Answer) Stale() bool { return a.Header.Get("X-AgentOS-Stale") == "true" }

// ETag names the definition in the response as it is now, for Call.IfMatch; "" if it can't be changed, or the node doesn't know such tags.
func (a *Answer) ETag() string { return a.Header.Get("ETag") }

// Ignored returns the paths of fields in the request's body that mean nothing to the node, such as misspelt ones.
func (a *Answer) Ignored() []string {
	names := a.Header.Get("X-AgentOS-Ignored-Fields")
	if names == "" {
		return nil
	}
	return strings.Split(names, ", ")
}

// Warnings returns what may be wrong with an object that was stored, in words.
func (a *Answer) Warnings() (warnings []string) {
	a.optional("warnings", &warnings)
	return warnings
}

// Created reports whether the request created something.
func (a *Answer) Created() bool { return a.Status == http.StatusCreated }

// Pauses between attempts: the first and the longest. If a node asks for a pause longer than maxFloor, the client gives up.
const (
	firstPause = 100 * time.Millisecond
	maxPause   = 5 * time.Second
	maxFloor   = 30 * time.Second
)

// Do makes one call, and retries it if that is safe. If the node refuses it, Do returns both the response and a *fault.Error.
func (c *Client) Do(ctx context.Context, r Request) (*Answer, error) {
	body := r.plain
	if r.Body != nil {
		var err error
		if body, err = encodeBody(r.Body); err != nil {
			return nil, fmt.Errorf("%s %s: %w", r.Method, r.Path, err)
		}
	}

	var refusal atomic.Pointer[error] // the node's latest
	refusal.Store(new(error))

	late, noticed := time.Now().Add(Notice), func() {}
	if c.o.Delayed != nil && !r.Slow && c.waitSeconds(r) == 0 {
		noticed = notice(func() { c.o.Delayed(*refusal.Load()) })
		defer noticed()
	}
	for try := 0; ; try++ {
		a, err := c.try(ctx, r, body)
		if a != nil && c.call.Answer != nil {
			*c.call.Answer = *a
		}
		if err == nil && c.o.Behind != nil && c.call.Consistency != Stale && a.Stale() {
			c.o.Behind()
		}
		if err == nil && c.o.Wrote != nil && r.Method != http.MethodGet && r.Method != http.MethodHead {
			c.o.Wrote(a)
		}
		if err == nil || try >= c.o.Retries || !c.repeatable(r) || !passing(err) {
			return a, err
		}
		if a != nil {
			refusal.Store(new(err))
		}
		if c.o.Delayed != nil && !time.Now().Before(late) {
			noticed()
			c.o.Delayed(err)
		}
		if !pause(ctx, try, floorOf(err)) {
			return a, err
		}
	}
}

// encodeBody encodes the body of a request. It doesn't escape <, > and & in raw JSON: a node stores
// some values as they are sent, and counts their bytes.
func encodeBody(body any) ([]byte, error) {
	if raw, ok := body.(json.RawMessage); ok {
		return rawjson.Marshal(raw)
	}
	return json.Marshal(body)
}

// verbatim encodes a body that contains raw JSON, so that encodeBody adds no escapes to that either.
func verbatim(body any) (json.RawMessage, error) { return rawjson.Marshal(body) }

// notice calls report once if a call is still unfinished after Notice. end stops that; it waits for a call in
// progress, so that report is never called concurrently.
func notice(report func()) (end func()) {
	reported := make(chan struct{})
	timer := time.AfterFunc(Notice, func() { defer close(reported); report() })
	return sync.OnceFunc(func() {
		if !timer.Stop() {
			<-reported
		}
	})
}

// repeatable reports whether it is safe to execute r twice.
func (c *Client) repeatable(r Request) bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodPost && c.call.IdempotencyKey != ""
}

// passing reports whether err may be temporary.
func passing(err error) bool {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return f.Retryable()
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok || errors.Is(err, ErrTooLong) || errors.Is(err, context.Canceled) {
		return false
	}
	return true
}

// floorOf returns the minimum wait that err asks for.
func floorOf(err error) time.Duration {
	if f, ok := errors.AsType[*fault.Error](err); ok {
		return f.RetryAfter
	}
	return 0
}

// pause waits before the next attempt: the floor plus exponential backoff with jitter. It returns false at once if that is too
// long to wait, and when ctx ends.
func pause(ctx context.Context, try int, floor time.Duration) bool {
	step := retry.Backoff(firstPause, maxPause, try)
	wait := floor + step/2 + rand.N(step/2)
	if end, ok := ctx.Deadline(); floor > maxFloor || ok && time.Until(end) < wait {
		return false
	}
	return retry.Wait(ctx, nil, wait)
}

// waitSeconds returns how long the node is asked to hold its response to r. None waits over an hour.
func (c *Client) waitSeconds(r Request) int {
	if r.Method != http.MethodPost || c.call.Wait <= 0 {
		return 0
	}
	return int((min(c.call.Wait, time.Hour) + time.Second - 1) / time.Second)
}

// try makes one attempt.
func (c *Client) try(ctx context.Context, r Request, body []byte) (*Answer, error) {
	if c.o.Timeout > 0 && !r.Slow {
		var cancel context.CancelFunc
		timeout := c.o.Timeout + time.Duration(c.waitSeconds(r))*time.Second
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %v: %w", timeout, os.ErrDeadlineExceeded))
		defer cancel()
	}
	resp, err := c.send(ctx, r, body, "application/json")
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return c.read(ctx, r, resp)
}

// sendTo is send for one node.
func (c *Client) sendTo(ctx context.Context, base, credential string, r Request, body []byte, accept string) (*http.Response, error) {
	target := base + r.Path
	query := r.Query
	if c.call.Consistency != "" && r.Method == http.MethodGet {
		query = url.Values{}
		maps.Copy(query, r.Query)
		query.Set("consistency", string(c.call.Consistency))
	}
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	var reader io.Reader
	if body != nil {
		reader = bytes.NewReader(body)
	}
	req, err := http.NewRequestWithContext(ctx, r.Method, target, reader)
	if err != nil {
		return nil, err
	}
	set := func(name, value string) {
		if value != "" {
			req.Header.Set(name, value)
		}
	}
	set("Accept", accept)
	set("User-Agent", c.o.UserAgent)
	set("X-Tenant-Id", c.call.TenantID)
	set("X-Correlation-Id", c.call.CorrelationID)
	set("traceparent", c.call.Traceparent)
	if credential != "" {
		set("Authorization", "Bearer "+credential)
	}
	switch {
	case r.plain != nil:
		set("Content-Type", cmp.Or(r.plainType, "application/octet-stream"))
	case body != nil:
		set("Content-Type", "application/json")
	}
	if c.call.MinIndex > 0 {
		set("X-AgentOS-Index", strconv.FormatUint(c.call.MinIndex, 10))
	}
	if seconds := c.waitSeconds(r); seconds > 0 {
		set("Prefer", "wait="+strconv.Itoa(seconds))
	}
	if r.after > 0 {
		set("Last-Event-ID", strconv.FormatUint(r.after, 10))
	}
	if r.Method == http.MethodPost {
		set("Idempotency-Key", c.call.IdempotencyKey)
	}
	changes := r.Method == http.MethodPut || r.Method == http.MethodPatch || r.Method == http.MethodDelete
	putsOffer := r.Method == http.MethodPost && r.Path == "/v1/federation/offers"
	if changes || putsOffer || strings.HasSuffix(r.Path, ":revert") {
		set("If-Match", c.call.IfMatch)
		set("If-None-Match", c.call.IfNoneMatch)
	}
	resp, err := c.http.Do(req)
	return resp, withCause(ctx, err)
}

// withCause adds the cause of ctx's end to an error that ctx caused.
func withCause(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) && errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%w: %w", cause, err)
	}
	return err
}

// read reads the whole response, up to the size limit.
func (c *Client) read(ctx context.Context, r Request, resp *http.Response) (*Answer, error) {
	limit := c.o.MaxAnswer
	if resp.StatusCode >= 300 {
		limit = min(limit, maxFailure)
	}
	raw, err := readBody(resp, limit+1)
	if err != nil {
		return nil, fmt.Errorf("%s %s: response interrupted: %w", r.Method, r.Path, withCause(ctx, err))
	}
	a := &Answer{Status: resp.StatusCode, Header: resp.Header, Body: raw}
	if resp.Request != nil { // a custom transport need not set it
		a.URL = resp.Request.URL.String()
	}
	if resp.StatusCode >= 300 {
		a.Body = raw[:min(int64(len(raw)), limit)]
		return a, failure(a)
	}
	if int64(len(raw)) > limit {
		return nil, fmt.Errorf("%s %s: %w: more than %d bytes", r.Method, r.Path, ErrTooLong, limit)
	}
	return a, nil
}

// readBody reads up to limit bytes of a response. Unlike io.ReadAll, it doesn't hold a body of known length twice.
func readBody(resp *http.Response, limit int64) ([]byte, error) {
	from := io.LimitReader(resp.Body, limit)
	if resp.ContentLength <= 0 || resp.ContentLength >= limit {
		return io.ReadAll(from)
	}

	body := bytes.NewBuffer(make([]byte, 0, resp.ContentLength+bytes.MinRead))
	_, err := body.ReadFrom(from)
	return body.Bytes(), err
}

// route fills escaped ids into a path template of the API documents. It rejects an empty id, because the path would then mean
// another resource.
func route(template string, ids ...string) (string, error) {
	var b strings.Builder
	for _, v := range ids {
		before, rest, _ := strings.Cut(template, "{")
		name, after, _ := strings.Cut(rest, "}")
		if v == "" {
			return "", fault.Invalid(name, "%s must not be empty.", name)
		}
		b.WriteString(before)
		b.WriteString(url.PathEscape(v))
		template = after
	}
	b.WriteString(template)
	return b.String(), nil
}

// whole makes a call and decodes a response that isn't wrapped in a named member.
func whole[T any](ctx context.Context, c *Client, r Request) (*T, error) {
	a, err := c.Do(ctx, r)
	if err != nil {
		return nil, err
	}
	v := new(T)
	if err := json.Unmarshal(a.Body, v); err != nil {
		return nil, fmt.Errorf("%s %s: failed to decode the response: %w", r.Method, r.Path, err)
	}
	return v, nil
}

// request makes a call and decodes the member of the response called noun.
func request[T any](ctx context.Context, c *Client, r Request, noun string) (*T, error) {
	a, err := c.Do(ctx, r)
	if err != nil {
		return nil, err
	}
	v := new(T)
	if err := a.member(noun, v); err != nil {
		return nil, fmt.Errorf("%s %s: %w", r.Method, r.Path, err)
	}
	return v, nil
}

// at returns a request for the path that route makes.
func at(method, template string, body any, ids ...string) (Request, error) {
	path, err := route(template, ids...)
	return Request{Method: method, Path: path, Body: body}, err
}

// get requests one resource by the ids in its path.
func get[T any](ctx context.Context, c *Client, noun, template string, ids ...string) (*T, error) {
	return change[T](ctx, c, http.MethodGet, noun, template, nil, ids...)
}

// change makes a call and decodes the member of the response called noun.
func change[T any](ctx context.Context, c *Client, method, noun, template string, body any, ids ...string) (*T, error) {
	r, err := at(method, template, body, ids...)
	if err != nil {
		return nil, err
	}
	return request[T](ctx, c, r, noun)
}

// remove deletes a resource; the response has no content.
func (c *Client) remove(ctx context.Context, template string, ids ...string) error {
	r, err := at(http.MethodDelete, template, nil, ids...)
	if err == nil {
		_, err = c.Do(ctx, r)
	}
	return err
}
