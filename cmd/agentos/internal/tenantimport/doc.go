// Package tenantimport is the command "agentos tenants import", which merges chosen records of a
// tenant's export into a tenant.
//
// It is a client of the API, with a key of the tenant's administrator, so rights, validation, quotas,
// sealing, embedding and auditing apply as usual. Copying stored keys instead would revive revoked API
// keys, repeat approved tool calls, and discard newer work.
//
// Everything is read and planned before the first write. Every write is conditional, and an equal
// record is never written, so repeating the command resumes it. Memory is streamed twice, first to
// check and count it, and to hash the passages of loaded files, which are imported or kept as a whole.
// Definitions go through the planner of package apply.
package tenantimport
