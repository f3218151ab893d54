package gossip

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/retry"
)

const (
	seekMin = time.Second
	seekMax = 2 * time.Minute
)

// seek dials seeds and last known members that are not in the pool, until ctx is done. While nobody answers, it does so less and
// less often.
func (p *Pool) seek(ctx context.Context) {
	wait := seekMin
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
			wait = seekMin
		case <-timer.C:
		}
		missing, list := p.missing(), p.current()
		if len(missing) == 0 || list == nil {
			wait = seekMax
		} else if n, err := list.Join(missing); n > 0 {
			wait = seekMin
		} else {
			p.log.Debug("failed to reach any gossip address",
				zap.Strings("addresses", missing), zap.Error(err), zap.Duration("next_try", wait))
		}
		timer.Reset(wait)
		wait = min(2*wait, seekMax)
	}
}

// missing lists the addresses to dial: those of seeds and dead members that no live member uses.
func (p *Pool) missing() []string {
	var want []string
	if p.o.Seeds != nil {
		want = slices.Clone(p.o.Seeds()) // cloned because it is modified below
	}
	here := make(map[string]bool)
	p.mu.Lock()
	for _, m := range p.known {
		switch m.State {
		case Alive:
			here[m.Addr] = true
		case Dead:
			if p.expected(m.Name) {
				want = append(want, m.Addr)
			}
		}
	}
	p.mu.Unlock()
	slices.Sort(want)
	want = slices.Compact(want)
	return slices.DeleteFunc(want, func(a string) bool { return a == "" || here[a] })
}

// Seek makes the pool look for missing members immediately, for example after a seed has become known.
func (p *Pool) Seek() {
	retry.Signal(p.wake)
}
