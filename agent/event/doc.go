// Package event encodes the events of a run's journal, and notifies the readers that follow a run of new events.
//
// An event is stored as its envelope (AppendEnvelope), or in a Pack, which always yields the same envelope. These bytes are
// the data of the SSE frame, and what is relayed to other organisations. Scan reads the few fields that other packages
// need from these bytes without building a map.
//
// The Hub connects the store with readers. For each run that is being followed, it keeps a short log of ready SSE
// frames, fed by the store's watch. A Cursor is a position in that log. A cursor that has fallen behind the log reads
// from the store, so a slow reader loses nothing and does not slow down the writer.
package event
