package memory_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// clever knows that some words mean the same, which the built-in model doesn't.
type clever struct {
	mu     sync.Mutex
	model  string
	err    error
	texts  int  // embedded so far, without probes
	silent bool // nothing answers
	wide   int  // length of the vectors, if it isn't 3
}

func (c *clever) set(model string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.model, c.err = model, err
}

// embedded returns how many texts were embedded so far.
func (c *clever) embedded() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.texts
}

func (c *clever) Any() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.model != ""
}

func (c *clever) Model(context.Context, string, string) (string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.model, nil
}

func (*clever) Redact(_ context.Context, _, text string) (string, error) { return text, nil }

func (*clever) RulesChangedAt(context.Context, string) (time.Time, error) { return time.Time{}, nil }

func (*clever) PutAt(string) time.Time { return time.Time{} }

func (c *clever) Embed(ctx context.Context, r memory.EmbedRequest) ([][]float32, error) {
	texts := r.Texts
	if c.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return nil, c.err
	}
	if slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(s, "refused") }) {
		return nil, fault.Invalid("input", "This text is refused.")
	}
	if slices.Contains(texts, "crash") {
		return nil, fault.New(fault.Unavailable, "crashed")
	}
	var vectors [][]float32
	for _, text := range texts {
		v := []float32{0.01, 0.01, 0.01}
		for i, words := range []string{"dog hound puppy", "car automobile", "rain weather"} {
			for _, word := range strings.Fields(text) {
				if strings.Contains(words, word) {
					v[i]++
				}
			}
		}
		vectors = append(vectors, append(v, make([]float32, max(c.wide-len(v), 0))...))
	}
	if texts[0] != memory.ProbeText {
		c.texts += len(texts)
	}
	return vectors, nil
}

func (w *world) found(tb testing.TB, query string) (best, model string) {
	tb.Helper()
	got, _, err := w.memory.Search(tb.Context(), storage.Read{}, by("tnt_a").Auth, "n", memory.Query{Query: query, Mode: memory.Vector})
	if err != nil {
		tb.Fatal(err)
	}
	if len(got.Results) == 0 {
		return "", got.Model
	}
	return got.Results[0].Key, got.Model
}

// What is stored is found by the meaning that a connected model sees in it: what was there before the model too, and after another change of
// the model. While the model is away, the built-in one finds something.
//
// Requirements: A5.
func TestStore_Connected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &clever{}
		w := newConnected(t, &letters{model: "letters"}, c, 1<<20)
		w.store.Start()
		for i := range 100 {
			w.mustPut(t, "n", fmt.Sprintf("noise%02d", i), `"an automobile"`, ``)
		}
		w.mustPut(t, "n", "old", `"my hound"`, ``)
		w.mustPut(t, "n", "odd", `"refused"`, ``)
		w.mustPut(t, "n", "none", `null`, ``)
		if _, model := w.found(t, "dog"); model != "letters" {
			t.Errorf("without a connected model, %q is used", model)
		}
		for _, model := range []string{"far/one", "far/two"} {
			c.set(model, nil)
			time.Sleep(2 * time.Minute) // on the bubble's fake clock
			if best, used := w.found(t, "dog"); best != "old" || used != model {
				t.Errorf("%s: found %q by %q", model, best, used)
			}
		}
		w.mustPut(t, "n", "new", `"a puppy and a dog and a hound"`, ``)
		w.mustPut(t, "n", "old", `"the weather"`, ``)
		synctest.Wait()
		if best, _ := w.found(t, "dog"); best != "new" {
			t.Errorf("after a change, %q is found", best)
		}
		before := c.embedded()
		time.Sleep(30 * time.Minute)
		if again := c.embedded() - before; again != 0 {
			t.Errorf("%d texts were embedded again without a change", again)
		}
		c.set("far/two", fault.New(fault.Unavailable, "away"))
		if best, used := w.found(t, "dog"); best == "" || used != "letters" {
			t.Errorf("while the model is away: found %q by %q", best, used)
		}
	})
}

// A search doesn't wait for a model server that is silent.
func TestStore_Connected_silent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newConnected(t, &letters{model: "letters"}, &clever{model: "far/one", silent: true}, 1<<20)
		w.mustPut(t, "n", "first", `"my hound"`, ``)
		began := time.Now()
		if best, used := w.found(t, "hound"); best != "first" || used != "letters" || time.Since(began) > 10*time.Second {
			t.Errorf("found %q by %q after %v", best, used, time.Since(began))
		}
	})
}

