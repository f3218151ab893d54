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

// Spend is what runs have spent on models. The cost is in nano-dollars.
type Spend struct{ InputTokens, OutputTokens, TotalTokens, CostNUSD int64 }

// Spend returns what the run itself has spent.
func (p *Progress) Spend() Spend {
	return Spend{p.InputTokens, p.OutputTokens, p.TotalTokens, p.CostNUSD}
}

// Plus returns the sum.
func (s Spend) Plus(o Spend) Spend {
	return Spend{s.InputTokens + o.InputTokens, s.OutputTokens + o.OutputTokens, s.TotalTokens + o.TotalTokens, s.CostNUSD + o.CostNUSD}
}

// Minus returns the difference, without negative amounts.
func (s Spend) Minus(o Spend) Spend {
	return Spend{
		max(s.InputTokens-o.InputTokens, 0), max(s.OutputTokens-o.OutputTokens, 0),
		max(s.TotalTokens-o.TotalTokens, 0), max(s.CostNUSD-o.CostNUSD, 0),
	}
}

// TotalSpend returns what the run and all runs below it have spent.
func (st *State) TotalSpend() Spend {
	sum := st.Spend().Plus(st.Below)
	if st.Charged {
		sum.CostNUSD = st.ChargeNUSD
	}
	return sum
}

// withTotalUsage returns the payload of a final event with the member total_usage, from which the
// origin of a run learns what its children here have spent.
func (st *State) withTotalUsage(body []byte) ([]byte, error) {
	sum := st.TotalSpend().Usage()
	total, err := payload.Encode(&payload.Usage{
		InputTokens: sum.InputTokens, OutputTokens: sum.OutputTokens, TotalTokens: sum.TotalTokens, CostUSD: payload.USD(sum.CostUSD),
	})
	return slices.Concat(body[:len(body)-1], []byte(`,"total_usage":`), total, []byte("}")), err
}

// followTotalUsage applies the total_usage in the final event of a forwarded run, if it has a valid one.
func followTotalUsage(st *State, body []byte) {
	if total, err := UsageIn(body, "total_usage"); err == nil && total != (Spend{}) {
		st.HasChildren, st.Below = true, total.Minus(st.Spend())
	}
}

// Usage returns the amounts as the API shows them.
func (s Spend) Usage() Usage {
	return Usage{InputTokens: s.InputTokens, OutputTokens: s.OutputTokens, TotalTokens: s.TotalTokens, CostUSD: float64(s.CostNUSD) / 1e9}
}

// AddSpendToAncestors adds what st has spent since before to the sums of the runs above it.
func (st *State) AddSpendToAncestors(tx storage.Tx, before Spend) error {
	more := st.TotalSpend().Minus(before)
	more.CostNUSD = st.TotalSpend().CostNUSD - before.CostNUSD // the charge of a priced run may fall
	if more == (Spend{}) {
		return nil
	}
	for parentID := st.ParentID; parentID != ""; {
		parent, err := ReadState(tx, Keys{st.TenantID, parentID})
		if Unreadable(err) {
			return nil // the run must not fail because of one that nobody can read
		}
		if err != nil {
			return err
		}
		parent.Below = parent.Below.Plus(more)
		parent.Save(tx)
		parentID = parent.ParentID
	}
	return nil
}

// addFamily sets what only runs with a parent or with children have. With tree set, it also reads the runs below.
func addFamily(s storage.Reader, r *Run, st *State, tree bool) (err error) {
	r.ParentRunID = st.ParentID
	if !st.HasChildren {
		return nil
	}
	r.TotalUsage = new(st.TotalSpend().Usage())
	if tree {
		r.Children, err = readChildren(s, st.Keys, new(int))
	}
	return err
}

// readChildren returns the runs that calls of the run created, oldest first, with those below them. n counts the runs of the whole tree.
func readChildren(r storage.Reader, k Keys, n *int) ([]ChildRun, error) {
	list := []ChildRun{}
	ids, err := k.ChildIDs(r, maxTree-*n)
	if err != nil {
		return nil, err
	}
	*n += len(ids)
	for _, runID := range ids {
		at := KeysOf(k.TenantID, runID)
		one, err := ReadRun(r, at, false)
		if Unreadable(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		c := ChildRun{ID: runID, AgentID: one.AgentID, Status: one.Status, Organization: one.Placement.Organization, Usage: one.Usage}
		c.Waiting = one.Waiting
		if c.Children, err = readChildren(r, at, n); err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	return list, nil
}

// ChildIDs returns the ids of up to limit runs that calls of the run created, oldest first.
func (k Keys) ChildIDs(r storage.Reader, limit int) (ids []string, err error) {
	if limit <= 0 {
		return nil, nil
	}
	prefix := ParentPrefix(k.TenantID, k.RunID)
	err = r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		_, runID, _ := strings.Cut(key[len(prefix):], "/")
		ids = append(ids, strings.Clone(runID))
		return len(ids) < limit
	})
	return ids, err
}

// UnfinishedTree returns the run and the runs below it, as far as they are unfinished.
func (k Keys) UnfinishedTree(r storage.Reader) (found []*State, err error) {
	for next := []Keys{k}; len(next) > 0 && len(found) < MaxScanned; next = next[1:] {
		st, err := ReadState(r, next[0])
		if Unreadable(err) || err == nil && st.Status.Final() {
			continue
		}
		if err != nil {
			return nil, err
		}
		children, err := st.openChildren(r)
		if err != nil && !Unreadable(err) {
			return nil, err
		}
		found, next = append(found, st), append(next, children...)
	}
	return found, nil
}
