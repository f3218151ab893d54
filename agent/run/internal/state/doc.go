// Package state is the state machine of a run: its keys and stored records, and the transitions that
// commands are made of.
//
// A command changes a run through Update, or calls State.Save itself. Events are written only by
// State.Append, or copied from a peer. Every wait ends in State.Wake, and every end goes through
// State.Finish, which releases all that the run holds in the same transaction.
//
// It defines no command and starts no task. It doesn't know who asks for a change, or how a run is
// placed or sent to a peer. See DESIGN.md.
package state
