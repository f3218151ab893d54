package model_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// callTokens is what a call of a busyNode spends: 10 tokens of input and 90 of output.
const callTokens = 100

// busyNode is a gateway with its own link to the store of a world. Its backend takes 7 ms for a call,
// so a single caller makes its tenant busy.
type busyNode struct {
	storage.Store
	registry       *storage.Registry
	g              *model.Gateway
	cut            atomic.Bool
	blocks, others atomic.Int64
	answered       atomic.Int64
	hold           chan struct{} // ends calls with the text "hold"
}

func newBusyNode(t *testing.T, h *world) *busyNode {
	n := &busyNode{Store: h.store, registry: storage.NewRegistry(), hold: make(chan struct{})}
	backend := says("a", "")
	backend.chat = func(_ context.Context, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
		usage := &model.Usage{InputTokens: 10, OutputTokens: 90}
		switch req.Messages[0].Content {
		case "hold":
			<-n.hold
		case "overdraw":
			usage.OutputTokens = 1 << 30
		default:
			<-time.After(7 * time.Millisecond)
		}
		return &model.ChatResponse{Message: model.Message{Role: "assistant", Content: "ok"}, Usage: usage}, nil
	}
	ledger := model.NewLedger(n, model.Define(n.registry))
	n.g = modeltest.MustGateway(t, model.Options{Providers: []model.Provider{backend}, Budget: ledger})

	// Load the model list before the first call. The bubble's clock stands still, so a list that one
	// caller loads counts as older than the other's call, which then waits a second to query again.
	if _, err := n.g.Models(t.Context(), h.tenant); err != nil {
		t.Fatal(err)
	}

	return n
}

func (n *busyNode) Do(ctx context.Context, cmd storage.Command) (any, uint64, error) {
	if n.cut.Load() {
		return nil, 0, fault.New(fault.Unavailable, "There is no leader.")
	}
	<-time.After(time.Millisecond) // so that calls begin and end during commands
	if cmd.Kind != "model.block" {
		n.others.Add(1)
		return n.Store.Do(ctx, cmd)
	}
	n.blocks.Add(1)
	// The command and its result travel as they do between a follower and the leader.
	raw, err := storage.Encode(cmd.Args)
	if err == nil {
		cmd.Args, err = n.registry.DecodeArgs(cmd.Kind, raw)
	}
	if err != nil {
		return nil, 0, err
	}
	result, index, err := n.Store.Do(ctx, cmd)
	if err == nil {
		raw, err = storage.Encode(result)
	}
	if err == nil {
		result, err = n.registry.DecodeResult(cmd.Kind, raw)
	}
	return result, index, err
}

func (n *busyNode) call(caller model.Caller, text string) error {
	req := &model.ChatRequest{ModelRef: "a/m", Messages: []model.Message{{Role: "user", Content: text}}, MaxOutputTokens: limit(100)}
	_, err := n.g.Chat(context.Background(), caller, req, nil)
	if err == nil {
		n.answered.Add(1)
	}
	return err
}

// work makes up to count calls, two at a time, and returns the first error.
func (n *busyNode) work(h *world, count int) (err error) {
	var errs [2]error
	var wg sync.WaitGroup
	for c := range errs {
		wg.Go(func() {
			for i := 0; i < count/2 && errs[c] == nil; i++ {
				errs[c] = n.call(h.caller(), "hi")
			}
		})
	}
	if wg.Wait(); errs[0] != nil {
		return errs[0]
	}
	return errs[1]
}

// warm makes calls until the node has a block.
func (n *busyNode) warm(t *testing.T, h *world) {
	t.Helper()

	began := time.Now()
	if err := n.work(h, 130); err != nil || n.blocks.Load() == 0 {
		t.Fatalf("after %v: got %d commands for blocks and the error %v, want a block", time.Since(began), n.blocks.Load(), err)
	}

	for before := int64(-1); before != n.others.Load(); {
		before = n.others.Load()
		if err := n.call(h.caller(), "hi"); err != nil {
			t.Fatal(err)
		}
	}
}

func (h *world) awaitBlocks(t *testing.T) {
	t.Helper()
	if err := quota.AwaitBlocks(t.Context(), h.store, storage.Read{}, h.tenant.ID); err != nil {
		t.Fatal(err)
	}
}

func dailyTokens(n int64) tenancy.ModelQuotas {
	return tenancy.ModelQuotas{TokenBudget: &tenancy.TokenBudget{Window: "day", MaxTokens: &n}}
}

// inBubble runs a parallel subtest with one busy node and a large budget.
func inBubble(t *testing.T, name string, test func(*testing.T, *world, *busyNode)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			h := newWorld(t, dailyTokens(1e9))
			test(t, h, newBusyNode(t, h))
		})
	})
}

