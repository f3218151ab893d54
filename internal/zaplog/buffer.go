package zaplog

import (
	"bytes"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// bufferBytes is how much of the log may wait for its reader.
	bufferBytes = 1 << 20
	// syncTimeout is how long Sync waits for the reader.
	syncTimeout = 2 * time.Second
)

// Buffer decouples a logger from its output: Write never blocks and never fails. Lines that don't fit
// into the buffer, or that the output refuses, are dropped and counted. It is safe for concurrent use.
//
// Its goroutine runs only while there are lines to write. A write can't be interrupted, so that
// goroutine stays for as long as the output blocks.
type Buffer struct {
	out     io.Writer
	resumed func(dropped int64)
	dropped atomic.Int64

	mu      sync.Mutex
	pending []byte
	drained chan struct{} // closed when the goroutine ends; nil while there is none

	// Used by the goroutine only.
	reported int64 // the dropped lines that resumed has been told of
	torn     bool  // the output ends within a line
}

// NewBuffer returns a Buffer that writes to out. When out accepts lines again after some were dropped,
// resumed is called with their number; it may log.
func NewBuffer(out io.Writer, resumed func(dropped int64)) *Buffer {
	return &Buffer{out: out, resumed: resumed}
}

// Write implements io.Writer. p is one line.
func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.pending) >= bufferBytes {
		b.dropped.Add(1)
		return len(p), nil
	}
	b.pending = append(b.pending, p...)
	if b.drained == nil {
		b.drained = make(chan struct{})
		go b.drain()
	}
	return len(p), nil
}

// Sync waits until all lines are written, at most for two seconds. zap.Logger.Sync calls it.
func (b *Buffer) Sync() error {
	b.mu.Lock()
	drained := b.drained
	b.mu.Unlock()
	if drained != nil {
		select {
		case <-drained:
		case <-time.After(syncTimeout):
		}
	}
	return nil
}

// Dropped returns how many lines have been dropped so far.
func (b *Buffer) Dropped() int64 { return b.dropped.Load() }

func (b *Buffer) drain() {
	for lines := b.take(); lines != nil; lines = b.take() {
		if b.torn {
			_, err := io.WriteString(b.out, "\n")
			b.torn = err != nil
		}
		if n, err := b.out.Write(lines); err != nil {
			b.dropped.Add(int64(bytes.Count(lines[n:], []byte("\n"))))
			b.torn = b.torn || n > 0 && lines[n-1] != '\n'
		} else if dropped := b.Dropped(); dropped > b.reported {
			b.resumed(dropped - b.reported)
			b.reported = dropped
		}
	}
}

// take returns the pending lines. If there are none, the goroutine has to end.
func (b *Buffer) take() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	lines := b.pending
	if b.pending = nil; lines == nil {
		close(b.drained)
		b.drained = nil
	}
	return lines
}
