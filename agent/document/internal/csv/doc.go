// Package csv reads tables of separated values. It guesses the separator, and keeps a malformed
// quote from affecting other rows.
package csv
