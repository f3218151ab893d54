// Package tenancy identifies callers and their permissions: tenants, principals, roles, scopes and API keys. Its
// subpackages enforce limits (quota), record actions (audit) and remove expired records (sweep).
//
// Every function that reads or writes a tenant's data takes the tenant as an argument, and treats the data of other
// tenants as nonexistent. DESIGN.md gives the reasons for the design.
package tenancy
