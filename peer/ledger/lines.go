package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy/drill"
)

const (
	// gather is the time between two passes over the markers, unless they pile up. A page costs a
	// commit and two signatures at each side, however few lines it has.
	gather = time.Second
	// maxMarkers limits one pass, and maxHeld one command that stores own lines.
	maxMarkers = 4 * receipt.MaxLines
	maxHeld    = 500
)

// ownLine is the line of a marker. Line is nil if the marker only has to be cleared.
type ownLine struct {
	Marker *facts.Marker `json:"marker,omitempty"`
	entry
}

// batch is what one pass adds to one ledger.
type batch struct {
	ledger *Ledger
	// paging says that this cluster writes the ledger's pages.
	paging bool
	held   []ownLine
	paged  []ownLine
	// err is why lines were left out. Their markers stay.
	err error
}

// linesPass turns markers into lines. The journals are read and hashed from a snapshot.
func (s *Service) linesPass(ctx context.Context) (time.Duration, error) {
	if wait := time.Until(s.nextLines); wait > 0 {
		return wait, nil
	}
	began := time.Now()
	if wait := s.nextLocal.Sub(began); wait > 0 && s.onlyLocalLines(ctx) {
		s.nextLines = began.Add(min(wait, gather))
		return time.Until(s.nextLines), nil
	}
	var facts []facts.Facts
	var batches map[side]*batch
	err := s.view(ctx, func(r storage.Snapshot) (err error) {
		if facts, s.afterTenant, err = s.o.Commands.runs.PendingFacts(r, s.afterTenant, maxMarkers); err == nil {
			batches = s.sortFacts(r, facts)
		}
		return err
	})
	if err != nil || len(facts) == 0 {
		return leader.Idle, err
	}
	s.nextLocal, s.localMarkers = began.Add(localGather(batches)), map[string]bool{}
	progress := false
	for name, b := range batches {
		progress = s.lines.Try(name.storedID(name.role), func() error { return s.commitBatch(ctx, b) }) || progress
	}
	if len(facts) < receipt.MaxLines || !progress {
		s.nextLines = began.Add(gather)
	}
	return time.Until(s.nextLines), nil
}

// sortFacts groups lines by their ledger. Markers without a line are under the zero Name.
func (s *Service) sortFacts(r storage.Reader, facts []facts.Facts) map[side]*batch {
	batches := map[side]*batch{}
	for i := range facts {
		f := &facts[i]
		line, err := lineOf(f)
		if err != nil { // the marker must not keep its run and its tenant forever
			s.log.Error("failed to create receipt for run", zap.String("tenant_id", f.TenantID), zap.String("run_id", f.RunID),
				zap.Error(err))
			b := cmp.Or(batches[side{}], &batch{})
			batches[side{}], b.held = b, append(b.held, ownLine{Marker: &f.Marker})
			continue
		}
		name := side{Name{PeeringID: f.PeeringID, OriginClusterID: f.OriginClusterID, ExecutorClusterID: f.ExecutorClusterID}, f.Side}
		if batches[name] == nil {
			batches[name] = s.newBatch(r, name.Name, f.Side)
		}
		if b := batches[name]; b.ledger != nil {
			b.err = cmp.Or(b.err, b.add(r, f, line))
		}
	}
	return batches
}

func (s *Service) newBatch(r storage.Reader, name Name, role Role) *batch {
	l, err := latestOrNew(r, name, role, s.now())
	if err != nil {
		return &batch{err: err}
	}
	joins, err := l.joinsStored(r)
	if err != nil {
		return &batch{err: err}
	}
	ours := l.Self.ClusterID == s.o.ClusterID
	if l.IsLocal() { // it continues after a restore, but a drill must not sign a fork of it
		inDrill, err := drill.Active(r)
		if err != nil {
			return &batch{err: err}
		}
		ours = !inDrill
	}
	return &batch{ledger: l, paging: joins && ours && role == Executor && l.State == Open}
}

