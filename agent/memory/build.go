package memory

import (
	"context"
	"sync"

	"github.com/nexixai/agentos/storage"
)

// defaultBuildStep is how many bytes of values are indexed at a time: about 0.2 s of work for
// Japanese, which is the slowest to index.
const defaultBuildStep = 512 << 10

// builder finishes the indexes that searches have begun, in the background.
type builder struct {
	step int           // bytes
	turn chan struct{} // capacity 1: building takes at most one core

	mu     sync.Mutex
	start  func(work func(context.Context))
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

func newBuilder() *builder {
	ctx, cancel := context.WithCancel(context.Background())
	b := &builder{step: defaultBuildStep, turn: make(chan struct{}, 1), cancel: cancel}
	b.start = func(work func(context.Context)) {
		b.mu.Lock()
		defer b.mu.Unlock()

		if ctx.Err() == nil {
			b.wg.Go(func() { work(ctx) })
		}
	}

	return b
}

// close stops the building and waits for it.
func (b *builder) close() {
	b.mu.Lock()
	b.cancel()
	b.mu.Unlock()

	b.wg.Wait()
}

// finishIndex indexes the rest of a namespace in the background. x must be locked.
func (s *Store) finishIndex(x *namespaceIndex, namespace string) {
	if !s.indexes.beginBuild(x) {
		return
	}

	s.builder.start(func(ctx context.Context) {
		for s.buildStep(ctx, x, namespace) {
		}
	})
}

// buildStep indexes some more values, and reports whether to go on. It leaves an index that must be
// rebuilt, and any error, to the next search.
func (s *Store) buildStep(ctx context.Context, x *namespaceIndex, namespace string) (more bool) {
	select {
	case s.builder.turn <- struct{}{}:
		defer func() { <-s.builder.turn }()
	case <-ctx.Done(): // the Store is closed, so nothing needs to be released
		return false
	}

	select {
	case x.lock <- struct{}{}:
		defer func() { <-x.lock }()
	case <-ctx.Done():
		return false
	}

	if !s.indexes.isInvalid(x) {
		err := s.store.View(ctx, storage.Read{Consistency: storage.Stale}, func(r storage.Snapshot) (err error) {
			f := finder{ctx: ctx, r: r, tenantID: x.tenantID, namespace: namespace}
			more, err = f.catchUp(s.indexes, x, s.builder.step, nil)
			return err
		})
		kept := s.indexes.keepIfRoom(x)
		more = more && kept && err == nil
	}

	if !more {
		x.behind = 0
		s.indexes.endBuild(x)
	}

	return more
}
