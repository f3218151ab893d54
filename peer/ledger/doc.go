// Package ledger keeps the signed record of the runs between two organisations.
//
// The executor's leader puts the lines of ended runs on pages. The origin's leader fetches them,
// compares each line with its own, and countersigns each page with the lines that it disputes.
// Both sides keep running sums, from which the monthly statement follows. No run waits for any of
// this. Package receipt defines the signed bytes; DESIGN.md explains the protocol.
package ledger
