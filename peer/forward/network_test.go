package forward_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/tests/seed"
)

// faultyWire is a wire on which calls hang or take time. tests/network has these faults on real sockets.
type faultyWire struct {
	forward.Wire
	// silent, if set, reports whether nothing moves any more for a call that began at that time.
	silent func(c forward.Call, began time.Time) bool
	// delay, if set, blocks while the call is on its way.
	delay func(ctx context.Context, c forward.Call)
}

func (w *faultyWire) Do(ctx context.Context, c forward.Call) (*http.Response, error) {
	began := time.Now()
	hang := func() error {
		if w.silent != nil && w.silent(c, began) {
			<-ctx.Done()
		}
		return context.Cause(ctx)
	}

	if w.delay != nil {
		w.delay(ctx, c)
	}
	if err := hang(); err != nil {
		return nil, err
	}

	response, err := w.Wire.Do(ctx, c)
	if err == nil {
		response.Body = hangingBody{response.Body, hang}
	}
	return response, err
}

type hangingBody struct {
	io.ReadCloser
	hang func() error
}

func (b hangingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if cause := b.hang(); cause != nil {
		return 0, cause
	}
	return n, err
}

// completeWithin creates runs, and checks that all have completed at acme after that time.
func (p *pair) completeWithin(t *testing.T, limit time.Duration, count int, text string) {
	t.Helper()
	request := run.Request{Input: run.Input{Type: "text", Text: text}, Options: run.RunOptions{TimeoutMS: 300_000}}
	meta := run.Meta{Traceparent: traceparent, CorrelationID: "corr_1"}

	var runIDs []string
	for range count {
		r, _, _, err := p.acme.runs.Service.Create(t.Context(), actor(), agentID, request, meta)
		if err != nil {
			t.Fatal(err)
		}
		runIDs = append(runIDs, r.ID)
	}

	time.Sleep(limit)
	for _, runID := range runIDs {
		if got := p.acme.get(t, runID); got.Status != run.Completed {
			t.Fatalf("after %v: got a run that is %s with %+v, want completed", limit, got.Status, got.Error)
		}
	}
}

// A silent connection or node must not cost a run, whatever silence its route allows.
func TestRelay_SilentConnection(t *testing.T) {
	faults := map[string]func(c forward.Call, began, faultAt time.Time) bool{
		"a node has lost power before the forward": func(c forward.Call, _, _ time.Time) bool {
			return c.StackID == "stk_globex_1"
		},
		"a node loses power or freezes": func(c forward.Call, _, faultAt time.Time) bool {
			return c.StackID == "stk_globex_1" && time.Now().After(faultAt)
		},
		"a firewall forgets": func(c forward.Call, began, faultAt time.Time) bool {
			forgotten := began.Before(faultAt) || !c.NewConnection
			return forgotten && time.Now().After(faultAt)
		},
	}

	for name, silent := range faults {
		for _, lostAfter := range []time.Duration{0, time.Second, 5 * time.Second, 30 * time.Second} {
			t.Run(name+"/"+lostAfter.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					faultAt := time.Now().Add(time.Second)
					p := newPair(t, toGlobex{lostAfterMS: lostAfter.Milliseconds()})
					p.network = &faultyWire{
						Wire:   p.wire,
						silent: func(c forward.Call, began time.Time) bool { return silent(c, began, faultAt) },
					}

					p.node(t, "stk_acme_1")
					p.execute(t, func(w *worker) {
						time.Sleep(2 * time.Second)
						w.finish()
					})
					p.completeWithin(t, 15*time.Second, 1, "hi")
				})
			})
		}
	}
}

// Uploads that share 2 Mbit/s must not time out together, and start again for ever.
func TestRelay_NarrowLink(t *testing.T) {
	const (
		runs           = 60
		inputBytes     = 100 << 10
		packetBytes    = 5000
		bytesPerSecond = 250_000
	)

	synctest.Test(t, func(t *testing.T) {
		var sent atomic.Int64
		link := make(chan struct{}, 1)

		p := newPair(t, toGlobex{lostAfterMS: 5000})
		p.network = &faultyWire{Wire: p.wire, delay: func(ctx context.Context, c forward.Call) {
			for left := len(c.Body); left > 0 && ctx.Err() == nil; left -= packetBytes {
				link <- struct{}{}
				time.Sleep(packetBytes * time.Second / bytesPerSecond)
				sent.Add(packetBytes)
				<-link
			}
		}}

		p.node(t, "stk_acme_1")
		p.execute(t, (*worker).finish)
		p.completeWithin(t, 30*time.Second, runs, strings.Repeat("x", inputBytes))

		if got, most := sent.Load(), int64(runs*inputBytes*11/10); got > most {
			t.Errorf("got %d bytes sent, want at most %d", got, most)
		}
	})
}

// Lost packets delay calls by TCP's retransmission timeouts, some of them beyond their own timeout.
func TestRelay_LossyLink(t *testing.T) {
	random := seed.Rand(t)

	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{lostAfterMS: 30_000})
		p.network = &faultyWire{Wire: p.wire, delay: func(ctx context.Context, _ forward.Call) {
			select {
			case <-time.After(150 * time.Millisecond << random.IntN(8)):
			case <-ctx.Done():
			}
		}}

		p.node(t, "stk_acme_1")
		p.execute(t, (*worker).finish)
		p.completeWithin(t, 3*time.Minute, 40, "hi")
	})
}

// On a path that drops only large packets, probes are answered and no forward ever arrives.
func TestRelay_OnlyProbesArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{lostAfterMS: 5000})
		p.network = &faultyWire{Wire: p.wire, silent: func(c forward.Call, _ time.Time) bool { return c.Body != nil }}
		p.node(t, "stk_acme_1")

		made := p.createWithin(t, "", 5*time.Minute)
		time.Sleep(80 * time.Second)
		if got := p.acme.get(t, made.ID); got.Error == nil || got.Error.Details["peer_lost"] != true {
			t.Errorf("got a run that is %s with %+v, want it lost after three forwards", got.Status, got.Error)
		}
	})
}
