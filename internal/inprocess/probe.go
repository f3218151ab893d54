package inprocess

import "context"

type probeKey struct{}

// Probe returns a context for a request that asks whether something exists. The handler doesn't audit the
// answer "not found" as a refusal. No request from the network can have such a context.
func Probe(ctx context.Context) context.Context { return context.WithValue(ctx, probeKey{}, true) }

// IsProbe reports whether a context derives from Probe.
func IsProbe(ctx context.Context) bool { return ctx.Value(probeKey{}) != nil }
