package registry

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/negotiation"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/cache"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// ReportKeys is the prefix of the peers' latest reports. The keys belong to no tenant.
	ReportKeys = "peers/heard/"
	// MaxReport limits what is stored about one peer, in bytes of JSON.
	MaxReport = 256 << 10
	// maxReportingNodes limits the number of stored nodes per peering.
	maxReportingNodes = 64
)

// Report is what a node of another organisation last reported about itself, and the agreement that resulted. It is stored so that
// every node of the cluster knows it, including one that has just started.
type Report struct {
	PeeringID    string                `json:"peering_id"`
	StackID      string                `json:"stack_id"`
	Address      string                `json:"address"`
	Info         Info                  `json:"info"`
	Capabilities Capabilities          `json:"capabilities"`
	Agreement    negotiation.Agreement `json:"agreement"`
	ReceivedAt   time.Time             `json:"heard_at"`
}

// Same reports whether r and other have the same content, regardless of when it was received.
func (r *Report) Same(other *Report) bool {
	a, b := *r, *other
	a.ReceivedAt, b.ReceivedAt = time.Time{}, time.Time{}
	return reflect.DeepEqual(a, b)
}

// Omits reports whether r lists the nodes of its cluster, and stackID isn't one of them.
func (r *Report) Omits(stackID string) bool {
	nodes := r.Capabilities.Nodes
	return slices.Contains(nodes, r.StackID) && !slices.Contains(nodes, stackID)
}

// ChangesImports reports whether storing r would change the grants that p has at the peer.
func (r *Report) ChangesImports(p *Peering) bool {
	grants := r.Capabilities.Grants
	if grants == nil || len(grants)+len(p.Imports) == 0 {
		return false
	}
	return !reflect.DeepEqual(ReverseGrants(grants), p.Imports)
}

// ReportCommands are the store commands that change peers' reports.
type ReportCommands struct {
	Put storage.Call[Report, bool]
}

// DefineReports adds the commands to reg.
func DefineReports(reg *storage.Registry) *ReportCommands {
	tenancy.Platform.Declare(reg, ReportKeys+"{peering}/{stack}")
	return &ReportCommands{Put: storage.Define(reg, "peer.heard", putReport)}
}

// putReport stores a peer's report and updates the peering from it: the grants that we have there, the CAs of the peer's organisation, and the
// addresses of its listeners. The reports of nodes that have left the peer's cluster are deleted. The result says whether anything changed.
func putReport(tx storage.Tx, r Report) (changed bool, err error) {
	p, err := GetPeering(tx, r.PeeringID)
	if err != nil {
		return false, err
	}
	if err := r.check(&p); err != nil {
		return false, err
	}
	prefix := ReportKeys + p.ID + "/"
	old, err := list[Report](tx, prefix, skip)
	if err != nil {
		return false, err
	}
	at := slices.IndexFunc(old, func(o Report) bool { return o.StackID == r.StackID })
	if at < 0 || !old[at].Same(&r) {
		if at < 0 && len(old) >= maxReportingNodes {
			last := slices.MinFunc(old, func(a, b Report) int { return a.ReceivedAt.Compare(b.ReceivedAt) })
			tx.Delete(prefix + last.StackID)
		}
		r.ReceivedAt, changed = tx.Now(), true
		if err := jsonkv.Set(tx, prefix+r.StackID, r); err != nil {
			return false, err
		}
	}
	by := tenancy.By{Principal: "spiffe://" + p.TrustDomain + "/node/" + r.StackID}
	adopted, err := r.adopt(tx, &p, by)
	if err != nil {
		return false, err
	}
	changed = changed || adopted
	// The reported listeners are adopted only if the peer was reached at one of them: the address in an invitation may be the
	// only one that works.
	listeners := slices.Compact(slices.Clone(r.Capabilities.Members)) // the nodes of a cluster may share one
	adopt := !p.BehindIngress() && slices.Contains(listeners, r.Address) && trust.ValidAddresses(listeners) == nil
	for _, o := range old {
		left := r.Omits(o.StackID) ||
			adopt && !slices.Contains(listeners, o.Address) // if it has not left, it will soon report again
		if left && o.StackID != r.StackID {
			tx.Delete(prefix + o.StackID)
			changed = true
		}
	}
	if adopt && !slices.Equal(listeners, p.Addresses) {
		if _, err := setAddresses(tx, PeeringChange{PeeringID: p.ID, Addresses: listeners, By: by}); err != nil {
			return false, err
		}
		changed = true
	}
	return changed, nil
}

