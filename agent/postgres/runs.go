package postgres

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// runKey identifies a run within a cluster.
type runKey struct{ tenantID, runID string }

// runCopy is a run on its way to the database.
type runCopy struct {
	*query.Journal
	// clusterID is the id under which the rows are written.
	clusterID string
	// last is the sequence of the last event that is copied.
	last uint64
	// content has the values of the run's row in run_content after its key, or is nil.
	content []*string
}

// outcome is the result of copying entries.
type outcome struct {
	// done is the number of entries that were processed, and dropped the number of lost runs and refused rows.
	done, dropped int
	refused       []feed.Refusal
}

func (o *outcome) refuse(tenantID, runID, reason string) {
	same := func(r feed.Refusal) bool { return r.TenantID == tenantID && r.RunID == runID }
	if !slices.ContainsFunc(o.refused, same) {
		o.refused = append(o.refused, feed.Refusal{TenantID: tenantID, RunID: runID, Reason: reason})
	}
}

// Deliver implements feed.Receiver.
func (s *Sink) Deliver(ctx context.Context, entries []feed.Entry) (done, refused int, err error) {
	out, err := s.copyRuns(ctx, entries)
	return out.done, min(out.dropped, out.done), err
}

// Copy implements feed.Archive.
func (s *Sink) Copy(ctx context.Context, entries []feed.Entry, checkpoint int64) ([]feed.Refusal, int64, error) {
	s.runs.checkpoint = checkpoint
	defer func() { s.runs.checkpoint = 0 }()

	entries = slices.Clone(entries)
	for i := range entries {
		entries[i].Sequence = feed.WholeJournal
	}
	out, err := s.copyRuns(ctx, entries)
	if err == nil && s.runs.checkpoint == checkpoint { // there was nothing to write
		err = s.runs.insert(ctx, nil)
	}
	return out.refused, s.runs.checkpoint, err
}

// copyRuns copies the runs of entries, and keeps about maxBytes of them in memory at a time.
func (s *Sink) copyRuns(ctx context.Context, entries []feed.Entry) (out outcome, err error) {
	s.copying.Lock()
	defer s.copying.Unlock()

	content := s.o.Content != nil
	if s.o.ContentOn != nil {
		if content, err = s.o.ContentOn(ctx); err != nil {
			return out, err
		}
		s.runs.useContent(content)
	}

	latest := make(map[runKey]int, len(entries)) // a run that has waited and ended is copied once
	for i, e := range entries {
		key := runKey{e.TenantID, e.RunID}
		if other, ok := latest[key]; !ok || e.Sequence > entries[other].Sequence {
			latest[key] = i
		}
	}

	var batch []runCopy
	size, lost := 0, 0
	for i, e := range entries {
		if latest[runKey{e.TenantID, e.RunID}] == i {
			c, err := s.readRun(ctx, e, content)
			switch {
			case err == nil:
				batch = append(batch, c)
				size += c.size()
			case ctx.Err() != nil || fault.Is(err, fault.Unavailable):
				return out, err
			case fault.Is(err, fault.NotFound): // deleted meanwhile
				lost++
			default:
				lost++
				out.refuse(e.TenantID, e.RunID, "unreadable in the store")
			}
		}
		if size < maxBytes && i < len(entries)-1 {
			continue
		}

		refused, err := s.writeRuns(ctx, batch)
		if err != nil {
			return out, err
		}
		for _, r := range refused {
			out.refuse(*r.values[1], *r.values[2], fmt.Sprintf("SQLSTATE %s in table %s", r.sqlstate, r.table.name))
		}
		out.done = i + 1
		out.dropped += lost + len(refused)
		batch, size, lost = nil, 0, 0
	}
	return out, nil
}

func (s *Sink) readRun(ctx context.Context, e feed.Entry, content bool) (runCopy, error) {
	read := s.o.Runs.Journal
	if content {
		read = s.o.Content
	}
	j, err := read(ctx, e.TenantID, e.RunID, e.Sequence)
	if err != nil {
		return runCopy{}, err
	}

	c := runCopy{Journal: j, clusterID: s.o.ClusterID, last: e.Sequence}
	if e.Sequence == feed.WholeJournal {
		c.last = j.Sequence
		if uint64(len(j.Events)) < j.Sequence {
			return c, fmt.Errorf("postgres: the journal has %d of %d events", len(j.Events), j.Sequence)
		}
	}
	if content {
		c.content, err = contentOf(j)
	}
	j.Run.Input = nil // it may be large, and doesn't count towards the size
	return c, err
}

