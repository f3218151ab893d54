// Package placeholder restores redacted values in the answers of another organisation.
//
// A run whose route has restore_values leaves with placeholders. Its Table has their values, and is
// stored with the run. The executor's events get the values before they enter the journal, so every
// reader sees them. At the executor, Seller keeps that organisation's own values out of the events
// that the origin reads. See DESIGN.md.
//
// It doesn't know how runs are offered or relayed.
package placeholder
