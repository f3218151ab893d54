package backup

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/storage"
)

// progressInterval is how often the leader stores the progress of a backup, so that every node can show it.
const progressInterval = 2 * time.Second

// The phases of a backup.
const (
	PhasePreparing = "preparing"
	PhaseFiles     = "copying_files"
	PhaseWriting   = "writing"
	PhaseVerifying = "verifying"
)

// Progress says how far a backup has come in its current phase.
type Progress struct {
	Phase      string `json:"phase"`
	Bytes      int64  `json:"bytes"`
	TotalBytes int64  `json:"total_bytes"`
}

type progressArgs struct {
	Target   string   `json:"target"`
	Place    string   `json:"place"`
	Progress Progress `json:"progress"`
}

func (c *Commands) evalProgress(tx storage.Tx, a progressArgs) (none struct{}, err error) {
	t, err := c.getAt(tx, a.Target, a.Place)
	if t == nil {
		return none, err
	}
	t.Progress = &a.Progress
	return none, c.table.Set(tx, "", t)
}

// A tracker holds the progress that hasn't been stored yet.
type tracker struct{ pending atomic.Pointer[Progress] }

func (p *tracker) set(phase string, done, total int64) {
	p.pending.Store(&Progress{phase, done, total})
}

// reader counts what is read from r, and fails once ctx has ended.
func (p *tracker) reader(ctx context.Context, phase string, r io.Reader, total int64) io.Reader {
	var done int64
	return readerFunc(func(b []byte) (int, error) {
		if err := context.Cause(ctx); err != nil {
			return 0, err
		}
		n, err := r.Read(b)
		done += int64(n)
		p.set(phase, done, total)
		return n, err
	})
}

type readerFunc func([]byte) (int, error)

// Read implements io.Reader.
func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// track stores a target's progress until stop is called.
func (t *Targets) track(ctx context.Context, v *Target) (p *tracker, stop func()) {
	p = new(tracker)
	p.set(PhasePreparing, 0, 0)
	ticking, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for retry.Wait(ticking, nil, progressInterval) {
			if now := p.pending.Swap(nil); now != nil {
				_, _, _ = t.o.Commands.progress.Do(ctx, t.o.Store, "", progressArgs{v.Name, v.place(), *now})
			}
		}
	})
	return p, func() { cancel(); wg.Wait() }
}