// A value for whose vector there is no space is not embedded, and paid for, again and again.
func TestStore_Connected_noSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &clever{model: "far/one", wide: 8000}
		w := newConnected(t, &letters{model: "letters"}, c, 1000)
		w.store.Start()
		const values = 150 // of 32 KB each, for which there are 4 MiB
		for i := range values {
			w.mustPut(t, "n", fmt.Sprint(i), `1`, ``)
		}
		time.Sleep(10 * time.Minute)
		before := c.embedded()
		time.Sleep(5 * time.Hour)
		if again := c.embedded() - before; before < values || again != 0 {
			t.Errorf("%d texts were embedded at first, and %d more later", before, again)
		}
	})
}

// slow is a connected model that takes a second for each call, and notes whose it was.
type slow struct {
	clever
	first sync.Map // when each tenant made its first call
}

func (s *slow) Embed(ctx context.Context, r memory.EmbedRequest) ([][]float32, error) {
	s.first.LoadOrStore(r.TenantID, time.Now())
	<-time.After(time.Second)
	return s.clever.Embed(ctx, r)
}

// A tenant's values get their vectors without waiting for all those of a large tenant.
func TestStore_Connected_turns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 1000
		c := &slow{}
		w := newConnected(t, &letters{model: "letters"}, c, 1<<24, "tnt_b")
		for i := range many {
			w.mustPut(t, "n", fmt.Sprint("key", i), `"a car"`, ``)
		}
		if _, _, _, err := w.memory.Put(t.Context(), by("tnt_b"), memory.Write{Namespace: "n", Key: "k", Value: []byte(`"a dog"`)}); err != nil {
			t.Fatal(err)
		}
		c.set("slow", nil)
		began := time.Now()
		w.store.Start()
		<-time.After(50 * time.Second)
		if at, ok := c.first.Load("tnt_b"); !ok || at.(time.Time).Sub(began) > 10*time.Second || c.embedded() != many+1 {
			t.Errorf("the small tenant began at %v, and %d texts are embedded", at, c.embedded())
		}
	})
}

// faithful keeps the model that a tenant has.
type faithful struct{ clever }

func (f *faithful) Model(ctx context.Context, tenantID, current string) (string, error) {
	if current != "" {
		return current, nil
	}
	return f.clever.Model(ctx, tenantID, current)
}

// Earlier releases have a tenant's model only in its vectors. It is kept, also when the last of them goes.
func TestStore_ModelOfEarlierRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &faithful{clever{model: "old"}}
		w := newConnected(t, &letters{model: "letters"}, c, 1<<20)
		w.store.Start()
		w.mustPut(t, "n", "a", `"my hound"`, ``)
		synctest.Wait()
		if _, _, err := w.drop.Do(t.Context(), w.store, "drop", "tenant/tnt_a/memory_model"); err != nil {
			t.Fatal(err)
		}
		c.set("new", nil)
		for range 2 {
			if got, err := w.memory.Model(t.Context(), "tnt_a"); got != "old" {
				t.Errorf("got the model %q (%v), want old", got, err)
			}
			w.mustPut(t, "n", "a", `"my dog"`, ``)
		}
	})
}

// What a node has given up on is embedded within minutes, once. A missing model refuses no value.
func TestStore_Connected_finishes(t *testing.T) {
	for _, code := range []fault.Code{fault.Unavailable, fault.NotFound, fault.QuotaExceeded} {
		synctest.Test(t, func(t *testing.T) {
			c := &clever{model: "far/one"}
			w := newConnected(t, &letters{model: "letters"}, c, 1<<20)
			w.store.Start()
			synctest.Wait()
			c.set("far/one", fault.New(code, "away"))
			for i := range 200 {
				w.mustPut(t, "n", fmt.Sprint(i), `"a car"`, ``)
			}
			w.mustPut(t, "n", "odd", `"refused"`, ``)
			w.mustPut(t, "n", "none", `null`, ``)
			w.mustPut(t, "n", "50a", `"crash"`, ``)
			for _, want := range []string{"{203 far/one 0 203 0 [] away}", "{203 far/one 200 1 1 [{odd }] crashed}"} {
				time.Sleep(270 * time.Second)
				if got, _, err := w.memory.Status(t.Context(), storage.Read{}, "tnt_a", "n"); fmt.Sprint(got) != want {
					t.Errorf("%s: got %v (%v), want %s", code, got, err, want)
				}
				c.set("far/one", nil)
			}
			if got := c.embedded(); got != 200 {
				t.Errorf("%s: got %d embedded texts, want 200", code, got)
			}
			if got := w.search(t, "tnt_a", memory.Query{Query: "refused", Mode: memory.Hybrid}); got[0] != "odd" {
				t.Errorf("got %v, want the refused value first", got)
			}
		})
	}
}
