// Package tenants has the commands tenants, keys, issuers and audit. A key's secret is output once, and
// an export appears only when it is complete. The package knows nothing of how tenants are stored.
package tenants
