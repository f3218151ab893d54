// Package trace sends what runs have done to a collector, as traces of OpenTelemetry.
//
// Spans are computed from the committed journal, after the fact: a run outlives the processes that work on it, and a span in memory doesn't. Their ids
// follow from the journal too, so a run that several workers had, or that was delivered twice, has each span once. The trace context that came with
// the request connects a run to its caller, to the runs that it called, and to those at other organisations. Package feed says which runs are to be
// delivered; nothing waits for the collector.
package trace
