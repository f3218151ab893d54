// Package seed provides the seed of randomized tests, so that a test run can be repeated.
package seed

import (
	"hash/fnv"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/form"
)

// Get returns the value of AGENTOS_TEST_SEED and logs it. Without that variable the seed is 1,
// or a fresh one in the full form of the tests (AGENTOS_FAULTS=full).
func Get(tb testing.TB) uint64 {
	tb.Helper()
	seed := uint64(1)
	if text := os.Getenv("AGENTOS_TEST_SEED"); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			tb.Fatalf("AGENTOS_TEST_SEED: %v", err)
		}
	} else if form.Long() {
		seed = rand.Uint64()
	}
	tb.Logf("AGENTOS_TEST_SEED=%d", seed)
	return seed
}

// Rand returns a generator whose sequence depends on the seed and on the name of the test. It is
// safe for concurrent use.
func Rand(tb testing.TB) *rand.Rand {
	tb.Helper()
	name := fnv.New64a()
	name.Write([]byte(tb.Name()))
	return rand.New(&lockedSource{source: rand.NewPCG(Get(tb), name.Sum64())})
}

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
