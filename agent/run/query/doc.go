// Package query reads and lists runs and their calls, as their tenant or their origin may see them.
//
// Every read is bounded, and a damaged run doesn't hide the others. A withheld journal is reduced
// when the origin reads it, not when it is written: the host's workers resume from the same events,
// and a grant may become stricter during a run. Deltas are dropped, because an answer is known to be
// the final one only when it has ended.
//
// It only reads, and knows no command.
package query
