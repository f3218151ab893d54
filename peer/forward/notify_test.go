package forward_test

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/peer/forward"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
)

// pending holds pending notifications, and is a wire on which the peering prg_silent never answers.
type pending struct {
	mu   sync.Mutex
	news map[string][]run.News
}

func (p *pending) ListNews(context.Context) (map[string][]run.News, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.news), nil
}

func (p *pending) DropNews(_ context.Context, peeringID string, _ []run.News) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.news, peeringID)
	return nil
}

func (*pending) Unsent(error) bool { return false }

func (*pending) Do(ctx context.Context, c forward.Call) (*http.Response, error) {
	if c.PeeringID == "prg_silent" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

// An origin that doesn't answer delays the notifications of no other, and is given up after a while.
func TestNotifier_SilentOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pending{news: map[string][]run.News{"prg_silent": {{RunID: "run_a"}}}}
		reg := storage.NewRegistry()
		touch := storage.Define(reg, "test.touch", func(tx storage.Tx, key string) (string, error) { tx.Set(key, nil); return key, nil })
		store, reachable := mem.New(mem.Options{Registry: reg}), new(peers)
		reachable.set(true)
		defer forward.NewNotifier(forward.NotifierOptions{Store: store, News: p, Peers: reachable, Wire: p}).Close()
		store.Start()
		defer store.Close()
		<-time.After(time.Second)
		p.mu.Lock()
		p.news["prg_other"] = []run.News{{RunID: "run_b"}}
		p.mu.Unlock()
		if _, _, err := touch.Do(t.Context(), store, "", run.NewsKeys+"prg_other"); err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			after time.Duration
			left  int
		}{{time.Millisecond, 1}, {9 * time.Minute, 1}, {6 * time.Minute, 0}} {
			<-time.After(step.after)
			if left, _ := p.ListNews(t.Context()); len(left) != step.left {
				t.Errorf("after another %v these are pending: %v", step.after, left)
			}
		}
	})
}
