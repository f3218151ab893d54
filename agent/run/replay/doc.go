// Package replay repeats an ended run with real model calls and without any tool call. Service checks
// that a run can be replayed and creates the replay. A Recording gives the agent loop the results that
// the source's journal has.
//
// A replay is a local run that carries its definition. It joins no conversation, notifies no webhook or
// feed, and is deleted no later than its source. This package knows nothing of federation or of tools.
package replay
