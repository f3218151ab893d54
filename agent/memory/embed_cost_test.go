package memory_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/text/unicode/norm"
	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
)

// hooked is a connected model whose calls first pass before.
type hooked struct {
	shifty
	before func(context.Context, memory.EmbedRequest) error
}

func (h *hooked) Embed(ctx context.Context, r memory.EmbedRequest) ([][]float32, error) {
	if err := h.before(ctx, r); err != nil {
		return nil, err
	}

	return h.shifty.Embed(ctx, r)
}

// A tenant without vectors pays for no check. Its next values are checked again.
func TestStore_Connected_nothingToCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := newShifty(t)
		w.store.Start()
		time.Sleep(10 * time.Minute)

		if _, _, err := w.clear.Do(t.Context(), w.store, "clear", "n"); err != nil {
			t.Fatal(err)
		}
		s.change(func(*shiftyState) { s.calls = 0 })
		time.Sleep(20 * time.Hour)
		s.change(func(*shiftyState) {
			if s.calls != 0 {
				t.Errorf("got %d paid texts without any value, want none", s.calls)
			}
		})

		w.mustPut(t, "n", "new", `"a new value"`, ``)
		time.Sleep(10 * time.Minute)
		s.change(func(now *shiftyState) { now.weights = weights(1) })
		time.Sleep(2 * time.Hour)
		if got := s.paid() - shiftyValues; got != 2 {
			t.Errorf("the new value was embedded %d times, want once by each model", got)
		}
	})
}

// Values for whose vectors an earlier release had no space aren't paid for again while there is none.
func TestStore_Connected_oldWithoutSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const values, wide = 200, 8000 // 32 KB each, for which there are 4 MiB
		c := &clever{wide: wide}
		w := newConnected(t, &letters{model: "letters"}, c, 2000)
		vector := append([]float32{1, 1, 1}, make([]float32, wide-3)...)
		for i := range values {
			w.mustPut(t, "n", fmt.Sprint(i), `1`, ``)
			if err := w.memory.PutOldVector(t.Context(), "tnt_a", "n", fmt.Sprint(i), "far/one", vector); err != nil {
				t.Fatal(err)
			}
		}

		c.set("far/one", nil)
		w.store.Start()
		time.Sleep(10 * time.Minute)

		if got := w.status(t); c.embedded() > 1 || got.Refused == 0 || got.Pending > 0 {
			t.Errorf("got %d paid texts, %d refused and %d pending, want only a sample", c.embedded(), got.Refused, got.Pending)
		}
	})
}

// A value that can't serve as a sample doesn't hide that an earlier release's vectors are of another model.
func TestStore_Connected_oldLongValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &shifty{}
		w := newConnected(t, &letters{model: "letters"}, s, 1<<20)
		for key, text := range map[string]string{"a": strings.Repeat("long ", 4000), "b": "short"} {
			w.mustPut(t, "n", key, `"`+text+`"`, ``)
			if err := w.memory.PutOldVector(t.Context(), "tnt_a", "n", key, shiftyName, shiftyVector(text, 0)); err != nil {
				t.Fatal(err)
			}
		}

		s.now.weights = weights(1)
		s.set(shiftyName, nil)
		w.store.Start()
		time.Sleep(10 * time.Minute)

		found, _, err := w.memory.Search(t.Context(), storage.Read{}, by("tnt_a").Auth, "n", memory.Query{Query: "short", Mode: memory.Vector})
		if err != nil || found.Results[0].Score < 0.99 {
			t.Errorf("got the score %v (%v) for a value's own text, want 1", found.Results[0].Score, err)
		}
	})
}

// A lower input limit isn't mistaken for another model.
func TestStore_Connected_oldValueNowTooLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hooked{before: func(_ context.Context, r memory.EmbedRequest) error {
			if len(r.Texts[0]) > 600 {
				return model.TooLong(fault.Invalid("input", "The text is too long."))
			}
			return nil
		}}
		w := newConnected(t, &letters{model: "letters"}, h, 1<<20)
		for key, text := range map[string]string{"a": strings.Repeat("value ", 150) + "end", "b": "short value"} {
			w.mustPut(t, "n", key, `"`+text+`"`, ``)
			if err := w.memory.PutOldVector(t.Context(), "tnt_a", "n", key, shiftyName, shiftyVector(text, 0)); err != nil {
				t.Fatal(err)
			}
		}

		h.set(shiftyName, nil)
		w.store.Start()
		time.Sleep(10 * time.Minute)

		if got := h.paid(); got != 1 {
			t.Errorf("got %d paid texts, want only the sample", got)
		}
	})
}