func contentOf(j *query.Journal) ([]*string, error) {
	values := []*string{&j.PrincipalID, optional(j.Run.Context.UserID)}
	for _, v := range []any{j.Run.Labels, j.Run.Input, j.Run.Output} {
		raw, err := storage.Encode(v)
		if err != nil {
			return nil, fmt.Errorf("postgres: failed to encode a run's content: %w", err)
		}
		if string(raw) == "null" {
			raw = nil
		}
		values = append(values, optional(string(raw)))
	}

	var charge *string
	if j.ChargeUSD != nil {
		charge = text(usd(*j.ChargeUSD))
	}
	return append(values, charge, number(int64(j.Sequence))), nil
}

func (c *runCopy) size() int {
	n := sizeOf(c.content)
	for _, raw := range c.Events {
		n += len(raw)
	}
	return n
}

func sizeOf(values []*string) (n int) {
	for _, v := range values {
		if v != nil {
			n += len(*v)
		}
	}
	return n
}

// writeRuns writes the rows of runs, and returns the rows that the database refuses. A very long journal
// takes several transactions, so that none times out.
func (s *Sink) writeRuns(ctx context.Context, batch []runCopy) (refused []refusedRow, err error) {
	if err := s.placeRuns(ctx, batch); err != nil {
		return nil, err
	}

	var events, contents, owners, runs []row
	for i := range batch {
		c := &batch[i]
		for _, raw := range c.Events {
			if c.content == nil {
				raw = withoutContent(raw)
			}
			events = append(events, eventRow(&c.clusterID, c.Run, raw))
		}
		if c.content != nil {
			key := []*string{&c.clusterID, &c.Run.TenantID, &c.Run.ID}
			contents = append(contents, row{table: contentTable, values: append(key, c.content...)})
		}
		if c.Origin != "" || c.UserHash != "" {
			owners = append(owners, row{table: ownersTable, values: []*string{
				&c.clusterID, &c.Run.TenantID, &c.Run.ID, &c.Origin, optional(c.UserHash), at(&c.OriginTime),
			}})
		}
		runs = append(runs, runRow(&c.clusterID, c.Run, c.last))
	}

	for rows := writeOrder(runs, slices.Concat(owners, events, contents)); len(rows) > 0; {
		n := 0
		for size := 0; n < len(rows) && size < maxTransaction; n++ {
			size += sizeOf(rows[n].values)
		}
		more, err := s.runs.write(ctx, rows[:n])
		if err != nil {
			return nil, err
		}
		refused = append(refused, more...)
		rows = rows[n:]
	}

	if len(refused) > 0 {
		s.o.Logger.Warn("PostgreSQL rejected exported rows; see the table agentos.refused for details", zap.Int("rows", len(refused)))
	}
	return refused, nil
}

// writeOrder puts the rows of the table runs first, because an operator's foreign keys and triggers may
// need them. If the rows take several transactions, the runs come last, so that no run appears before its events.
func writeOrder(runs, details []row) []row {
	rows := slices.Concat(runs, details)
	size := 0
	for _, r := range rows {
		size += sizeOf(r.values)
	}
	if size < maxTransaction {
		return rows
	}
	return slices.Concat(details, runs)
}

func runRow(clusterID *string, r *run.Run, last uint64) row {
	var code *string
	if r.Error != nil {
		code = &r.Error.Code
	}
	return row{table: runsTable, values: []*string{
		clusterID, &r.TenantID, &r.ID, &r.AgentID, text(string(r.Status)), at(&r.CreatedAt), at(r.StartedAt), at(r.CompletedAt),
		&r.Placement.Organization, optional(r.ConversationID), optional(r.ParentRunID),
		number(int64(r.Summary.Steps)), number(int64(r.Summary.ToolCalls)), number(int64(r.Summary.ModelCalls)),
		number(r.Usage.InputTokens), number(r.Usage.OutputTokens), text(usd(r.Usage.CostUSD)), code, number(int64(last)),
	}}
}

func usd(amount float64) string { return strconv.FormatFloat(amount, 'f', -1, 64) }

func eventRow(clusterID *string, r *run.Run, raw []byte) row {
	v, _ := event.ScanOwn(raw) // a damaged one is refused by the database
	return row{table: eventsTable, month: r.CreatedAt, values: []*string{
		clusterID, &r.TenantID, &r.ID, number(int64(v.Sequence)), at(&r.CreatedAt), text(string(v.Time)), text(string(v.Type)), text(string(raw)),
	}}
}
