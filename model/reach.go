package model

import (
	"context"
	"slices"
	"sync"

	"github.com/nexixai/agentos/internal/sending"
)

// Unreachable returns the backends to which this node has no connection now, or that don't respond before
// ctx ends. It asks only the suspects, and the backends that it couldn't reach for their lists of models.
func (g *Gateway) Unreachable(ctx context.Context, suspects []string) []string {
	entries := slices.DeleteFunc(g.catalog.current().remote(nil), func(e *entry) bool {
		return !slices.Contains(suspects, e.Provider.Name()) && !g.catalog.listUnreachable(e)
	})

	names := make([]string, len(entries))
	var wg sync.WaitGroup
	for i, e := range entries {
		wg.Go(func() {
			err := e.Provider.Health(ctx)
			silent := err != nil && ctx.Err() != nil
			if silent || sending.Unreachable(err) {
				names[i] = e.Provider.Name()
			}
		})
	}
	wg.Wait()

	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// mayHide reports whether ref may be unknown only because this node can't reach a backend. allowed are the
// backends that the caller may use; nil means all.
func (c *catalog) mayHide(ref string, allowed []string) bool {
	return slices.ContainsFunc(c.current().mayServe(ref, allowed), c.listUnreachable)
}

// listUnreachable reports whether the last query of a backend's models had no connection, or hung.
func (c *catalog) listUnreachable(e *entry) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return e.list.hung || sending.Unreachable(e.list.failure)
}
