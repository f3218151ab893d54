// Package trend counts ended runs by hour and day, so that a report's cost doesn't grow with their number.
//
// The command that ends a run adds it to rows of its tenant, by agent and buyer, and to rows of the
// cluster, which name nobody. Money isn't counted here: reports take it from the usage records, so
// that they agree with usage reports after corrections.
//
// The rows need no store version. Earlier releases ignore them, and delete a tenant's with its prefix.
package trend
