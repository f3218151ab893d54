package a2a

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/tenancy"
)

const (
	defaultPageSize = 50
	maxPageSize     = 100
	// maxListed is how many of the newest matching runs a list covers. Each page reads them all,
	// because the protocol wants a total, and an order that no index has.
	maxListed = 10_000
)

// listing are the parameters of ListTasks.
type listing struct {
	Tenant           string `json:"tenant"`
	ContextID        string `json:"contextId"`
	Status           state  `json:"status"`
	After            string `json:"statusTimestampAfter"`
	PageSize         *int   `json:"pageSize"`
	PageToken        string `json:"pageToken"`
	HistoryLength    *int   `json:"historyLength"`
	IncludeArtifacts bool   `json:"includeArtifacts"`

	after time.Time
}

type taskList struct {
	Tasks         []json.RawMessage `json:"tasks"`
	NextPageToken string            `json:"nextPageToken"`
	PageSize      int               `json:"pageSize"`
	TotalSize     int               `json:"totalSize"`
}

// runStatuses has the status of the runs in each state; "" for the states that no task here has.
var runStatuses = map[state]run.Status{
	submitted: run.Queued, working: run.Running, inputRequired: run.Running,
	completed: run.Completed, failed: run.Failed, canceled: run.Canceled,
	"TASK_STATE_REJECTED": "", "TASK_STATE_AUTH_REQUIRED": "",
}

// check validates the parameters and fills in their defaults.
func (l *listing) check() (err error) {
	if l.Status == "TASK_STATE_UNSPECIFIED" || l.Status == "UNRECOGNIZED" { // the JavaScript SDK's word for a missing state
		l.Status = ""
	}
	if _, known := runStatuses[l.Status]; !known && l.Status != "" {
		return fault.Invalid("params.status", "status must be a task state, such as %s.", completed)
	}
	if l.PageSize = cmp.Or(l.PageSize, new(defaultPageSize)); *l.PageSize < 1 || *l.PageSize > maxPageSize {
		return fault.Invalid("params.pageSize", "pageSize must be between 1 and %d.", maxPageSize)
	}
	if l.After != "" {
		if l.after, err = time.Parse(time.RFC3339, l.After); err != nil {
			return fault.Invalid("params.statusTimestampAfter",
				"statusTimestampAfter must be a timestamp, such as 2026-01-31T12:00:00Z.")
		}
	}
	return nil
}

// list returns a page of the agent's tasks, the most recently changed first.
func (q *request) list(ctx context.Context) (*taskList, error) {
	var l listing
	if q.Params = camelCased(q.Params); len(q.Params) > 0 {
		if err := q.decodeParams(&l, &l.Tenant); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(l.check(), q.wantHistory("params.historyLength", l.HistoryLength)); err != nil {
		return nil, err
	}
	filter := fmt.Sprintf("%q %q %q %q", q.AgentID, l.ContextID, l.Status, l.After)
	last, err := tenancy.ParseCursor(l.PageToken, q.TenantID, "a2a-tasks", filter)
	if err != nil {
		return nil, fault.Invalid("params.pageToken", "pageToken is invalid for this list; omit it to start from the first page.")
	}
	matches, err := q.matching(ctx, &l)
	if err != nil {
		return nil, err
	}
	page, size := &taskList{Tasks: []json.RawMessage{}, PageSize: *l.PageSize, TotalSize: len(matches)}, 0
	for _, b := range matches {
		at := position(b)
		if last != "" && at >= last {
			continue
		}
		if len(page.Tasks) == page.PageSize || size > tenancy.PageBytes {
			page.NextPageToken = tenancy.Cursor(q.TenantID, "a2a-tasks", filter, last)
			break
		}
		raw, err := q.listed(ctx, &l, b.ID)
		if err != nil {
			return nil, err
		}
		if last = at; raw != nil {
			page.Tasks, size = append(page.Tasks, raw), size+len(raw)
		}
		if err := q.Hold(int64(size)); err != nil {
			return nil, err
		}
	}
	return page, nil
}

// position is the place of a task in a list, which is in descending order.
func position(b query.Brief) string { return b.Changed.UTC().Format(timestampLayout) + b.ID }

// listed returns a task as a list shows it, or nil if it was deleted or has left the state since.
func (q *request) listed(ctx context.Context, l *listing, taskID string) (json.RawMessage, error) {
	t, err := q.get(ctx, taskID)
	if fault.Is(err, fault.NotFound) || err == nil && l.Status != "" && t.Status.State != l.Status {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if !l.IncludeArtifacts {
		t.Artifacts = nil
	}
	return json.Marshal(t)
}

// matching returns the tasks that the filters select, in the order of the list.
func (q *request) matching(ctx context.Context, l *listing) ([]query.Brief, error) {
	// This call checks the credential's rights, and has a refusal audited.
	if _, err := q.api.Runs(client.RunFilter{AgentID: q.AgentID}).Page(ctx, "", 1); err != nil {
		return nil, err
	}
	f := query.Filter{AgentID: q.AgentID, Status: runStatuses[l.Status], ConversationID: l.ContextID}
	if l.Status != "" && f.Status == "" || l.ContextID != "" && !id.Valid(l.ContextID) {
		return nil, nil
	}
	briefs, err := q.Briefs(ctx, f, maxListed)
	if err != nil {
		return nil, err
	}
	if alone, err := q.run(ctx, l.ContextID); err == nil && alone.ConversationID == "" { // it is its own context
		changed, err := q.changedAt(ctx, alone)
		if err != nil {
			return nil, err
		}
		briefs = append(briefs, query.Brief{ID: alone.ID, Status: run.Status(alone.Status), Changed: changed})
	}
	briefs = slices.DeleteFunc(briefs, func(b query.Brief) bool {
		return b.Changed.Before(l.after) || f.Status != "" && b.Status != f.Status
	})
	if f.Status == run.Running {
		if briefs, err = q.inState(ctx, briefs, l.Status); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(briefs, func(a, b query.Brief) int { return cmp.Or(b.Changed.Compare(a.Changed), cmp.Compare(b.ID, a.ID)) })
	return briefs, nil
}

// inState returns those of the running tasks that are working, or those that need input.
func (q *request) inState(ctx context.Context, running []query.Brief, want state) (kept []query.Brief, err error) {
	for _, b := range running {
		r, err := q.run(ctx, b.ID)
		if fault.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		t, err := q.task(ctx, r)
		if err != nil {
			return nil, err
		}
		if t.Status.State == want {
			kept = append(kept, b)
		}
	}
	return kept, nil
}
