package forward_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// peers provides globex's two nodes.
type peers struct {
	mu          sync.Mutex
	list        []registry.Peer
	subscribers []func()
	over        atomic.Bool // whether the peering was revoked
}

func (p *peers) Revoked(string) bool { return p.over.Load() }

func (*peers) Replaced(string, string) bool { return false }

func (p *peers) ByPeering(string) []registry.Peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.list
}

func (p *peers) Subscribe(heard func([]string)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.subscribers = append(p.subscribers, func() { heard(nil) })
}

func (p *peers) set(reachable bool) {
	p.mu.Lock()
	p.list = nil
	for _, n := range []string{"1", "2"} {
		p.list = append(p.list, registry.Peer{
			Info: registry.Info{StackID: "stk_globex_" + n}, PeeringID: "prg_1", State: registry.PeerAdmitted, Reachable: reachable, Ready: true, Address: "globex-" + n + ":1",
		})
	}
	subscribers := p.subscribers
	p.mu.Unlock()
	for _, heard := range subscribers {
		heard()
	}
}

// wire passes calls directly to globex's executor, with the disturbances that its fields describe.
type wire struct {
	to *cell
	// before may fail a call before it arrives; after may lose its answer.
	before, after func(c forward.Call) error
	posts, looks  atomic.Int64
	// instead, if set, may answer a call itself.
	instead func(c forward.Call) *http.Response
	// frames, if set, replaces the body of a stream.
	frames func(after uint64) io.Reader
	// filtered makes streams withhold and name terms, as the listener's do.
	filtered bool
	// cut, if set, chooses the bytes at which streams are interrupted.
	cut *rand.Rand
	// gate, if set, keeps streams from ending until it is closed; each stream is then sent to bodies.
	gate   chan struct{}
	bodies chan *watched

	mu   sync.Mutex
	open []*io.PipeWriter
}

// watched records whether a body was read to its end before it was closed.
type watched struct {
	io.ReadCloser
	whole  atomic.Bool
	closed chan struct{}
}

func (b *watched) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if errors.Is(err, io.EOF) {
		b.whole.Store(true)
	}
	return n, err
}

func (b *watched) Close() error {
	close(b.closed)
	return b.ReadCloser.Close()
}

// drop interrupts all streams.
func (w *wire) drop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, in := range w.open {
		_ = in.CloseWithError(io.ErrUnexpectedEOF)
	}
}

func (w *wire) Unsent(err error) bool { return errors.Is(err, errUnsent) }

func (w *wire) Do(ctx context.Context, c forward.Call) (*http.Response, error) {
	if w.before != nil {
		if err := w.before(c); err != nil {
			return nil, err
		}
	}
	var response *http.Response
	if w.instead != nil {
		response = w.instead(c)
	}
	if response == nil {
		response = w.serve(ctx, c)
	}
	if w.after != nil {
		if err := w.after(c); err != nil {
			_ = response.Body.Close()
			return nil, err
		}
	}
	return response, nil
}

func (w *wire) serve(ctx context.Context, c forward.Call) *http.Response {
	claims := *c.Claims
	claims.Actors = append(claims.Actors, trust.ForwardActor{Node: "spiffe://acme.example/node/stk_acme_1", ClusterID: "clu_acme"})
	claims.ID, claims.ExpiresAt = id.New(id.Request), time.Now().Add(time.Minute) // set by the signer otherwise
	by := &forward.Caller{Peering: acmePeering, StackID: "stk_acme_1", Claims: &claims, Auth: &tenancy.Auth{
		TenantID: tenantID, Principal: tenancy.Principal{ID: claims.Subject + "@acme.example", Type: tenancy.Service}, Scopes: claims.Scopes,
	}}
	path, query, _ := strings.Cut(c.Path, "?")
	switch {
	case path == "/v1/federation/runs:forward":
		w.posts.Add(1)
		return w.accept(ctx, by, c.Body)
	case strings.HasSuffix(path, ":conclude"):
		var body struct {
			Final forward.Final   `json:"final"`
			Also  []forward.Final `json:"also"`
		}
		if err := json.Unmarshal(c.Body, &body); err != nil {
			return answer(nil, fault.Invalid("body", "%v", err))
		}
		body.Final.RunID = strings.TrimSuffix(path[len("/v1/federation/runs/"):], ":conclude")
		done, _, err := w.to.executor.Conclude(ctx, by, append([]forward.Final{body.Final}, body.Also...), "corr_2")
		if err != nil {
			return answer(nil, err)
		}
		return answer(map[string]any{"concluded": done[0], "also": done[1:]}, nil)
	case strings.HasSuffix(path, ":resolve"):
		runID, callID, _ := strings.Cut(strings.TrimSuffix(path[len("/v1/federation/runs/"):], ":resolve"), "/calls/")
		var body struct{ Resolve run.Resolve }
		if err := json.Unmarshal(c.Body, &body); err != nil {
			return answer(nil, fault.Invalid("body", "%v", err))
		}
		sender := tenancy.Actor{CorrelationID: "corr_2"}
		if key := c.Header.Get("Idempotency-Key"); key != "" {
			sender.Idem = &tenancy.Idempotency{Operation: path, Key: key}
		}
		call, _, err := w.to.executor.Resolve(ctx, by, runID, callID, body.Resolve, sender)
		return answer(map[string]any{"call": call}, err)
	case strings.HasSuffix(path, ":cancel"):
		_, err := w.to.executor.Cancel(ctx, by, strings.TrimSuffix(path[len("/v1/federation/runs/"):], ":cancel"), "corr_2")
		return answer(map[string]any{}, err)
	}
	runID, isStream := strings.CutSuffix(path[len("/v1/federation/runs/"):], "/events")
	if !isStream {
		w.looks.Add(1)
		return answer(map[string]any{}, w.to.executor.Owns(ctx, storage.Read{}, by, runID, nil))
	}
	return w.stream(ctx, by, runID, query)
}

