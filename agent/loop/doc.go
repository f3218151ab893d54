// Package loop runs agents: it asks the model, executes the tool calls the model requests, and repeats until there is
// an answer.
//
// It has two parts. State is a pure core. It is computed from a run's journal; State.Step takes the latest result and
// returns the next action as data. Runtime is a thin layer that performs the actions: it loads a leased run, appends to
// its journal, asks the model, calls tools, waits, and reports the results to the core. The core contains all logic for
// order, limits, retries and resumption, so a test can stop a run between any two appends. See DESIGN.md.
//
// The journal comes from package agent/run, and new events are written back to it: each effect once before it starts,
// and again when its outcome is known. The package notifies nobody directly; readers follow the journal.
package loop