func TestBlocks(t *testing.T) {
	t.Parallel()
	inBubble(t, "few commands record the exact usage", func(t *testing.T, h *world, n *busyNode) {
		n.warm(t, h)
		before := n.blocks.Load() + n.others.Load()
		if err := n.work(h, 200); err != nil {
			t.Fatal(err)
		}
		if commands := n.blocks.Load() + n.others.Load() - before; commands > 20 {
			t.Errorf("200 calls took %d commands", commands)
		}
		h.awaitBlocks(t)
		h.want(t, "after the calls", n.answered.Load()*callTokens)
	})
	inBubble(t, "a long call gets its own reservation", func(t *testing.T, h *world, n *busyNode) {
		n.warm(t, h)
		done := make(chan error)
		go func() { done <- n.call(h.caller(), "hold") }()
		h.awaitBlocks(t)
		if _, reserved := h.tokens(t); reserved < callTokens || reserved > 2*callTokens {
			t.Errorf("%d tokens are reserved for one call", reserved)
		}
		close(n.hold)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		h.want(t, "after the call", n.answered.Load()*callTokens)
	})
	inBubble(t, "a large reservation is released before its answer", func(t *testing.T, h *world, n *busyNode) {
		n.warm(t, h)
		req := &model.ChatRequest{
			ModelRef: "a/m", Messages: []model.Message{{Role: "user", Content: "hi"}}, MaxOutputTokens: limit(6e8),
		}
		for range 2 { // the budget has room for one of them at a time
			if _, err := n.g.Chat(t.Context(), h.caller(), req, nil); err != nil {
				t.Fatal(err)
			}
		}
	})
	inBubble(t, "an overdraft is stored before its answer", func(t *testing.T, h *world, n *busyNode) {
		n.warm(t, h)
		if err := n.call(h.caller(), "overdraw"); err != nil {
			t.Fatal(err)
		}
		if err := n.call(h.caller(), "hi"); !fault.Is(err, fault.QuotaExceeded) {
			t.Errorf("the next call: %v", err)
		}
	})
	inBubble(t, "a changed limit ends the use of a block", func(t *testing.T, h *world, n *busyNode) {
		n.warm(t, h)
		caller, before := h.caller(), n.others.Load()
		caller.Tenant = new(*h.tenant)
		caller.Tenant.Quotas.Models = dailyTokens(1e8)
		if err := n.call(caller, "hi"); err != nil || n.others.Load() == before {
			t.Errorf("the store didn't decide on the call: %v", err)
		}
	})
	inBubble(t, "a node that stops settles its block", func(t *testing.T, h *world, n *busyNode) {
		n.warm(t, h)
		n.g.Close()
		h.want(t, "after the stop", n.answered.Load()*callTokens)
	})
	inBubble(t, "a short outage loses nothing", func(t *testing.T, h *world, n *busyNode) {
		n.warm(t, h)
		n.cut.Store(true)
		time.AfterFunc(5*time.Second, func() { n.cut.Store(false) })
		if err := n.work(h, 100); err != nil && !fault.Is(err, fault.Unavailable) {
			t.Errorf("without a leader: %v", err)
		}
		<-time.After(6 * time.Second)
		h.want(t, "after the outage", n.answered.Load()*callTokens)
	})
	inBubble(t, "the block of a lost node covers its calls", func(t *testing.T, h *world, n *busyNode) {
		n.warm(t, h)
		n.cut.Store(true)
		if err := n.work(h, 100); !fault.Is(err, fault.Unavailable) {
			t.Errorf("without a leader: %v", err)
		}
		n.g.Close()
		h.awaitBlocks(t)
		spent, reserved := h.tokens(t)
		if want := n.answered.Load() * callTokens; spent+reserved < want || spent+reserved > want+40*callTokens {
			t.Errorf("%d tokens are spent and %d reserved for answers of %d", spent, reserved, want)
		}
	})
}

// Two nodes that begin with blocks use a limit up to the last call, and no further.
//
// Requirements: B6.
func TestBlocks_ExactAtLimits(t *testing.T) {
	t.Parallel()
	const calls = 1500
	for code, quotas := range map[fault.Code]tenancy.ModelQuotas{
		fault.QuotaExceeded: dailyTokens(calls*callTokens + callTokens/2), // a call reserves a little more
		fault.RateLimited:   {MaxRequestsPerMinute: limit(calls)},
	} {
		t.Run(string(code), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h := newWorld(t, quotas)
				nodes := []*busyNode{newBusyNode(t, h), newBusyNode(t, h)}
				var wg sync.WaitGroup
				for _, n := range nodes {
					wg.Go(func() {
						var err error
						for err == nil {
							err = n.call(h.caller(), "hi")
						}
						atLimit := fault.Is(err, code) || quota.OnlyReserved(err) // the other node has the last call
						if !atLimit || n.blocks.Load() < 5 {
							t.Errorf("after %d commands for blocks: %v", n.blocks.Load(), err)
						}
					})
				}
				wg.Wait()
				if answered := nodes[0].answered.Load() + nodes[1].answered.Load(); answered != calls {
					t.Errorf("%d calls were answered, want %d", answered, calls)
				}
			})
		})
	}
}
