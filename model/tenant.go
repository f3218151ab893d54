package model

import "context"

type tenantKey struct{}

// WithTenant returns a context for a provider call that is made for the given tenant.
func WithTenant(ctx context.Context, tenantID string) context.Context {
	return context.WithValue(ctx, tenantKey{}, tenantID)
}

// TenantOf returns the tenant for which the gateway calls a provider, or "" if there is none.
// A provider that keeps state between calls uses it to keep tenants apart.
func TenantOf(ctx context.Context) string {
	tenantID, _ := ctx.Value(tenantKey{}).(string)
	return tenantID
}
