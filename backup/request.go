package backup

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/nexixai/agentos/storage/replica"
)

// A Request says how a backup treats the files in the file bucket. The zero value asks for a
// self-contained backup, whose stream fails if a file can't be read.
type Request struct {
	// ID goes into the backup's note.
	ID string
	// Files, unless nil, receives the files, and the backup only refers to them.
	Files *FileStore
	// Incomplete, unless nil, lets the backup lack unreadable files. It is then called before the
	// stream ends.
	Incomplete func(*Missing) error
	// Deadline, unless zero, is when the files that haven't been read count as unreadable. Only a
	// backup that has one waits for a bucket that is down from the start.
	Deadline time.Time
	// Progress, unless nil, is told how many bytes have gone to Files.
	Progress func(done, total int64)
}

// Missing describes the files that a backup lacks.
type Missing struct {
	Count int `json:"count"`
	// Files names them as TENANT/FILE; in a Summary, only the first.
	Files []string `json:"files"`
	// Reason is the error of one of them.
	Reason string `json:"reason"`
	// Lost says that their objects are missing or damaged, so that trying again won't help.
	Lost bool `json:"lost,omitempty"`
	// Stored says when each of Files went to the bucket.
	Stored []time.Time `json:"-"`
}

// String names the first files, and the reason.
func (m *Missing) String() string {
	const named = 3
	text := strings.Join(m.Files[:min(len(m.Files), named)], ", ")
	if m.Count > named {
		text += fmt.Sprintf(" and %d more files", m.Count-named)
	}
	return text + " (" + m.Reason + ")"
}

// IncompleteError is the error of a backup that has the whole store, but lacks files.
type IncompleteError struct{ Missing *Missing }

// Error implements error.
func (e *IncompleteError) Error() string {
	return "the backup is incomplete: it lacks " + e.Missing.String()
}

// SummaryKey is the key of the patch value that holds a backup's Summary.
const SummaryKey = "file-bucket/summary"

// A Summary ends a backup of a cluster with a file bucket, and explains the files that it doesn't have.
type Summary struct {
	Missing *Missing `json:"missing,omitempty"`
	// Deleted counts the files that were deleted while the backup was written.
	Deleted int `json:"deleted,omitempty"`
}

// Decode reads the value of SummaryKey.
func (s *Summary) Decode(value []byte) error {
	if err := json.Unmarshal(value, s); err != nil {
		return fmt.Errorf("%w: failed to decode the backup summary: %w", replica.ErrBackup, err)
	}
	return nil
}

// Check reads a backup to its end, verifies its checksums, and returns the files that it lacks, or nil.
// It needs no key.
func Check(backup io.Reader) (*Missing, error) {
	var s Summary
	err := replica.Inspect(backup, func(key string, value []byte) error {
		if key != SummaryKey {
			return nil
		}
		return s.Decode(value)
	})
	return s.Missing, err
}
