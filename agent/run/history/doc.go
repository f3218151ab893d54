// Package history turns journals into the messages that a model gets: those of a run, and of the
// earlier turns of its conversation.
//
// A history is computed from the journals whenever it is needed, and never stored. It leaves out the
// turns that the run's policy context doesn't cover.
//
// It only reads, and doesn't know how runs are created or leased. See DESIGN.md.
package history