func (w *wire) accept(ctx context.Context, by *forward.Caller, body []byte) *http.Response {
	var wrapped struct {
		Forward forward.Request `json:"forward"`
	}
	var r forward.RunRequest
	var create run.Request
	err := json.Unmarshal(body, &wrapped)
	for _, into := range []any{&r, &create} {
		if err == nil {
			err = json.Unmarshal(wrapped.Forward.Run, into)
		}
	}
	if err != nil {
		return answer(nil, fault.Invalid("body", "%v", err))
	}
	done, _, _, err := w.to.executor.Accept(ctx, by, &wrapped.Forward, r.AgentID, create, run.Meta{Traceparent: wrapped.Forward.Traceparent, CorrelationID: "corr_2"})
	if forward.NotTaken(err) {
		f := *fault.Of(err)
		f.Details = map[string]any{"not_taken": true}
		err = &f
	}
	return answer(map[string]any{"forwarded": done}, err)
}

func (w *wire) stream(ctx context.Context, by *forward.Caller, runID, query string) *http.Response {
	if err := w.to.executor.Owns(ctx, storage.Read{}, by, runID, nil); err != nil {
		return answer(nil, err)
	}
	var after uint64
	for part := range strings.SplitSeq(query, "&") {
		if v, ok := strings.CutPrefix(part, "after_sequence="); ok {
			after, _ = strconv.ParseUint(v, 10, 64)
		}
	}
	if w.frames != nil {
		told := w.frames(after)
		body, ok := told.(io.ReadCloser) // closing it must end a blocked read, as on a connection
		if !ok {
			body = io.NopCloser(told)
		}
		return &http.Response{StatusCode: http.StatusOK, Body: body}
	}
	cursor, err := w.to.hub.FollowForPeer(ctx, storage.Read{}, tenantID, runID, after)
	if err != nil {
		return answer(nil, err)
	}
	if w.filtered {
		cursor.Filter(w.to.runs.Query.OriginFilter(tenantID, runID))
	}
	out, in := io.Pipe()
	w.mu.Lock()
	w.open = append(w.open, in)
	w.mu.Unlock()
	go func() {
		defer cursor.Close()
		for {
			b, err := cursor.Next(ctx)
			if err == nil {
				_, err = in.Write(b.Frames)
			}
			if err == nil && b.Final && w.gate != nil {
				<-w.gate
			}
			if err != nil || b.Final {
				_ = in.CloseWithError(err)
				return
			}
		}
	}()
	if w.gate != nil {
		body := &watched{ReadCloser: out, closed: make(chan struct{})}
		w.bodies <- body
		return &http.Response{StatusCode: http.StatusOK, Body: body}
	}
	if w.cut != nil {
		return &http.Response{StatusCode: http.StatusOK, Body: &cutBody{ReadCloser: out, left: w.cut.IntN(4000)}}
	}
	return &http.Response{StatusCode: http.StatusOK, Body: out}
}

// cutBody ends with an error after this number of bytes.
type cutBody struct {
	io.ReadCloser
	left int
}

func (c *cutBody) Read(p []byte) (int, error) {
	if c.left <= 0 {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := c.ReadCloser.Read(p[:min(len(p), c.left)])
	c.left -= n
	return n, err
}

func answer(v any, err error) *http.Response {
	status, body := http.StatusOK, v
	header := http.Header{}
	if err != nil {
		f := fault.Of(err)
		status = map[fault.Code]int{fault.NotFound: 404, fault.Conflict: 409, fault.Forbidden: 403, fault.Unauthorized: 401, fault.RateLimited: 429, fault.InvalidRequest: 400}[f.Code]
		if status == 0 {
			status = 500
		}
		if f.RetryAfter > 0 {
			header.Set("Retry-After", strconv.Itoa(int(f.RetryAfter.Seconds())))
		}
		body = map[string]any{"error": map[string]any{"code": f.Code, "message": f.Message, "details": f.Details}}
	}
	raw, _ := json.Marshal(body)
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(string(raw)))}
}
