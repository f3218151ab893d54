package a2a

import "context"

type sharedErrorsKey struct{}

// WithSharedErrors marks the context of a call whose errors a partner can read in full.
func WithSharedErrors(ctx context.Context) context.Context {
	return context.WithValue(ctx, sharedErrorsKey{}, true)
}

// SharesErrors reports whether ctx comes from WithSharedErrors.
func SharesErrors(ctx context.Context) bool { return ctx.Value(sharedErrorsKey{}) != nil }
