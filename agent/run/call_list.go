package run

import (
	"context"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// CallFilter selects the calls in a list. Zero fields don't filter.
type CallFilter struct {
	Needs Needs
	// RunID selects the calls of this run and of all runs below it.
	RunID   string
	AgentID string
}

func (f *CallFilter) validate() error {
	switch {
	case f.Needs != "" && !slices.Contains([]Needs{NeedsApproval, NeedsAnswer, NeedsTimer, NeedsResult, NeedsRun}, f.Needs):
		return fault.Invalid("needs", "A call needs an approval, an answer, a result, a run or a timer.")
	case f.RunID != "" && !id.Valid(f.RunID):
		return fault.Invalid("run_id", "An id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case f.AgentID != "" && !id.Valid(f.AgentID):
		return fault.Invalid("agent_id", "An id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	}
	return nil
}

func (f *CallFilter) has(c *Call) bool {
	return (f.Needs == "" || c.Needs == f.Needs) && (f.AgentID == "" || c.AgentID == f.AgentID)
}

// ListCalls returns the tenant's calls that wait, oldest first, beginning after cursor; next is "" at the end. A page may be shorter than
// limit even if there are more calls.
func (s *QueryService) ListCalls(ctx context.Context, r storage.Read, tenantID string, f CallFilter, cursor string, limit int) (list []Call, next string, index uint64, err error) {
	if limit, err = tenancy.PageLimit(limit); err != nil {
		return nil, "", 0, err
	}
	if err := f.validate(); err != nil {
		return nil, "", 0, err
	}
	filter := string(f.Needs) + "/" + f.RunID + "/" + f.AgentID
	span := storage.Prefix(CallListPrefix(tenantID))
	if cursor != "" {
		after, err := tenancy.ParseCursor(cursor, tenantID, "calls", filter)
		if err != nil {
			return nil, "", 0, err
		}
		span.From += after + "\x00"
	}
	err = s.store.View(ctx, r, func(v storage.Snapshot) (err error) {
		index = v.Index()
		if list, next, err = s.readCalls(v, tenantID, f, span, limit); err != nil {
			return err
		}
		return describeCalls(v, tenantID, f.RunID, list)
	})
	if err != nil {
		return nil, "", index, err
	}
	if next != "" {
		next = tenancy.Cursor(tenantID, "calls", filter, next)
	}
	return list, next, index, nil
}

// readCalls returns the calls in a span, and the last entry that was looked at if there may be more.
func (s *QueryService) readCalls(v storage.Snapshot, tenantID string, f CallFilter, span storage.Range, limit int) (list []Call, next string, err error) {
	entries, err := callEntries(v, tenantID, f.RunID, span)
	if err != nil {
		return nil, "", err
	}
	list = []Call{}
	size, ends := 0, make(map[string]int64)
	for i, entry := range entries {
		part := strings.SplitN(entry, "/", 3)
		if len(part) != 3 {
			continue
		}
		c, err := KeysOf(tenantID, part[1]).ReadCall(v, part[2])
		if Unreadable(err) {
			s.log.Error("call can't be read, and is left out of a list", zap.Error(err))
			continue
		}
		if err != nil {
			return nil, "", err
		}
		if !f.has(&c.Call) {
			continue
		}
		if size += len(c.Input); len(list) == limit || size > maxPage && len(list) > 0 {
			return list, entries[i-1], nil
		}
		if err := setCallDeadline(v, c, KeysOf(tenantID, part[1]), ends); err != nil {
			return nil, "", err
		}
		list = append(list, c.Call)
	}
	if len(entries) == MaxScanned {
		next = entries[MaxScanned-1]
	}
	return list, next, nil
}

// callEntries returns up to MaxScanned entries of the list of calls in span. With a runID, it reads
// only the calls of that run and of those below it.
func callEntries(r storage.Reader, tenantID, runID string, span storage.Range) (entries []string, err error) {
	add := func(key string, _ []byte) bool {
		entries = append(entries, strings.Clone(key[len(CallListPrefix(tenantID)):]))
		return len(entries) < MaxScanned
	}
	if runID == "" {
		err = r.Scan(span, add)
		return entries, err
	}
	tree, err := KeysOf(tenantID, runID).UnfinishedTree(r)
	for _, st := range tree {
		calls, err := st.OpenCalls(r)
		if err != nil && !Unreadable(err) {
			return nil, err
		}
		for _, c := range calls {
			if key := c.ListKey(tenantID); c.Elsewhere == "" && key >= span.From {
				add(key, nil)
			}
		}
	}
	slices.Sort(entries)
	return entries[:min(len(entries), MaxScanned)], err
}

// setCallDeadline sets the call's Deadline. ends has the latest ends of runs that were read already, in Unix milliseconds.
func setCallDeadline(r storage.Reader, c *CallRecord, k Keys, ends map[string]int64) error {
	end, known := ends[k.RunID]
	if !known {
		st, err := ReadState(r, k)
		if Unreadable(err) { // what the call itself says is still worth showing
			c.Deadline = c.Until
			return nil
		}
		if err != nil {
			return err
		}
		if end, _, err = latestEnd(r, st); Unreadable(err) {
			end = st.HardDeadline()
		} else if err != nil {
			return err
		}
		ends[k.RunID] = end
	}
	if c.Until != nil {
		end = min(end, c.Until.UnixMilli())
	}
	c.Deadline = new(TimeOf(end))
	return nil
}
