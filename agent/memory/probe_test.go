package memory_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/storage"
)

// shifty is a connected model whose server and ruleset change, while its name stays.
type shifty struct {
	clever
	lock sync.Mutex
	now  shiftyState
	// calls counts the vectors that it has returned, and values those that weren't for probes.
	calls, values int
}

type shiftyState struct {
	weights      func(call int) uint64 // nil for 0
	noise        float64               // in proportion to the vector
	zeros        bool
	redacted     string
	rulesChanged time.Time
	putAt        time.Time
}

const shiftyName = "far/m"

func weights(n uint64) func(int) uint64 { return func(int) uint64 { return n } }

func shiftyVector(text string, weights uint64) (v []float32) {
	random := rand.New(rand.NewPCG(xxhash.Sum64String(text), weights))
	for range 128 {
		v = append(v, float32(random.NormFloat64()))
	}

	return v
}

func (s *shifty) change(do func(*shiftyState)) {
	s.lock.Lock()
	defer s.lock.Unlock()

	do(&s.now)
}

func (s *shifty) state() (now shiftyState) {
	s.change(func(state *shiftyState) { now = *state })

	return now
}

func (s *shifty) paid() (values int) {
	s.change(func(*shiftyState) { values = s.values })

	return values
}

func (s *shifty) Redact(_ context.Context, _, text string) (string, error) {
	if word := s.state().redacted; word != "" {
		text = strings.ReplaceAll(text, word, "[X]")
	}

	return text, nil
}

func (s *shifty) RulesChangedAt(context.Context, string) (time.Time, error) {
	return s.state().rulesChanged, nil
}

func (s *shifty) PutAt(string) time.Time { return s.state().putAt }

func (s *shifty) Embed(ctx context.Context, r memory.EmbedRequest) (vectors [][]float32, err error) {
	for _, text := range r.Texts {
		text, _ = s.Redact(ctx, "", text)
		s.change(func(now *shiftyState) { vectors = append(vectors, s.vector(now, text)) })
	}

	return vectors, nil
}

func (s *shifty) vector(now *shiftyState, text string) []float32 {
	s.calls++
	if strings.Contains(text, "value") {
		s.values++
	}
	if now.zeros {
		return make([]float32, 128)
	}

	v := shiftyVector(text, 0)
	if now.weights != nil {
		v = shiftyVector(text, now.weights(s.calls))
	}
	for i, x := range shiftyVector("noise", uint64(s.calls)) {
		v[i] += x * float32(now.noise)
	}

	return v
}

const shiftyValues = 40

// newShifty returns a store that isn't started, with values that have no vectors of the model yet.
func newShifty(t *testing.T) (*world, *shifty) {
	s := &shifty{}
	w := newConnected(t, &letters{model: "letters"}, s, 1<<20)
	for i := range shiftyValues {
		w.mustPut(t, "n", fmt.Sprint(i), fmt.Sprintf(`"a value %d"`, i), ``)
	}
	s.set(shiftyName, nil)

	return w, s
}

func (w *world) status(t *testing.T) memory.Status {
	t.Helper()
	status, _, err := w.memory.Status(t.Context(), storage.Read{}, "tnt_a", "n")
	if err != nil {
		t.Fatal(err)
	}

	return status
}

// The hourly check embeds values again for another model, and for nothing else.
func TestStore_Connected_check(t *testing.T) {
	eachHour := func(int) uint64 { return uint64(time.Now().Add(30*time.Minute).Unix() / 3600) }

	for name, c := range map[string]struct {
		before, after shiftyState
		again         int // times that all values are embedded again within 20 hours
	}{
		"unchanged":           {},
		"another model":       {after: shiftyState{weights: weights(1)}, again: 1},
		"another ruleset":     {after: shiftyState{redacted: "a "}},
		"ruleset and model":   {after: shiftyState{redacted: "1", weights: weights(1)}, again: 1},
		"slightly noisy":      {before: shiftyState{noise: 0.33}, after: shiftyState{noise: 0.33}},
		"very noisy":          {before: shiftyState{noise: 2}, after: shiftyState{noise: 2}},
		"noisy, and replaced": {before: shiftyState{noise: 0.33}, after: shiftyState{noise: 0.33, weights: weights(1)}, again: 1},
		"two models in turn":  {after: shiftyState{weights: func(call int) uint64 { return uint64(call % 2) }}},
		"new every hour":      {after: shiftyState{weights: eachHour}, again: 1},
		"zeros":               {after: shiftyState{zeros: true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, s := newShifty(t)
				s.now = c.before
				w.store.Start()
				time.Sleep(10 * time.Minute)

				s.change(func(now *shiftyState) { *now = c.after })
				time.Sleep(20 * time.Hour)

				got := s.paid()
				status := w.status(t)
				if want := shiftyValues * (1 + c.again); got != want || status.Embedded != shiftyValues {
					t.Errorf("got %d paid values and %+v, want %d and all embedded", got, status, want)
				}
			})
		})
	}
}

// A changed ruleset doesn't hide a later change of the model.
func TestStore_Connected_checkAfterRuleset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := newShifty(t)
		w.store.Start()

		for i, next := range []shiftyState{{}, {redacted: "a "}, {redacted: "a ", weights: weights(1)}} {
			next.putAt = time.Now()
			s.change(func(now *shiftyState) { *now = next })
			w.memory.BackendsChanged()
			time.Sleep(10 * time.Second)

			if got, want := s.paid(), shiftyValues*(1+i/2); got != want {
				t.Errorf("after put %d: got %d paid values, want %d", i, got, want)
			}
		}
	})
}

// A model that returns zeros embeds nothing, costs little, and is used once it works.
func TestStore_Connected_zeros(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, s := newShifty(t)
		s.now.zeros = true
		w.store.Start()

		time.Sleep(10 * time.Hour)
		if got := w.status(t); got.Pending != shiftyValues || !strings.Contains(got.LastError, "zeros") || s.paid() > 20*32 {
			t.Errorf("got %+v and %d paid values, want all pending, the cause, and about one batch an hour", got, s.paid())
		}

		s.change(func(now *shiftyState) { now.zeros = false })
		time.Sleep(2 * time.Hour)
		if got := w.status(t); got.Embedded != shiftyValues || got.LastError != "" {
			t.Errorf("got %+v, want all embedded and no error", got)
		}
	})
}

// The refusals and zeros of an earlier release are embedded once more. Its other vectors are kept,
// unless one of them, whose text can't have changed, is of another model.
func TestStore_Connected_oldVectors(t *testing.T) {
	const useless, sample = 2, 1

	for name, c := range map[string]struct {
		now  shiftyState
		want int // paid values
	}{
		"same model":      {want: useless + sample},
		"another model":   {now: shiftyState{weights: weights(1)}, want: shiftyValues + sample + 3},
		"another ruleset": {now: shiftyState{redacted: "a ", rulesChanged: time.Now()}, want: useless},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, s := newShifty(t)
				for i := range shiftyValues {
					vector := shiftyVector(fmt.Sprint("a value ", i), 0)
					if i < useless {
						vector = make([]float32, 128*i)
					}
					if err := w.memory.PutOldVector(t.Context(), "tnt_a", "n", fmt.Sprint(i), shiftyName, vector); err != nil {
						t.Fatal(err)
					}
				}

				s.now = c.now
				w.store.Start()
				time.Sleep(5 * time.Hour)

				if got := w.status(t); got.Embedded != shiftyValues || s.paid() != c.want {
					t.Errorf("got %+v and %d paid values, want all embedded and %d", got, s.paid(), c.want)
				}
			})
		})
	}
}
