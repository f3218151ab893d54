// Package offerhealth decides which of this cluster's offers are unavailable, which means that a buyer's
// runs would probably fail. It judges by grants, budgets, definitions, and the latest runs and model calls.
//
// What an input may have caused counts only for the buyer that sent it, so that one buyer can't mark an
// offer for another.
package offerhealth
