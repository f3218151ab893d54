package run

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/storage"
)

// ChildRun is a run below another one.
type ChildRun struct {
	ID           string     `json:"run_id"`
	AgentID      string     `json:"agent_id"`
	Status       Status     `json:"status"`
	Organization string     `json:"organization"` // that executes it
	Usage        Usage      `json:"usage"`        // its own
	Waiting      *Waiting   `json:"waiting,omitempty"`
	Children     []ChildRun `json:"children"`
}

// maxTree limits the number of runs in a tree.
const maxTree = 100

// spent is what runs have spent on models. The cost is in nano-dollars.
type spent struct{ InputTokens, OutputTokens, TotalTokens, CostNUSD int64 }

func (p *Progress) spent() spent {
	return spent{p.InputTokens, p.OutputTokens, p.TotalTokens, p.CostNUSD}
}

func (s spent) plus(o spent) spent {
	return spent{s.InputTokens + o.InputTokens, s.OutputTokens + o.OutputTokens, s.TotalTokens + o.TotalTokens, s.CostNUSD + o.CostNUSD}
}

// minus returns the difference, without negative amounts.
func (s spent) minus(o spent) spent {
	return spent{
		max(s.InputTokens-o.InputTokens, 0), max(s.OutputTokens-o.OutputTokens, 0),
		max(s.TotalTokens-o.TotalTokens, 0), max(s.CostNUSD-o.CostNUSD, 0),
	}
}

// total returns what the run and all runs below it have spent.
func (st *state) total() spent {
	sum := st.spent().plus(st.Below)
	if st.Charged {
		sum.CostNUSD = st.ChargeNUSD
	}
	return sum
}

// withTotalUsage returns the payload of a final event with the member total_usage, from which the
// origin of a run learns what its children here have spent.
func (st *state) withTotalUsage(body []byte) ([]byte, error) {
	sum := st.total().usage()
	total, err := payload.Encode(&payload.Usage{
		InputTokens: sum.InputTokens, OutputTokens: sum.OutputTokens, TotalTokens: sum.TotalTokens, CostUSD: payload.USD(sum.CostUSD),
	})
	return slices.Concat(body[:len(body)-1], []byte(`,"total_usage":`), total, []byte("}")), err
}

// followTotalUsage applies the total_usage in the final event of a forwarded run, if it has a valid one.
func (st *state) followTotalUsage(body []byte) {
	if total, err := usageIn(body, "total_usage"); err == nil && total != (spent{}) {
		st.HasChildren, st.Below = true, total.minus(st.spent())
	}
}

func (s spent) usage() Usage {
	return Usage{InputTokens: s.InputTokens, OutputTokens: s.OutputTokens, TotalTokens: s.TotalTokens, CostUSD: float64(s.CostNUSD) / 1e9}
}

// spendAbove adds what st has spent since before to the sums of the runs above it.
func (st *state) spendAbove(tx storage.Tx, before spent) error {
	more := st.total().minus(before)
	more.CostNUSD = st.total().CostNUSD - before.CostNUSD // the charge of a priced run may fall
	if more == (spent{}) {
		return nil
	}
	for parentID := st.ParentID; parentID != ""; {
		parent, err := readState(tx, keys{st.tenantID, parentID})
		if unreadable(err) {
			return nil // the run must not fail because of one that nobody can read
		}
		if err != nil {
			return err
		}
		parent.Below = parent.Below.plus(more)
		parent.save(tx)
		parentID = parent.ParentID
	}
	return nil
}

// addFamily sets what only runs with a parent or with children have. With tree set, it also reads the runs below.
func (r *Run) addFamily(s storage.Reader, st *state, tree bool) (err error) {
	r.ParentRunID = st.ParentID
	if !st.HasChildren {
		return nil
	}
	r.TotalUsage = new(st.total().usage())
	if tree {
		r.Children, err = st.children(s, new(int))
	}
	return err
}

// children returns the runs that calls of the run created, oldest first, with those below them. n counts the runs of the whole tree.
func (k keys) children(r storage.Reader, n *int) ([]ChildRun, error) {
	list := []ChildRun{}
	ids, err := k.childIDs(r, maxTree-*n)
	if err != nil {
		return nil, err
	}
	*n += len(ids)
	for _, runID := range ids {
		at := keys{k.tenantID, runID}
		one, err := read(r, at, false)
		if unreadable(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		c := ChildRun{ID: runID, AgentID: one.AgentID, Status: one.Status, Organization: one.Placement.Organization, Usage: one.Usage}
		c.Waiting = one.Waiting
		if c.Children, err = at.children(r, n); err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	return list, nil
}

// childIDs returns the ids of up to limit runs that calls of the run created, oldest first.
func (k keys) childIDs(r storage.Reader, limit int) (ids []string, err error) {
	if limit <= 0 {
		return nil, nil
	}
	prefix := parentPrefix(k.tenantID, k.runID)
	err = r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		_, runID, _ := strings.Cut(key[len(prefix):], "/")
		ids = append(ids, strings.Clone(runID))
		return len(ids) < limit
	})
	return ids, err
}

// unfinishedBelow returns the run and the runs below it, as far as they are unfinished.
func (k keys) unfinishedBelow(r storage.Reader) (found []*state, err error) {
	for next := []keys{k}; len(next) > 0 && len(found) < maxLooked; next = next[1:] {
		st, err := readState(r, next[0])
		if unreadable(err) || err == nil && st.Status.Final() {
			continue
		}
		if err != nil {
			return nil, err
		}
		children, err := st.openChildren(r)
		if err != nil && !unreadable(err) {
			return nil, err
		}
		found, next = append(found, st), append(next, children...)
	}
	return found, nil
}
