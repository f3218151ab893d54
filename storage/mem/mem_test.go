package mem_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/storage/storagetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Requirements: A3, Q2.
func TestStore(t *testing.T) {
	storagetest.Run(t, func(tb testing.TB, o storagetest.Options) storagetest.Engine {
		s := mem.New(mem.Options{Registry: o.Registry, Now: o.Now})
		tb.Cleanup(s.Close)
		return storagetest.Engine{
			Store: s,
			Start: func(testing.TB) { s.Start() },
			Close: func(testing.TB) { s.Close() },
		}
	})
}

func TestStore_StaleReadAtIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mem.New(mem.Options{Registry: storage.NewRegistry()})
		defer s.Close()
		s.Start()

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		read := storage.Read{Consistency: storage.Stale, MinIndex: s.Status().Applied + 1}
		err := s.View(ctx, read, func(storage.Snapshot) error { return nil })
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the read to wait for its index", err)
		}
	})
}
