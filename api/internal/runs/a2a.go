package runs

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// a2aSilence is how long a stream for a client of the Agent2Agent protocol may be silent before it
// gets a comment, so that nothing on the way takes the stream for dead.
const a2aSilence = 3 * time.Second

// A2A speaks the Agent2Agent protocol.
type A2A interface {
	// Card returns the card of an agent that is served at url. outside is nil unless the agent is
	// known to call only an outside agent.
	Card(a *agent.Agent, outside *agent.Outside, url string) any
	// Answer responds to a request. It returns when there is a result, for which the client may
	// have to wait as long as a run goes on.
	Answer(ctx context.Context, r *A2ARequest) *A2AAnswer
	// Acts reports whether a method of any version may start or change a run.
	Acts(method string) bool
}

// A2ARequest is a request of JSON-RPC 2.0 to an agent.
type A2ARequest struct {
	RPCRequest
	// Malformed is set if the body is not a valid request.
	Malformed *RPCError
	// Version is the header A2A-Version, and After is the header Last-Event-ID: the client knows
	// the events up to that id.
	Version string
	After   uint64
	AgentID string
	// TenantID and PrincipalID identify the owner of the credential.
	TenantID    string
	PrincipalID string
	// MayApprove says that the credential has the scope calls:approve.
	MayApprove bool
	// Whole says that a stream has the answer in one piece, when it is complete.
	Whole bool
	// AsText says that an answer by a schema is JSON in a text part, because some frameworks ignore
	// data parts.
	AsText bool
	// API makes calls of /v1 with the credential of the request. These calls do everything that the
	// request causes.
	API http.RoundTripper
	// Briefs, Changed and Journal read the tenant's runs in ways that /v1 lacks. They check no scope, so
	// a call of API has to show first that the credential may read runs.
	Briefs  func(ctx context.Context, f query.Filter, limit int) ([]query.Brief, error)
	Changed func(ctx context.Context, runID string) (time.Time, error)
	Journal func(ctx context.Context, runID string, each func(frames []byte) error) error
	// Answered reports whether the caller has given an answer with this idempotency key.
	Answered func(ctx context.Context, key string) (bool, error)
	// Release gives back the memory that is reserved for Params, which must be dropped first.
	// Release may be called several times.
	Release func()
	// Hold reserves memory for a response of this size, or fails if the node is busy.
	Hold func(bytes int64) error
}

// A2AAnswer is the response that a client gets: either Body, which is JSON, or Stream.
type A2AAnswer struct {
	Body []byte
	// RetryAfter, if positive, is how long the client should wait before it sends the request
	// again.
	RetryAfter time.Duration
	// Overloaded says that the run was refused for overload, so the status is 429.
	Overloaded bool
	// Stream sends the frames of an event stream to its end. An error means that the stream was cut
	// off.
	Stream func(ctx context.Context, send func(frames []byte) error) error
}

// CallAgent responds to a request of the Agent2Agent protocol.
func (h Handler) CallAgent() error {
	agentID, err := h.PathID("agent_id")
	if err != nil {
		return err
	}

	var after uint64
	var malformed *RPCError
	message, err := h.readRPC()
	if err == nil {
		after, err = h.ResumeAt()
	}
	switch {
	case err == nil, errors.As(err, &malformed):
	case fault.Is(err, fault.UnsupportedMediaType), fault.Is(err, fault.InvalidRequest):
		h.DropBody()
		malformed = &RPCError{rpcInvalidRequest, err}
	default:
		return err
	}

	if h.services.A2A.Acts(message.Method) {
		if err := h.Checks.AwaitMessage(); err != nil {
			return err
		}
	}

	served, _, err := h.shownAgent(h.Auth.TenantID, agentID, isOffered)
	if err != nil {
		return err
	}

	in := A2ARequest{
		RPCRequest: message, Malformed: malformed, After: after,
		Version: h.Request.Header.Get("A2A-Version"), AgentID: agentID,
		TenantID: h.Auth.TenantID, PrincipalID: h.Auth.Principal.ID,
		MayApprove: h.Auth.Has(tenancy.CallsApprove),
		Whole:      served.whole || h.wantsWhole(),
		AsText:     h.wantsWhole(),
		Release:    h.ReleaseMemory, Hold: h.HoldTotal, API: h.Checks.AsCaller(), Journal: h.readJournal,
		Answered: func(ctx context.Context, key string) (bool, error) {
			return h.services.RunQueries.IsDone(ctx, h.Auth.TenantID,
				tenancy.Idempotency{Principal: h.Auth.Principal.ID, Operation: anyCall, Key: key})
		},
		Briefs: func(ctx context.Context, f query.Filter, limit int) ([]query.Brief, error) {
			f.Owner = h.Auth.Owner()
			f.Caller = h.Auth
			return h.services.RunQueries.ListBriefs(ctx, h.Auth.TenantID, f, limit)
		},
		Changed: func(ctx context.Context, runID string) (time.Time, error) {
			return h.services.RunQueries.Changed(ctx, h.Auth.TenantID, runID)
		},
	}

	answer := h.services.A2A.Answer(h.Context(), &in)
	if answer.Stream != nil {
		return h.a2aStream(answer.Stream)
	}
	if h.Context().Err() != nil {
		return context.Cause(h.Context())
	}
	if answer.RetryAfter > 0 {
		h.Writer.Header().Set("Retry-After", reply.RetryAfter(answer.RetryAfter))
	}
	if answer.Overloaded {
		return h.ReplyRaw(http.StatusTooManyRequests, "application/json", answer.Body)
	}
	return h.ReplyRaw(http.StatusOK, "application/json", answer.Body)
}

// readJournal passes the events that a run of the caller's tenant has so far to each, as frames.
func (h Handler) readJournal(ctx context.Context, runID string, each func(frames []byte) error) error {
	cursor, err := h.services.Events.Follow(ctx, storage.Read{}, h.Auth.TenantID, runID, 0)
	if err != nil {
		return err
	}
	defer cursor.Close()
	for {
		last := cursor.Last()
		batch, err := cursor.Poll(ctx)
		if err == nil {
			err = each(batch.Frames)
		}
		if err != nil || batch.Final || cursor.Last() == last {
			return err
		}
	}
}

// a2aStream responds with the events that stream sends. If the stream is cut off, so is the
// response, and the client can subscribe again.
func (h Handler) a2aStream(stream func(context.Context, func([]byte) error) error) error {
	ctx, cancel := context.WithCancel(h.Context())
	defer cancel()
	h.SetStreamHeaders()
	h.Took = time.Since(h.Start)
	h.Writer.WriteHeader(http.StatusOK)
	out := h.NewStreamWriter()
	defer out.Close()
	var writing sync.Mutex
	quiet := time.NewTimer(a2aSilence)
	send := func(frames []byte) error {
		writing.Lock()
		defer writing.Unlock()
		quiet.Reset(a2aSilence)
		return out.WriteFrames(frames)
	}
	var beating sync.WaitGroup
	defer beating.Wait()
	defer cancel()
	beating.Go(func() {
		defer quiet.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-quiet.C:
				if send([]byte(":\n\n")) != nil {
					cancel()
				}
			}
		}
	})
	if stream(ctx, send) == nil {
		out.Finish()
	}
	return nil
}
