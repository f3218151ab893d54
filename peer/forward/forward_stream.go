package forward

import (
	"context"
	"io"
	"mime"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/peer/registry"
)

// streamFeature is the negotiated feature by which an executor may answer a forward with the run's
// event stream. The first event then arrives after one round trip instead of two.
const streamFeature = "forward_stream"

// CollectSteps is the preference by which an origin lets the executor send several steps together.
const CollectSteps = "collect-steps"

// forward sends the run to a node. If that answers with the event stream, the stream is left in
// r.opened and there is no body.
func (r *relay) forward(peer *registry.Peer, body []byte) ([]byte, error) {
	c := r.f.to(r.run, peer, http.MethodPost, forwardPath, body)
	c.NewConnection = r.liveness.timedOut()
	timeout := r.forwardTimeout(len(body))

	agreed := peer.Agreement != nil && slices.Contains(peer.Agreement.Features, streamFeature)
	r.deltas.justAccepted = !agreed                         // such a peer is asked for its stream as soon as it has answered
	if !agreed || r.run.Last != uint64(len(r.run.Prefix)) { // the stream begins after the prefix
		return r.f.exchangeWithin(r.ctx, c, timeout)
	}

	if r.mayCollectSteps() {
		c.Header = http.Header{"Prefer": {CollectSteps}}
	}
	response, timer, err := r.requestStream(r.ctx, c, timeout)
	if err != nil {
		return nil, err
	}
	defer timer.Stop()

	mediaType, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type"))
	if response.StatusCode == http.StatusOK && mediaType == "text/event-stream" {
		r.opened = response
		r.openedAt = *peer
		r.deltas.justAccepted = true
		return nil, nil
	}
	return readAnswer(response)
}

// mayCollectSteps reports whether nothing here depends on learning of a step at once. The fee of a
// broker's run or of a parent depends on whether the supplier has begun. A step may rule out a
// replacement, and the backlog of a full peer is measured by the starts of its runs.
func (r *relay) mayCollectSteps() bool {
	it := r.run
	return it.Origin == "" && !it.Child && it.Failover == nil && r.capacityWait == 0
}

// requestStream is callWithTimer for a call that asks for an event stream.
func (r *relay) requestStream(ctx context.Context, c Call, timeout time.Duration) (*http.Response, *time.Timer, error) {
	if c.Header == nil {
		c.Header = make(http.Header)
	}
	c.Header.Set("Accept", "text/event-stream")
	return r.callWithTimer(ctx, c, timeout)
}

// callWithTimer makes a call that ends with errSilent when the returned timer fires. The caller may stop
// or reset the timer, and must close the response's body.
func (r *relay) callWithTimer(ctx context.Context, c Call, timeout time.Duration) (*http.Response, *time.Timer, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() { cancel(errSilent) })
	end := func() {
		timer.Stop()
		cancel(nil)
	}

	response, err := r.f.o.Wire.Do(ctx, c)
	if err != nil {
		end()
		return nil, nil, err
	}

	response.Body = cancelingBody{response.Body, end}
	return response, timer, nil
}

// closeOpened closes a stream that follow had no use for.
func (r *relay) closeOpened() {
	if r.opened != nil {
		_ = r.opened.Body.Close()
		r.opened = nil
		r.deltas.justAccepted = false
	}
}

// cancelingBody ends its request when it is closed, which also ends a Read in progress.
type cancelingBody struct {
	io.ReadCloser
	cancel context.CancelFunc
}

// Close implements io.Closer.
func (b cancelingBody) Close() error {
	b.cancel()
	return b.ReadCloser.Close()
}
