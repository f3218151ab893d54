package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"mime"
	"net/http"
	"strconv"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/sse"
)

// ErrCut means that an event stream ended prematurely and could not be resumed.
var ErrCut = errors.New("the event stream ended unexpectedly")

// Names of the frames of a run's stream, and of the final events of a run.
const (
	frameEvent = "agentos.event"
	frameGap   = "agentos.gap"

	RunCompleted = "agentos.run.completed"
	RunFailed    = "agentos.run.failed"
	RunCanceled  = "agentos.run.canceled"
)

// Event is one event of a run's journal, or a delta: a part of a model's answer that is still being generated.
type Event struct {
	// ID and Sequence are empty for a delta.
	ID       string    `json:"event_id"`
	Sequence uint64    `json:"sequence"`
	Time     time.Time `json:"time"`
	Type     string    `json:"type"`
	TenantID string    `json:"tenant_id"`
	AgentID  string    `json:"agent_id"`
	RunID    string    `json:"run_id"`
	StepID   *string   `json:"step_id"`
	Trace    struct {
		Traceparent string `json:"traceparent"`
		SpanID      string `json:"span_id"`
	} `json:"trace"`
	Payload json.RawMessage `json:"payload"`
}

// Final reports whether e ends its run.
func (e *Event) Final() bool {
	return e.Type == RunCompleted || e.Type == RunFailed || e.Type == RunCanceled
}

// Gap means that events are no longer available.
type Gap struct {
	RunID  string `json:"run_id"`
	From   uint64 `json:"from_sequence"`
	To     uint64 `json:"to_sequence"`
	Reason string `json:"reason"` // retention or backlog
}

// Frame is one frame of a run's stream. Either Event or Gap is set.
type Frame struct {
	// Data is the frame's data, byte for byte: the envelope of the event or of the gap.
	Data  json.RawMessage
	Event *Event
	Gap   *Gap
}

// Delta reports whether f is a part of a model's answer. Deltas are not stored and are delivered at most once.
func (f *Frame) Delta() bool { return f.Event != nil && f.Event.Sequence == 0 }

const (
	// maxFrame is the maximum size of a frame: an event of maximum size, plus space for future fields.
	maxFrame = 2 << 20
	// quiet is how long a stream may be silent before it counts as dead: three heartbeats.
	quiet = 45 * time.Second
	// comeBack is the pause before reconnecting if the stream doesn't specify one.
	comeBack = time.Second
)

// Follow yields a run's events with a sequence above after, once each and in order, and the deltas and gaps between them, until
// the final event. If a connection breaks, Follow reconnects and resumes; the deltas sent in the meantime are lost. It ends with
// an error if the node refuses the request, if nothing new arrives for Options.Patience (ErrCut), if the stream is not the run's
// journal, and when ctx ends. It ends without an error only after the final event. Breaking out of the loop does not cancel the
// run.
func (c *Client) Follow(ctx context.Context, runID string, after uint64) iter.Seq2[Frame, error] {
	return func(yield func(Frame, error) bool) {
		r, err := at(http.MethodGet, "/v1/runs/{run_id}/events", nil, runID)
		if err != nil {
			yield(Frame{}, err)
			return
		}
		s := &follower{c: c, r: r, runID: runID, last: after, retry: comeBack, yield: yield}
		if err := s.follow(ctx); err != nil {
			yield(Frame{}, err)
		}
	}
}

// follower is one reader of one run.
type follower struct {
	c     *Client
	r     Request
	runID string
	last  uint64 // sequence of the newest event passed on or reported as a gap
	retry time.Duration
	up    time.Duration // how long the last connection lasted
	yield func(Frame, error) bool
	done  bool // the final event was passed on, or the caller stopped reading

	authorization string // the header with which the last stream was opened
}

// errWrong means that the stream is not the run's journal; reconnecting would return the same.
type errWrong struct{ error }