// The parts of a long value are paid for once, although a rate limit interrupts them.
func TestStore_Connected_partsUnderRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const values, words, longest = 5, 1000, 600
		calls := rate.NewLimiter(rate.Every(6*time.Second), 10)
		var paidWords atomic.Int64

		h := &hooked{before: func(_ context.Context, r memory.EmbedRequest) error {
			if slices.ContainsFunc(r.Texts, func(text string) bool { return len(text) > longest }) {
				return model.TooLong(fault.Invalid("input", "The text is too long."))
			}
			if !calls.Allow() {
				return fault.New(fault.Unavailable, "Too many requests.")
			}
			paidWords.Add(int64(strings.Count(strings.Join(r.Texts, " "), "word")))
			return nil
		}}
		h.set(shiftyName, nil)
		w := newConnected(t, &letters{model: "letters"}, h, 1<<20)
		w.store.Start()

		for i := range values {
			var text strings.Builder
			for k := range words {
				fmt.Fprintf(&text, "word%d ", i*words+k)
			}
			w.mustPut(t, "n", fmt.Sprint(i), `"`+text.String()+`"`, ``)
		}
		time.Sleep(5 * time.Hour)

		if got := w.status(t); got.Embedded != values || paidWords.Load() != values*words {
			t.Errorf("got %+v and %d paid words, want all embedded and %d", got, paidWords.Load(), values*words)
		}
	})
}

// No piece of a secret at the cut is sent, also if the text before it becomes much shorter.
func TestStore_Connected_secretAtCut(t *testing.T) {
	const secret, room = "SECRET-0123456789", 16<<10 - 10

	for name, unit := range map[string]string{"plain": "lamp ", "decomposed": norm.NFD.String("한국 "), "blank": " "} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &hooked{before: func(_ context.Context, r memory.EmbedRequest) error {
					if text := r.Texts[0]; strings.Contains(text, "SEC") {
						t.Errorf("the model got %q, want no piece of the secret", text[strings.Index(text, "SEC"):])
					}
					return nil
				}}
				h.now.redacted = secret
				h.set(shiftyName, nil)
				w := newConnected(t, &letters{model: "letters"}, h, 1<<20)
				w.store.Start()

				before := strings.Repeat(" ", room%len(unit)) + strings.Repeat(unit, room/len(unit))
				w.mustPut(t, "n", "a", `"`+before+secret+` and more"`, ``)
				time.Sleep(time.Minute)

				if got := w.status(t); got.Pending > 0 {
					t.Errorf("got %+v, want nothing pending", got)
				}
			})
		})
	}
}

// twoServers gives tenants one of two models, by the last digit of their ids.
type twoServers struct{ hooked }

func (*twoServers) Model(_ context.Context, tenantID, _ string) (string, error) {
	return fmt.Sprintf("far%d/m", tenantID[len(tenantID)-1]%2), nil
}

// The leader waits for a server that hangs once, and not once for each of its tenants, also if there are two.
func TestStore_Connected_twoSilentServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tenants []string
		for i := range 20 {
			tenants = append(tenants, fmt.Sprint("tnt_", i))
		}

		var hangs atomic.Bool
		var mu sync.Mutex
		probedAt := map[string][]time.Time{} // by model
		s := &twoServers{hooked{before: func(ctx context.Context, r memory.EmbedRequest) error {
			if !hangs.Load() {
				return nil
			}

			mu.Lock()
			probedAt[r.Model] = append(probedAt[r.Model], time.Now())
			mu.Unlock()

			<-ctx.Done()
			return fault.New(fault.Timeout, "No answer.")
		}}}
		s.set("any", nil)
		w := newConnected(t, &letters{model: "letters"}, s, 1<<20, tenants...)
		w.store.Start()
		for _, tenantID := range tenants {
			write := memory.Write{Namespace: "n", Key: "k", Value: []byte(`"a dog"`)}
			if _, _, _, err := w.memory.Put(t.Context(), by(tenantID), write); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Minute)

		hangs.Store(true)
		time.Sleep(65 * time.Minute)

		mu.Lock()
		defer mu.Unlock()
		if len(probedAt) != 2 {
			t.Fatalf("got probes of %d servers, want 2", len(probedAt))
		}

		const least = 90 * time.Second // a probe's timeout, and then a minute for the other work
		for model, times := range probedAt {
			for i := 1; i < len(times); i++ {
				if gap := times[i].Sub(times[i-1]); gap < least {
					t.Errorf("%s: got two probes within %v, want at least %v", model, gap, least)
				}
			}
		}
	})
}
