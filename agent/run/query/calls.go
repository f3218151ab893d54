package query

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// CallFilter selects the calls in a list. Zero fields don't filter.
type CallFilter struct {
	Needs run.Needs
	// RunID selects the calls of this run and of all runs below it.
	RunID   string
	AgentID string
	// Owner selects the calls of this tenant member's runs.
	Owner string
}

func (f *CallFilter) validate() error {
	switch {
	case f.Needs != "" && !slices.Contains([]run.Needs{run.NeedsApproval, run.NeedsAnswer, run.NeedsTimer, run.NeedsResult, run.NeedsRun}, f.Needs):
		return fault.Invalid("needs", "The filter \"needs\" must be approval, answer, result, run or timer.")
	case f.RunID != "" && !id.Valid(f.RunID):
		return fault.Invalid("run_id", "An id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	case f.AgentID != "" && !id.Valid(f.AgentID):
		return fault.Invalid("agent_id", "An id must be 1 to %d letters, digits, '.', '_' and '-'.", id.MaxLen)
	}
	return nil
}

func (f *CallFilter) has(c *run.Call) bool {
	return (f.Needs == "" || c.Needs == f.Needs) && (f.AgentID == "" || c.AgentID == f.AgentID)
}

// ListCalls returns the tenant's calls that wait, oldest first, beginning after cursor; next is "" at the end. A page may be shorter than
// limit even if there are more calls.
func (s *Service) ListCalls(ctx context.Context, r storage.Read, tenantID string, f CallFilter, cursor string, limit int) (list []run.Call, next string, index uint64, err error) {
	if limit, err = tenancy.PageLimit(limit); err != nil {
		return nil, "", 0, err
	}
	if err := f.validate(); err != nil {
		return nil, "", 0, err
	}
	filter := string(f.Needs) + "/" + f.RunID + "/" + f.AgentID
	span := storage.Prefix(state.CallListPrefix(tenantID))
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
func (s *Service) readCalls(v storage.Snapshot, tenantID string, f CallFilter, span storage.Range, limit int) (list []run.Call, next string, err error) {
	entries, last, err := callEntries(v, tenantID, f, span)
	if err != nil {
		return nil, "", err
	}
	list = []run.Call{}
	size, ends := 0, make(map[string]int64)
	for i, entry := range entries {
		part := strings.SplitN(entry, "/", 3)
		if len(part) != 3 {
			continue
		}
		c, err := state.KeysOf(tenantID, part[1]).ReadCall(v, part[2])
		if state.Unreadable(err) {
			s.log.Error("skipped unreadable record while listing tool calls", zap.Error(err))
			continue
		}
		if err != nil {
			return nil, "", err
		}
		if !f.has(&c.Call) {
			continue
		}
		if size += len(c.Input); len(list) == limit || size > tenancy.PageBytes && len(list) > 0 {
			return list, entries[i-1], nil
		}
		if err := setCallDeadline(v, c, state.KeysOf(tenantID, part[1]), ends); err != nil {
			return nil, "", err
		}
		list = append(list, c.Call)
	}
	return list, last, nil
}

// maxSkipped is how many entries of calls with other needs one read skips at most.
const maxSkipped = 10 * state.MaxScanned

// callEntries returns up to MaxScanned entries of the list of calls in span, and the last entry that
// was looked at if there may be more. With a RunID or an Owner, it reads only the calls of the runs
// that they select.
func callEntries(r storage.Reader, tenantID string, f CallFilter, span storage.Range) (entries []string, last string, err error) {
	prefix := state.CallListPrefix(tenantID)
	if f.RunID == "" && f.Owner == "" {
		skipped := 0
		err = r.Scan(span, func(key string, needs []byte) bool {
			if f.Needs != "" && len(needs) > 0 && string(needs) != string(f.Needs) {
				skipped++
			} else {
				entries = append(entries, strings.Clone(key[len(prefix):]))
			}

			if len(entries) == state.MaxScanned || skipped == maxSkipped {
				last = strings.Clone(key[len(prefix):])
			}
			return last == ""
		})
		return entries, last, err
	}

	tree, err := f.runs(r, tenantID)
	for _, st := range tree {
		calls, err := st.OpenCalls(r)
		if err != nil && !state.Unreadable(err) {
			return nil, "", err
		}
		for _, c := range calls {
			if key := c.ListKey(tenantID); c.Elsewhere == "" && key >= span.From && f.has(&c.Call) {
				entries = append(entries, key[len(prefix):])
			}
		}
	}

	slices.Sort(entries)
	if len(entries) > state.MaxScanned {
		return entries[:state.MaxScanned], entries[state.MaxScanned-1], err
	}
	return entries, "", err
}

// setCallDeadline sets the call's Deadline. ends has the latest ends of runs that were read already, in Unix milliseconds.
func setCallDeadline(r storage.Reader, c *state.CallRecord, k state.Keys, ends map[string]int64) error {
	end, known := ends[k.RunID]
	if !known {
		st, err := state.ReadState(r, k)
		if state.Unreadable(err) { // what the call itself says is still worth showing
			c.Deadline = c.Until
			return nil
		}
		if err != nil {
			return err
		}
		if end, _, err = latestEnd(r, st); state.Unreadable(err) {
			end = st.HardDeadline()
		} else if err != nil {
			return err
		}
		ends[k.RunID] = end
	}
	if c.Until != nil {
		end = min(end, c.Until.UnixMilli())
	}
	c.Deadline = new(state.TimeOf(end))
	return nil
}

// readRequester returns the requester of the run's calls.
func readRequester(r storage.Reader, k state.Keys) (*run.Requester, error) {
	rec, err := state.ReadRecord(r, k)
	if err != nil {
		return nil, err
	}
	var req struct {
		Context struct {
			UserID string `json:"user_id"`
		} `json:"context"`
	}
	if err := json.Unmarshal(rec.Request, &req); err != nil {
		return nil, state.ErrDamaged("request", k, err)
	}
	by := &run.Requester{Organization: rec.Organization, PrincipalID: rec.Auth.Principal.ID, UserID: req.Context.UserID}
	by.PrincipalName = rec.Auth.Principal.DisplayName

	root, err := state.ReadState(r, k)
	for err == nil && root.ParentID != "" {
		root, err = state.ReadState(r, state.KeysOf(k.TenantID, root.ParentID))
	}
	if err != nil {
		return nil, err
	}
	if root.Remote.FromPeer() {
		in, err := state.ReadInbound(r, root.Keys)
		if err != nil {
			return nil, err
		}
		by.Organization = in.Organization
	}
	return by, nil
}

// describeCalls sets the fields that only listed calls have. rootID is the run whose tree is listed, or "".
func describeCalls(r storage.Reader, tenantID, rootID string, calls []run.Call) error {
	requesters := make(map[string]*run.Requester)
	for i := range calls {
		c := &calls[i]
		by, known := requesters[c.RunID]
		if !known {
			var err error
			if by, err = readRequester(r, state.KeysOf(tenantID, c.RunID)); err != nil && !state.Unreadable(err) {
				return err
			}
			requesters[c.RunID] = by
		}
		c.RequestedBy = by
		if c.Needs == run.NeedsApproval {
			_, err := state.KeysOf(tenantID, c.RunID).CheckEditable(r)
			c.Editable = err == nil
		}
	}
	if rootID == "" || len(calls) == 0 {
		return nil
	}
	past, err := readPastNeeds(r, state.KeysOf(tenantID, rootID))
	for i := range calls {
		c := &calls[i]
		c.First = c.Needs == run.NeedsApproval && !past.approval || c.Needs == run.NeedsAnswer && !past.answer
	}
	return err
}

// pastNeeds says which kinds of calls may have had their outcome already.
type pastNeeds struct{ approval, answer bool }

// readPastNeeds looks at the calls of the run and of those below it. Where it can't tell, it assumes
// both kinds: a run forgets its calls when it ends, and at most MaxScanned calls are read.
func readPastNeeds(r storage.Reader, k state.Keys) (past pastNeeds, err error) {
	unknown := pastNeeds{approval: true, answer: true}
	looked := 0
	for next := []state.Keys{k}; len(next) > 0; next = next[1:] {
		st, err := state.ReadState(r, next[0])
		switch {
		case state.Unreadable(err), err == nil && st.Status.Final() && st.HasCalls:
			return unknown, nil
		case err != nil:
			return unknown, err
		}
		for _, prefix := range []string{st.CallKey(""), st.EndedCallKey("")} {
			err := r.Scan(storage.Prefix(prefix), func(_ string, raw []byte) bool {
				var c state.CallRecord
				if looked++; looked > state.MaxScanned || json.Unmarshal(raw, &c) != nil {
					past = unknown
					return false
				}
				past.approval = past.approval || c.Approved != nil || c.Needs == run.NeedsApproval && !c.IsOpen()
				past.answer = past.answer || c.Needs == run.NeedsAnswer && !c.IsOpen()
				if c.ChildRunID != "" {
					next = append(next, state.KeysOf(k.TenantID, c.ChildRunID))
				}
				return past != unknown
			})
			if err != nil || past == unknown {
				return unknown, err
			}
		}
	}
	return past, nil
}