func (s *follower) follow(ctx context.Context) error {
	progress := time.Now() // advanced by new events, and by the time that connections lasted
	for try := 0; ; try++ {
		before := s.last
		authorization := s.authorization
		err := s.listen(ctx)
		if s.done {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if wrong, ok := errors.AsType[errWrong](err); ok {
			return wrong.error
		}
		if f, ok := errors.AsType[*fault.Error](err); ok && !f.Retryable() {
			return err
		}

		// A node closes a stream whose token has expired. Those reconnections must not use up the patience.
		renewed := authorization != "" && authorization != s.authorization
		progress = progress.Add(s.up)
		if s.last > before || renewed {
			progress, try = time.Now(), 0
		}

		lost := fmt.Errorf("%w: %w", ErrCut, err)
		if s.c.o.Patience > 0 && time.Since(progress) > s.c.o.Patience || !passing(err) {
			return lost
		}
		if !pause(ctx, try, max(s.retry, floorOf(err))) {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return lost
		}
	}
}

// listen reads one connection. It returns nil only when done is set: the end of a connection is not the end of a run.
func (s *follower) listen(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.up, s.r.after = 0, s.last
	watch := time.AfterFunc(quiet, func() { cancel(fmt.Errorf("the event stream timed out: no data received for %v", quiet)) })
	defer watch.Stop()
	resp, err := s.c.stream(ctx, s.r, nil)
	if err != nil {
		return why(ctx, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNoContent { // the last event seen was the final one
		s.done = true
		return nil
	}
	if resp.Request != nil { // a custom transport need not set it
		s.authorization = resp.Request.Header.Get("Authorization")
	}
	began := time.Now()
	defer func() { s.up = time.Since(began) }()
	frames := sse.NewReader(&watched{resp.Body, watch}, maxFrame)
	for stale := (&Answer{Header: resp.Header}).Stale(); ; {
		f, err := frames.Next()
		if stale && (errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)) {
			return errors.New("the event stream was closed because the node is out of sync with the cluster")
		}
		if frames.Retry() > 0 {
			s.retry = min(frames.Retry(), maxPause)
		}
		if errors.Is(err, io.EOF) {
			return errors.New("the event stream's connection was closed")
		}
		if errors.Is(err, sse.ErrTooLong) {
			return s.wrong("a frame exceeds %d bytes", maxFrame)
		}
		if err != nil {
			return why(ctx, err)
		}
		if err := s.handle(f); err != nil || s.done {
			return err
		}
	}
}

// why returns the cause of ctx's end if it has ended, and otherwise err.
func why(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// watched restarts the watchdog timer whenever data arrives.
type watched struct {
	io.Reader
	watch *time.Timer
}

// Read implements io.Reader.
func (w *watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if n > 0 {
		w.watch.Reset(quiet)
	}
	return n, err
}

// handle passes one frame on, unless it is a duplicate.
func (s *follower) handle(f sse.Frame) error {
	switch f.Event {
	case frameEvent:
		return s.handleEvent(f)
	case frameGap:
		return s.handleGap(f)
	}
	return nil // /v1 may gain new kinds of frames
}

func (s *follower) handleEvent(f sse.Frame) error {
	var body struct {
		Event *Event `json:"event"`
	}
	if err := json.Unmarshal(f.Data, &body); err != nil || body.Event == nil {
		return s.wrong("invalid event frame: %s", excerpt(f.Data))
	}
	e := body.Event
	switch {
	case e.RunID != s.runID:
		return s.wrong("received an event for a different run, %q", e.RunID)
	case !f.HasID && e.Sequence == 0:
		s.pass(f, e, nil)
		return nil
	case f.ID != strconv.FormatUint(e.Sequence, 10) || e.Sequence == 0:
		return s.wrong("frame id %q does not match event sequence %d", f.ID, e.Sequence)
	case e.Sequence <= s.last: // delivery is at least once
		return nil
	case e.Sequence > s.last+1: // reconnecting delivers the missing events
		return fmt.Errorf("events out of sequence: received event %d after event %d", e.Sequence, s.last)
	}
	s.last = e.Sequence
	s.pass(f, e, nil)
	s.done = s.done || e.Final()
	return nil
}

func (s *follower) handleGap(f sse.Frame) error {
	var body struct {
		Gap *Gap `json:"gap"`
	}
	if err := json.Unmarshal(f.Data, &body); err != nil || body.Gap == nil || body.Gap.From > body.Gap.To {
		return s.wrong("invalid gap frame: %s", excerpt(f.Data))
	}
	switch g := body.Gap; {
	case g.RunID != s.runID:
		return s.wrong("received a gap frame for a different run, %q", g.RunID)
	case g.To <= s.last:
		return nil
	case g.From > s.last+1:
		return fmt.Errorf("events are missing from the stream: the server jumped to event %d after event %d", g.From, s.last)
	}
	s.last = body.Gap.To
	s.pass(f, nil, body.Gap)
	return nil
}

// pass yields a frame to the caller.
func (s *follower) pass(f sse.Frame, e *Event, g *Gap) {
	if !s.yield(Frame{Data: bytes.Clone(f.Data), Event: e, Gap: g}, nil) {
		s.done = true
	}
}

func (s *follower) wrong(format string, args ...any) error {
	return errWrong{fmt.Errorf("invalid event stream for run %s: "+format, append([]any{s.runID}, args...)...)}
}

// stream requests an event stream and returns the response, with its body unread, after checking that it is one.
func (c *Client) stream(ctx context.Context, r Request, body []byte) (*http.Response, error) {
	resp, err := c.send(ctx, r, body, "text/event-stream")
	if err != nil {
		return nil, err
	}
	kind := resp.Header.Get("Content-Type")
	if resp.StatusCode == http.StatusNoContent || resp.StatusCode == http.StatusOK && isStream(kind) {
		return resp, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		_, err := c.read(ctx, r, resp)
		return nil, err
	}
	return nil, fmt.Errorf("%s %s: expected an event stream, got Content-Type %q", r.Method, r.Path, kind)
}

func isStream(contentType string) bool {
	kind, _, err := mime.ParseMediaType(contentType)
	return err == nil && kind == "text/event-stream"
}

// ReplacedBy returns the id of the run that replaces e's run, if e is the final event of a run that
// was replaced because its peer was lost. Otherwise it returns "".
func (e *Event) ReplacedBy() string {
	var p struct {
		Error RunError `json:"error"`
	}
	if e.Type != RunFailed || json.Unmarshal(e.Payload, &p) != nil {
		return ""
	}
	runID, _ := p.Error.Details["replaced_by"].(string)
	return runID
}

// FollowReplacements is like Follow, but after the final event of a run that was replaced it goes on
// with the first event of the replacement. Event.RunID tells the runs apart, and each has its own
// sequence numbers. To resume, pass the run and the sequence number of the last event seen; if that
// was a final event, pass its ReplacedBy and 0.
func (c *Client) FollowReplacements(ctx context.Context, runID string, after uint64) iter.Seq2[Frame, error] {
	return func(yield func(Frame, error) bool) {
		for next, after := runID, after; next != ""; after = 0 {
			frames := c.Follow(ctx, next, after)
			next = ""
			for f, err := range frames {
				if !yield(f, err) {
					return
				}
				if f.Event != nil {
					next = f.Event.ReplacedBy()
				}
			}
		}
	}
}

// LatestRun is like GetRun, but returns the last replacement of a run that was replaced.
func (c *Client) LatestRun(ctx context.Context, runID string) (*Run, error) {
	r, err := c.GetRun(ctx, runID)
	for err == nil && r.ReplacedBy != "" {
		r, err = c.GetRun(ctx, r.ReplacedBy)
	}
	return r, err
}
