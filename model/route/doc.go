// Package route decides which backend serves a call. The decision is a pure function of the request, the tenant's
// entitlements, the configured tiers, the models that the backends serve, and the backends' health. It includes its
// reasons, so models:explain can show what a call would do. Health is derived from previous calls: a circuit
// and the Retry-After of each backend and of each model, and the latency of the models.
package route
