// Package run defines a run: its request, input, progress, calls and placement, and their
// validation.
//
// A run consists of a journal, which is a list of events without gaps, and two small records. Its
// status, counts and sums are the result of one pure function, Progress.Next, applied to the
// journal.
//
// This package neither reads nor writes the store; the packages below it do. DESIGN.md says which of
// them a change belongs to.
package run
