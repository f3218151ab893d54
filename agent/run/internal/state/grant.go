package state

import (
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// grant counts the slots of a peer's runs and of the runs below them, also if the grant has no
// limit, so that a limit that is set later includes the existing runs. A nil grant, which is that
// of this organisation's own runs, counts nothing.
//
// The peer's runs are a number. Children that have a slot, and runs that wait for one, are listed
// under grant-run/{peering}/{peer's tenant}/{child|held}/{made}. In an old store these lists
// may be outdated, so an entry is verified before it keeps another run waiting.
type grant struct {
	quota.GrantUsage
	tenantID                   string
	children, waiting, Uploads string // key prefixes
}

// ReadGrant reads the counter of the grant that runs from an origin count under.
func ReadGrant(r storage.Reader, tenantID string, o *run.Origin) (*grant, error) {
	usage, err := quota.ReadGrantUsage(r, tenantID, o.PeeringID, o.TenantID)
	prefix := tenancy.TenantKey(tenantID, "grant-run", o.PeeringID, o.TenantID)
	return &grant{
		GrantUsage: usage, tenantID: tenantID, children: prefix + "/child/", waiting: prefix + "/held/", Uploads: prefix + "/upload/0/",
	}, err
}

// InboundRoot returns the peer's run that st is, or is below, and its origin. It returns nil for
// this organisation's own runs, and if a run above st is gone.
func (st *State) InboundRoot(r storage.Reader) (root *State, in *InboundRecord, err error) {
	for root = st; root.ParentID != ""; {
		if root, err = ReadState(r, Keys{st.TenantID, root.ParentID}); Unreadable(err) {
			return nil, nil, nil
		} else if err != nil {
			return nil, nil, err
		}
	}
	if !root.Remote.FromPeer() {
		return nil, nil, nil
	}
	in, err = ReadInbound(r, root.Keys)
	return root, in, err
}

// Grant returns the grant that the run counts under, or nil.
func (st *State) Grant(r storage.Reader) (*grant, error) {
	_, in, err := st.InboundRoot(r)
	if err != nil || in == nil {
		return nil, err
	}
	return ReadGrant(r, st.TenantID, &in.Origin)
}

// Closed reports whether no run may continue under the grant.
func (g *grant) Closed() bool { return g != nil && g.Limit == 0 }

// hasRoom reports whether another run may get a slot.
func (g *grant) hasRoom(tx storage.Tx) (bool, error) {
	if g == nil || g.Limit < 0 {
		return true, nil
	}
	free := g.Limit - g.Runs
	children, err := g.list(tx, g.children, free, func(st *State) bool { return !st.Slotless })
	return int64(len(children)) < free, err
}

// firstHeld returns the oldest run that waits for a slot, if there is one.
func (g *grant) firstHeld(tx storage.Tx) ([]Keys, error) {
	return g.list(tx, g.waiting, 1, func(st *State) bool { return st.Phase() == AwaitingSlot })
}

// list returns the first n runs under prefix if there are that many, and fewer otherwise. In the
// first case it has verified them, and deleted the entries of those that are not valid.
func (g *grant) list(tx storage.Tx, prefix string, n int64, valid func(*State) bool) ([]Keys, error) {
	for n > 0 {
		var entries []string
		err := tx.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
			entries = append(entries, strings.Clone(key))
			return int64(len(entries)) < n
		})
		if err != nil || int64(len(entries)) < n {
			return nil, err
		}
		var runs []Keys
		for _, key := range entries {
			k := Keys{g.tenantID, key[strings.LastIndexByte(key, '/')+1:]}
			switch st, err := ReadState(tx, k); {
			case err == nil && !st.Status.Final() && valid(st):
				runs = append(runs, k)
			case err == nil || Unreadable(err):
				tx.Delete(key)
			default:
				return nil, err
			}
		}
		if len(runs) == len(entries) {
			return runs, nil
		}
	}
	return nil, nil
}

// Admit refuses a new run of the peer if there is no slot for it, or if older runs wait for one.
func (g *grant) Admit(tx storage.Tx, limit *int64) error {
	if g.Limit = quota.GrantLimit(limit); limit == nil {
		return nil
	}
	room, err := g.hasRoom(tx)
	if err != nil {
		return err
	}
	if held, err := g.firstHeld(tx); err != nil || room && len(held) == 0 {
		return err
	}
	return fault.New(fault.RateLimited, "The grant's limit of %d concurrent runs has been reached; retry later.", *limit).
		With("limit", "grant.max_concurrent_runs").With("max", *limit).After(time.Second)
}

// hold lists a run that waits for a slot.
func (g *grant) hold(tx storage.Tx, st *State) {
	if g != nil {
		tx.Set(g.waiting+st.ListEntry(), nil)
	}
}

// acquire counts the slot that a run has got.
func (g *grant) acquire(tx storage.Tx, st *State) error {
	if g == nil {
		return nil
	}
	if st.ParentID == "" {
		g.Runs++
		g.Save(tx)
	} else {
		tx.Set(g.children+st.ListEntry(), nil)
	}
	return g.advance(tx, st)
}

// leaveGrant stops counting the run's slot, or its wait for one.
func (st *State) leaveGrant(tx storage.Tx) error {
	g, err := st.Grant(tx)
	if err != nil || g == nil {
		return err
	}
	if st.ParentID != "" {
		tx.Delete(g.children + st.ListEntry())
	} else if !st.Slotless {
		g.Runs--
		g.Save(tx)
	}
	return g.advance(tx, st)
}

// advance takes st off the list of runs that wait for a slot, and lets the next of them try.
func (g *grant) advance(tx storage.Tx, st *State) error {
	if st.HasWaited {
		tx.Delete(g.waiting + st.ListEntry())
	}
	if g.Limit <= 0 {
		return nil
	}
	next, err := g.firstHeld(tx)
	for _, k := range next {
		ScheduleCheckNow(tx, k)
	}
	return err
}