// adopt changes the peering p by what the peer says of itself: what we may do there, and its CAs.
func (r *Report) adopt(tx storage.Tx, p *Peering, by tenancy.By) (changed bool, err error) {
	if r.ChangesImports(p) {
		imports := ReverseGrants(r.Capabilities.Grants)
		if *p, err = setImports(tx, PeeringChange{PeeringID: p.ID, Grants: imports, By: by}); err != nil {
			return false, err
		}
		changed = true
	}
	followed, err := p.follow(tx, r.Capabilities.CAs, by)
	if err != nil {
		return false, err
	}
	trusted, err := p.followed(tx, r.Capabilities.CAs, by)
	return changed || followed || trusted, err
}

// check refuses a report that isn't of the cluster that p is with, or too large.
func (r *Report) check(p *Peering) error {
	switch {
	case p.State != PeeringActive:
		return fault.New(fault.Conflict, "The peer's capability report was not stored because peering %s is %s.", p.ID, p.State)
	case r.Info.TrustDomain != p.TrustDomain || r.Info.ClusterID != p.ClusterID:
		return fault.Invalid("cluster_id",
			"Rejected the capability report from node %s: the node is not in the peer's cluster (peering %s).", r.StackID, p.ID)
	case !id.Valid(r.StackID) || r.Info.StackID != r.StackID:
		return fault.Invalid("stack_id", "The node name (stack_id) must be 1 to %d characters of [A-Za-z0-9._-].", id.MaxLen)
	}
	if raw, err := json.Marshal(r); err != nil || len(raw) > MaxReport {
		return fault.Invalid("capabilities", "A peer's capability report must be at most %d bytes.", MaxReport)
	}
	return nil
}

// Reports are the latest reports by peering, each list ordered by node. The lists are shared and must not be modified.
type Reports map[string][]Report

// NewReportCache returns a cache of all reports. log may be nil.
func NewReportCache(store storage.Store, log *zap.Logger) *cache.Cache[Reports] {
	return cache.New(cache.Options[Reports]{
		Store: store, Prefixes: []string{ReportKeys}, What: "peers", Logger: log,
		Read: func(s storage.Snapshot) (Reports, error) {
			all := Reports{}
			err := s.Scan(storage.Prefix(ReportKeys), func(key string, raw []byte) bool {
				all.set(key, raw)
				return true
			})
			return all, err
		},
		Apply: func(old Reports, changes []storage.Change) Reports {
			next := maps.Clone(old)
			for _, c := range changes {
				next.set(c.Key, c.Value)
			}
			return next
		},
	})
}

// set replaces one report; nil removes it, and so does one that can't be read, which will soon be replaced.
func (all Reports) set(key string, raw []byte) {
	peeringID, stackID, _ := strings.Cut(strings.TrimPrefix(key, ReportKeys), "/")
	list := slices.DeleteFunc(slices.Clone(all[peeringID]), func(r Report) bool { return r.StackID == stackID })
	var r Report
	if raw != nil && jsonkv.Decode(key, raw, &r) == nil {
		list = append(list, r)
		slices.SortFunc(list, func(a, b Report) int { return strings.Compare(a.StackID, b.StackID) })
	}
	if len(list) == 0 {
		delete(all, peeringID)
		return
	}
	all[strings.Clone(peeringID)] = list
}
