package index

import (
	"errors"
	"syscall"
	"time"
)

// Limits are the sizes and times of indexing. Only tests use others than DefaultLimits.
type Limits struct {
	// Small is how many bytes of records get no file. Each search analyzes them.
	Small int
	// Recent is how many bytes of changed records a search analyzes itself instead of waiting. More than
	// that also make a namespace large enough to be indexed before its first search.
	Recent int
	// Behind replaces Recent once a search has waited, or while no file can be written. Without it,
	// steady writes could keep a search waiting.
	Behind int
	// Segment is the weight at which a segment is full.
	Segment int
	// Keys is how many records one step compares, and how many may be pending before that pauses.
	Keys int

	// Delay lets changes accumulate, and is the pause after a failure.
	Delay time.Duration
	// Purge is how long a file may keep a deleted document among live ones.
	Purge time.Duration
	// Patience is how long a search waits for a step whose records it may analyze itself.
	Patience time.Duration
	// Wait is how long a search waits for its index.
	Wait time.Duration
}

// DefaultLimits returns the limits of a node.
func DefaultLimits() Limits {
	return Limits{
		Small: 8 << 10, Recent: 256 << 10, Behind: 2 << 20, Segment: 32 << 20, Keys: 1 << 15,
		Delay: 5 * time.Second, Purge: time.Hour, Patience: 200 * time.Millisecond, Wait: 20 * time.Second,
	}
}

// lacksResources reports whether an error is the process's, and says nothing about a file.
func lacksResources(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOMEM)
}