// add decides what becomes of a line. The origin holds all of its lines until their page comes, and
// the executor those of runs that the origin has not concluded.
func (b *batch) add(r storage.Reader, f *facts.Facts, line *receipt.Line) error {
	own := ownLine{Marker: &f.Marker, entry: entry{Line: line}}
	if f.Side == Origin {
		own.Superseded, own.Unconfirmed, own.Estimate = f.Superseded, f.Unconfirmed, f.Estimate
		own.Ending, own.Purchase, own.Unstarted = f.Ending, f.Purchase, f.Ending != "" && f.StartedMS == 0
		own.InputUnknown = f.InputUnknown
	}
	if f.Repeated {
		own.Line = nil
	}
	if !b.paging {
		b.held = append(b.held, own)
		return nil
	}
	old, err := b.ledger.entry(r, b.ledger.ref(line))
	switch {
	case err != nil:
		return err
	case b.ledger.recovered(r, old, line):
		b.held = append(b.held, own)
	case b.ledger.Rewound:
		if old != nil && old.Line != nil && !f.Repeated {
			return nil // the origin has used the run's id again; the marker waits
		}
		own.Deferred = f.Concluded || f.Repeated
		b.held = append(b.held, own)
	case old != nil && old.Line != nil && f.Repeated:
		b.paged = append(b.paged, ownLine{Marker: &f.Marker, entry: *old})
	case old != nil && old.Line != nil: // the origin has used the run's id again; both runs are billed
		b.paged = append(b.paged, ownLine{entry: *old}, own)
	case f.Concluded && !f.Repeated:
		b.paged = append(b.paged, own)
	default:
		b.held = append(b.held, own)
	}
	return nil
}

// lineOf returns the line of a run's facts.
func lineOf(f *facts.Facts) (*receipt.Line, error) {
	if f.Damaged {
		return nil, errors.New("failed to decode the run's stored receipt data")
	}
	line := &receipt.Line{
		RunID: f.RunID, Attempt: f.Attempt, OriginTenant: f.OriginTenantID, ExecutorTenant: f.ExecutorTenantID,
		AgentID: f.AgentID, Status: string(f.Status),
		StartedAt:   time.UnixMilli(cmp.Or(f.StartedMS, f.CompletedMS)).UTC(),
		CompletedAt: time.UnixMilli(f.CompletedMS).UTC(),
		InputTokens: f.InputTokens, OutputTokens: f.OutputTokens,
		Terms: receipt.TermsOf(f.Terms), Amount: receipt.Nanos(f.Amount),
	}
	if f.Charge != nil {
		setCharge(line, *f.Charge)
	}
	err := errors.Join(
		line.Input.UnmarshalText([]byte(f.InputSHA256)),
		line.Output.UnmarshalText([]byte(f.OutputSHA256)),
		line.Events.UnmarshalText([]byte(f.EventsSHA256)),
	)
	if err == nil {
		_, err = receipt.DecodeLine(line.Encode())
	}
	return line, err
}

// commitBatch stores a batch. A line that fails is retried alone in a later pass.
func (s *Service) commitBatch(ctx context.Context, b *batch) error {
	if b.ledger == nil && b.err != nil {
		return b.err
	} else if b.ledger == nil {
		_, _, err := s.o.Commands.drop.Do(ctx, s.o.Store, "", b.held)
		return err
	}
	held, err := leader.Split(len(b.held), maxHeld, func(from, to int) error {
		return commit(ctx, s, s.o.Commands.hold, holdArgs{s.target(b.ledger), b.held[from:to]})
	})
	if err != nil {
		return err
	}
	if err = s.writePages(ctx, b.ledger, b.paged); stale(err) {
		err = nil // the markers are still there
	}
	return errors.Join(b.err, held.Err(), err)
}

type holdArgs struct {
	target
	Lines []ownLine `json:"lines"`
}

// evalHold clears markers, and stores their lines as open.
func (c *Commands) evalHold(tx storage.Tx, l *Ledger, a holdArgs) error {
	sums := changes{}
	for _, own := range a.Lines {
		if own.Deferred && !l.Rewound { // the next pass puts it on a page
			continue
		}
		if own.Deferred && own.Line == nil { // the arguments omit a line that is stored
			if old, err := l.entry(tx, runRef{own.Marker.TenantID, own.Marker.RunID}); err != nil {
				return err
			} else if old != nil {
				own.Line = old.Line
			}
		}
		if cleared, err := c.runs.ClearMarker(tx, *own.Marker); err != nil {
			return fmt.Errorf("failed to mark run %s as recorded in the ledger: %w", own.Marker.RunID, err)
		} else if !cleared || own.Line == nil {
			continue
		}
		if own.Ending == run.NeverArrived {
			if err := c.withdraw(tx, l, &own.entry, sums); err != nil {
				return err
			}
			continue
		}
		if l.Role == Executor && !own.Marker.Concluded && l.revoked(tx) {
			l.voidUnconcluded(tx, own.Line)
		}
		if err := l.holdLine(tx, &own.entry, a.Now, sums); err != nil {
			return err
		}
	}
	return l.apply(tx, sums.list(), 0)
}

// evalDrop clears markers from which no line can be made.
func (c *Commands) evalDrop(tx storage.Tx, lines []ownLine) (none struct{}, err error) {
	for _, own := range lines {
		if _, err := c.runs.ClearMarker(tx, *own.Marker); err != nil {
			return none, err
		}
	}
	return none, nil
}
