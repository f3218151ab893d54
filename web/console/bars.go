package console

import (
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// minBar is the width of the shortest bar, in percent. The script has the same.
const minBar = 1

// A span is the view of the template bar: when something went on, relative to the run's creation.
type span struct {
	FromMS, ToMS int64
	Open         bool // it lasts until now, or until the run's end
	// X and Width are percents of the run's duration. The script updates them while the run lasts.
	X, Width float64
}

// spanOf places a bar within the run's duration, which the clock of a partner may exceed.
func spanOf(from, to, total time.Duration, open bool) *span {
	s := &span{FromMS: from.Milliseconds(), ToMS: to.Milliseconds(), Open: open}
	if open {
		to = total
	}
	s.X = min(ui.Percent(float64(from), float64(total)), 100-minBar)
	s.Width = min(max(ui.Percent(float64(to-from), float64(total)), minBar), 100-s.X)
	return s
}

// Span returns the bar of an item, or nil for an instant. That of a call includes its waits.
func (v itemsView) Span(i *item) *span {
	if i.Kind != "model" && i.Kind != "tool" && i.Kind != "hop" {
		return nil
	}
	open := i.Kind == "hop" || i.State == "running" || i.State == "waiting" || i.State == "approved"
	// The events of a short call may be stored together, with one time.
	return spanOf(max(min(i.Since, i.Until-i.Took), 0), i.Until, v.Total, open)
}

// branch is a child run with its bar.
type branch struct {
	*client.ChildRun
	Span     *span
	Took     time.Duration
	Branches []branch
}

// Tree returns the child runs, on the time axis of this run.
func (h runHead) Tree() []branch { return h.branches(h.Children) }

func (h runHead) branches(runs []client.ChildRun) (tree []branch) {
	for i := range runs {
		r := &runs[i]
		b, from := branch{ChildRun: r, Branches: h.branches(r.Children)}, r.CreatedAt.Sub(h.CreatedAt)
		if r.CompletedAt != nil {
			b.Took = r.CompletedAt.Sub(r.CreatedAt)
		}
		b.Span = spanOf(from, from+b.Took, h.Took, r.CompletedAt == nil)
		tree = append(tree, b)
	}
	return tree
}
