package loop_test

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/loop"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/limiter"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/ratelimit"
)

const (
	reservingOutput  = 128_000
	reservingLatency = 2 * time.Second
)

// reserving is a backend like Bedrock, which reserves a call's output limit until the call ends.
type reserving struct {
	backend
	tokens, answer int64
	reserved       atomic.Int64
}

func (*reserving) DefaultOutput(string) int64 { return reservingOutput }

func (b *reserving) Chat(ctx context.Context, _ string, req *model.ChatRequest, sink func(model.Delta) error) (*model.ChatResponse, error) {
	limit := *cmp.Or(req.MaxOutputTokens, new(int64(reservingOutput)))
	defer b.reserved.Add(-limit)
	if b.reserved.Add(limit) > b.tokens {
		return nil, ratelimit.Wrap(fault.New(fault.RateLimited, "Too many tokens."), ratelimit.Limit{Unit: ratelimit.Tokens})
	}

	select {
	case <-time.After(reservingLatency):
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	n := min(b.answer, limit)
	resp := &model.ChatResponse{
		Message:      model.Message{Role: "assistant", Content: strings.Repeat("a ", int(n))},
		FinishReason: "stop", Usage: &model.Usage{InputTokens: 8, OutputTokens: n},
	}
	if n < b.answer {
		resp.FinishReason = "length"
	}
	if sink == nil {
		return resp, nil
	}
	return resp, sink(model.Delta{Text: resp.Message.Content})
}

// serve starts the node's runtime with b as its model.
func (b *reserving) serve(t *testing.T, n *fakeNode, deltas func(event.Delta)) {
	b.name = "bedrock"
	set := limiter.New(limiter.Options{})
	g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{b}, Limiter: set})

	n.start(t, func(o *loop.Options) {
		o.Gateway = g
		o.Limiter = set
		o.Workers = 100
		o.Deltas = deltas
	})
}

// TestRuntime_reducedLimit checks that short runs don't take turns: with the full limit, the account
// takes three at a time, which would be 14 rounds.
func TestRuntime_reducedLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFakeNode(t)
		b := &reserving{tokens: 400_000, answer: 3}
		b.serve(t, n, nil)
		began := time.Now()

		var runs []*record
		for range 40 {
			runs = append(runs, n.create("hi", run.RunOptions{}))
			synctest.Wait()
		}
		for _, rec := range runs {
			<-rec.final
			if rec.err != nil {
				t.Errorf("got %+v, want an answer", rec.err)
			}
		}

		if got, want := time.Since(began), 4*reservingLatency; got > want {
			t.Errorf("got all answers after %v, want at most %v", got, want)
		}
	})
}

// TestRuntime_discardedAnswer checks that a long answer is repeated within its step and streamed once,
// that a buyer's journal has no tokens for the discarded one, and that the next worker doesn't discard another.
func TestRuntime_discardedAnswer(t *testing.T) {
	const answer = 9000
	for name, c := range map[string]struct {
		origin    string
		losesRun  bool
		journaled []int64 // output tokens of the attempts that weren't lost
	}{
		"own run":     {journaled: []int64{8192, answer}},
		"sold run":    {origin: "clu_buyer", journaled: []int64{0, answer}},
		"lost worker": {losesRun: true, journaled: []int64{8192, answer}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newFakeNode(t)
				rec := n.create("hi", run.RunOptions{StreamEvents: true, MaxSteps: 1})
				rec.work.Origin = c.origin

				var streamed atomic.Int64
				b := &reserving{tokens: 100_000, answer: answer}
				b.serve(t, n, func(d event.Delta) { streamed.Add(int64(strings.Count(d.Text, "a"))) })
				if c.losesRun {
					<-time.After(reservingLatency * 3 / 2)
					n.lease(rec)
				}
				<-rec.final

				if rec.err != nil || streamed.Load() != answer {
					t.Errorf("got %+v and %d streamed tokens, want an answer of %d", rec.err, streamed.Load(), answer)
				}
				if got := journaledOutput(t, rec); !slices.Equal(got, c.journaled) {
					t.Errorf("got attempts with %v output tokens, want %v", got, c.journaled)
				}
			})
		})
	}
}

func journaledOutput(t *testing.T, rec *record) (tokens []int64) {
	for _, e := range rec.journal {
		if e.Type != event.ModelCompleted {
			continue
		}

		var call payload.ModelCompleted
		if err := json.Unmarshal(e.Payload, &call); err != nil {
			t.Fatal(err)
		}
		if !call.Lost {
			tokens = append(tokens, call.Usage.OutputTokens)
		}
	}
	return tokens
}
