// Package trend counts ended runs by hour and day, so that a report's cost doesn't grow with their number.
//
// The leader adds runs to rows of their tenants, by agent and buyer, and to rows of the cluster, which
// name nobody. It does so in batches, so that a run's own commits write nothing more; a leader that
// stops loses its last batch. A tenant's money isn't counted here: reports take it from the usage
// records, so that they agree with usage reports after corrections.
package trend
