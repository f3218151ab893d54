package deletion

import (
	"context"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// maxListed limits Remaining.RunIDs.
const maxListed = 100

// Report is a request as the API shows it.
type Report struct {
	ID string `json:"deletion_id,omitempty"`
	Outcome
	UserID      string     `json:"user_id,omitempty"`
	RunIDs      []string   `json:"run_ids,omitempty"`
	Buyer       string     `json:"buyer,omitempty"`
	RequestedAt time.Time  `json:"requested_at,omitzero"`
	Remaining   *Remaining `json:"remaining,omitempty"`
	Peers       []Peer     `json:"peers"`
}

// Remaining is what a request has yet to delete in its own tenant, and what it leaves there.
type Remaining struct {
	Runs          int      `json:"runs"`
	RunIDs        []string `json:"run_ids"`
	Conversations int      `json:"conversations"`
	Files         int      `json:"files"`
	MemoryValues  int      `json:"memory_values"`
	Responses     int      `json:"responses"`
	LaterRuns     int      `json:"later_runs"`
	NamesakeRuns  int      `json:"namesake_runs"`
	OthersRuns    int      `json:"other_users_runs"`
}

// Peer is the outcome at one organisation, or at one seller in this cluster.
type Peer struct {
	Organization   string `json:"organization"`
	SellerTenantID string `json:"seller_tenant_id,omitempty"`
	Outcome
}

// Notes returns what no deletion removes.
func Notes() []string {
	return []string{
		"The audit log, usage, receipts and budget counters remain, with the ids of principals, users and conversations. So does " +
			"shared memory.",
		"No node can reach what tools, model providers, outside agents, traces and earlier backups have.",
		"Runs that expired before store version 23 was finalised, or that a restore has lost, can't be traced to peers.",
	}
}

func (p *plan) report(r storage.Reader) ([]Report, error) {
	reports := []Report{}
	for _, q := range p.known {
		one := q.report(q.Asks)
		if !q.endedHere() {
			left, err := newSurvey(r, q)
			if err == nil {
				one, err = left.report(r)
			}
			if err != nil {
				return nil, err
			}
		} else if p.later > 0 {
			one.Remaining = &Remaining{RunIDs: []string{}, LaterRuns: p.later}
		}
		reports = append(reports, one)
	}

	for _, q := range p.unsettled {
		reports = append(reports, q.report(q.Asks))
	}

	if p.next == nil {
		return reports, nil
	}
	next, err := p.next.report(r)
	return append(reports, next), err
}

func (q *request) report(asks []Ask) Report {
	report := Report{Outcome: q.Outcome, UserID: q.UserID, RunIDs: q.RunIDs, Buyer: q.Buyer, RequestedAt: q.RequestedAt, Peers: []Peer{}}
	if q.Status != Planned {
		report.ID = q.ID()
	}

	for _, ask := range asks {
		next := Peer{Organization: ask.Organization, Outcome: ask.Outcome}
		if id.IsLocalPeering(ask.PeeringID) {
			next.SellerTenantID = ask.TenantID
		}
		if q.Status == Planned || q.Status == Waiting {
			next.Status = Planned
		}

		i := slices.IndexFunc(report.Peers, func(p Peer) bool {
			return p.Organization == next.Organization && p.SellerTenantID == next.SellerTenantID
		})
		if i < 0 {
			report.Peers = append(report.Peers, next)
		} else {
			report.Peers[i].Outcome = report.Peers[i].worse(next.Outcome)
		}
	}
	return report
}

func (s *survey) report(r storage.Reader) (Report, error) {
	asks := s.q.Asks
	if !s.q.Addressed {
		asks = s.asks()
	}

	left := &Remaining{
		Runs: len(s.runs), RunIDs: []string{}, Conversations: len(s.conversations), MemoryValues: s.values,
		Responses: s.responses, LaterRuns: s.later, NamesakeRuns: s.namesakes,
	}
	for _, one := range s.runs[:min(len(s.runs), maxListed)] {
		left.RunIDs = append(left.RunIDs, one.RunID)
	}

	left.OthersRuns = s.countOthersRuns()

	var fileIDs []string
	for _, t := range s.all() {
		fileIDs = append(fileIDs, t.FileIDs...)
	}
	slices.Sort(fileIDs)
	for _, fileID := range slices.Compact(fileIDs) {
		exclusive, err := file.IsExclusive(r, s.q.TenantID, fileID, s.covers)
		if err != nil {
			return Report{}, err
		}
		if exclusive {
			left.Files++
		}
	}

	report := s.q.report(asks)
	report.Remaining = left
	return report, nil
}

// countOthersRuns counts the covered runs of other users than the request's. They share a conversation
// with one of its runs.
func (s *survey) countOthersRuns() (count int) {
	own := []string{"", s.q.Subject}
	for _, runID := range s.q.RunIDs {
		if s.covers(runID) {
			own = append(own, s.read[runID].tombstone.User)
		}
	}

	for _, one := range s.runs {
		if !slices.Contains(own, one.tombstone.User) {
			count++
		}
	}
	return count
}

// ListOpen returns one page of a tenant's requests that have not ended, without Report.Remaining.
func (s *Service) ListOpen(
	ctx context.Context, read storage.Read, tenantID, cursor string, limit int,
) (list []Report, next string, index uint64, err error) {
	after, err := tenancy.ParseCursor(cursor, tenantID, "deletions", "")
	if err == nil {
		limit, err = tenancy.PageLimit(limit)
	}
	if err != nil {
		return nil, "", 0, err
	}

	list = []Report{}
	err = s.o.Store.View(ctx, read, func(r storage.Snapshot) (err error) {
		index = r.Index()

		var refs []ref
		refs, next, err = tenancy.Page(r, openKeys+tenantID+"/", after, limit, func(name string, _ []byte) (ref, bool) {
			return openRef(tenantID + "/" + name), true
		})
		if err != nil {
			return err
		}

		all, err := readAll(r, refs)
		for _, q := range all {
			list = append(list, q.report(q.Asks))
		}
		return err
	})
	return list, tenancy.Cursor(tenantID, "deletions", "", next), index, err
}
