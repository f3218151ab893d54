// Package bill computes what the buyer of a priced run owes. The result depends only on the run's
// journal and its contract: the package reads no store and no clock.
package bill
