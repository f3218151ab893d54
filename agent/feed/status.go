package feed

import (
	"slices"
	"time"

	"github.com/nexixai/agentos/storage"
)

// The status counts at most maxCounted refused runs, and names the first maxNamed of them.
const (
	maxCounted = 10_000
	maxNamed   = 10
)

// The values of Status.Backfill.
const (
	BackfillOff      = "off"
	BackfillWaiting  = "waiting"
	BackfillRunning  = "running"
	BackfillComplete = "complete"
)

// Failure is a failed delivery.
type Failure struct {
	Message string    `json:"message"`
	Time    time.Time `json:"time"`
	// Resolved says that a later attempt has succeeded.
	Resolved bool `json:"resolved"`
}

// Report is what one member knows about the archive beyond the store.
type Report struct {
	Settings Settings `json:"settings"`
	// Only the leader sets HeldRuns and LastError.
	HeldRuns  int64    `json:"held_runs,omitempty"`
	LastError *Failure `json:"last_error,omitempty"`
}

// Status describes the archive; see the contract, section "PostgreSQL copy".
type Status struct {
	Backfill       string    `json:"backfill"`
	BackfilledRuns int64     `json:"backfilled_runs"`
	Content        bool      `json:"content"`
	Backlog        int64     `json:"backlog"`
	LagMS          int64     `json:"lag_ms"`
	HeldRuns       int64     `json:"held_runs"`
	RefusedRuns    int       `json:"refused_runs"`
	Refused        []Refusal `json:"refused"`
	RunsMissing    bool      `json:"runs_missing,omitempty"`
	LastError      *Failure  `json:"last_error,omitempty"`
}

// ReadStatus returns the status of the archive, given the leader's report. It returns nil if neither
// the store nor the leader has the receiver.
func ReadStatus(r storage.Reader, receiver string, leader *Report) (*Status, error) {
	stored, err := readReceiver(r, receiver)
	absent := stored.Name == "" && leader == nil
	if err != nil || absent {
		return nil, err
	}

	s := &Status{Backfill: BackfillOff, Content: stored.Content, Refused: []Refusal{}}
	if leader != nil {
		inherited := stored.Backfill && stored.Content
		s.Content = leader.Settings.Content || inherited
		s.HeldRuns = leader.HeldRuns
		s.LastError = leader.LastError
		if leader.Settings.Backfill {
			s.Backfill = BackfillWaiting
		}
	}

	var lag time.Duration
	if s.Backlog, lag, err = readBacklog(r, receiver); err != nil {
		return nil, err
	}
	s.LagMS = lag.Milliseconds()

	b, err := ReadBackfill(r)
	if err != nil || b == nil {
		return s, err
	}
	s.BackfilledRuns = b.Scanned
	s.Backfill = BackfillRunning
	restarts := s.Content && !stored.Content
	if b.Cursor.Done && !restarts {
		s.Backfill = BackfillComplete
	}

	missing, err := listDeleted(r, missingKeys, 1)
	if err != nil {
		return s, err
	}
	s.RunsMissing = len(missing) > 0

	refused, err := listRefusals(r, storage.Prefix(refusedKeys), maxCounted)
	s.RefusedRuns = len(refused)
	s.Refused = refused[:min(len(refused), maxNamed)]
	return s, err
}

// readBacklog returns how many entries wait for a receiver, and how long the oldest entry has been due.
func readBacklog(r storage.Reader, receiver string) (entries int64, lag time.Duration, err error) {
	entries, err = Count(r, receiver)
	if err != nil || entries == 0 {
		return 0, 0, err
	}
	oldest, err := Oldest(r, receiver)
	if !oldest.IsZero() {
		lag = max(time.Since(oldest), 0)
	}
	return entries, lag, err
}

// LastFailure returns the last failed delivery to a receiver in this node's leadership, or nil.
func (s *Service) LastFailure(receiver string) *Failure {
	return s.deliveries[receiver].lastFailure.Load()
}

// recordOutcome updates the last failure after a pass.
func (d *delivery) recordOutcome(err error) {
	if err != nil {
		d.lastFailure.Store(&Failure{Message: err.Error(), Time: time.Now().UTC()})
		return
	}
	if last := d.lastFailure.Load(); last != nil && !last.Resolved {
		d.lastFailure.Store(&Failure{Message: last.Message, Time: last.Time, Resolved: true})
	}
}

// HasArchive reports whether the cluster copies its runs to an archive.
func (s *Service) HasArchive(r storage.Reader) (bool, error) {
	for _, t := range s.o.Targets { // the leader may not have registered them yet
		if t.Holds {
			return true, nil
		}
	}

	list, err := readReceivers(r)
	return slices.ContainsFunc(list, func(o registered) bool { return o.Holds }), err
}
