// Package eligibility decides whether a member's configuration lets it execute the cluster's runs.
//
// Any member may get any run, so one that lacks the seal key or a model backend would fail its share
// of them. Such a member excludes itself: it still replicates, votes and answers the operator, but
// takes no runs and hands over leadership.
//
// A member is excluded only in favour of one that is configured better. If all have the same
// defect, they keep serving what they can, and the defect is only a warning. So is a missing
// backend, unless a majority of the members serves and has it.
package eligibility
