// Package receipt defines what two organisations sign to settle the runs that one executed for the
// other: lines, pages, countersignatures and statements. It also verifies receipts and exports
// offline. It uses neither the store nor the network; package ledger keeps and exchanges the pages.
package receipt
