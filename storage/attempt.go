package storage

import (
	"fmt"
	"runtime/debug"
)

// Attempt calls do, which is a part of a command's evaluation and writes to tx. If do fails or panics, its writes are undone, and
// the command can go on with the rest. With it, a command that handles many items is not held up by a single one that can't be
// read. tx must be the transaction that the evaluation function received.
func Attempt(tx Tx, do func() error) (err error) {
	g, ok := tx.(*Group)
	if !ok {
		return do()
	}
	if g.failure != nil {
		return g.failure
	}
	before := mark{undo: len(g.undo), bytes: g.bytes}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("storage: a part of a command panicked: %v\n%s", p, debug.Stack())
		}
		if g.failure != nil { // a refused write is the cause of whatever went wrong after it
			err = g.failure
		}
		if err != nil {
			g.rollback(before)
		}
	}()
	return do()
}
