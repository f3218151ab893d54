// Package toolqueue hands the calls of runs to tool workers, and takes them back from workers that
// fall silent.
//
// A call is with one worker at a time, and is handed out again only if its tool may be repeated. The
// run's rights are checked before a call that has waited is handed out.
//
// It doesn't know what a tool does, or how a worker is connected. See DESIGN.md.
package toolqueue
