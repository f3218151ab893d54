package ledger

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Role is this cluster's side of a ledger.
type Role = run.Side

// The origin buys, and the executor sells.
const (
	Origin   = run.AsOrigin
	Executor = run.AsExecutor
)

// State says whether a ledger takes pages.
type State string

const (
	// Open ledgers take pages.
	Open State = "open"
	// Stopped ledgers have met a contradiction. Priced runs are refused until a new ledger begins.
	Stopped State = "stopped"
	// Closed ledgers have ended. What was not countersigned is unsettled.
	Closed State = "closed"
)

// Name identifies a ledger at both of its sides.
type Name struct {
	PeeringID         string `json:"peering_id"`
	OriginClusterID   string `json:"origin_cluster_id"`
	ExecutorClusterID string `json:"executor_cluster_id"`
	// Generation counts the earlier ledgers with the same peering and clusters.
	Generation uint32 `json:"generation"`
}

// LedgerID returns the id that the ledger's heads have. It depends on the peering, so a peer can't
// reach another's ledger by claiming its cluster id.
func (n Name) LedgerID() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%s/%s/%d", n.PeeringID, n.OriginClusterID, n.ExecutorClusterID, n.Generation))
	return "ldg_" + hex.EncodeToString(sum[:12])
}

// Ledger is the state of one ledger at this cluster. Its times are those of the ledger's clock.
type Ledger struct {
	ID string `json:"ledger_id"`
	Name
	Role Role `json:"role"`
	// Organization and TrustDomain are the peer's.
	Organization string `json:"organization"`
	TrustDomain  string `json:"trust_domain"`
	// Local has the tenants of a local peering.
	Local registry.LocalParties `json:"local,omitzero"`
	// Self is this side, with the cluster id that it had when the runs crossed.
	Self      receipt.Party `json:"self"`
	CreatedAt time.Time     `json:"created_at"`

	State State `json:"state"`
	// Reason says why the ledger is stopped or closed.
	Reason string `json:"reason,omitempty"`
	// StopShared says that both sides know that the ledger has stopped.
	StopShared bool `json:"stop_shared,omitempty"`
	// Rewound says that this cluster was recovered, and has not compared the open ledger with the peer's yet.
	// BehindSince is when such an executor found that it lacks pages, by the store's clock.
	Rewound     bool      `json:"rewound,omitempty"`
	BehindSince time.Time `json:"behind_since,omitzero"`

	// Head is the number of the last page, or 0.
	Head     int64        `json:"head"`
	HeadHash receipt.Hash `json:"head_hash,omitzero"`
	// Countersigned is the last page whose countersignature the executor has.
	Countersigned int64 `json:"countersigned"`
	// Stated is the month of the last statement, and StatedPage its page.
	Stated     receipt.Month `json:"stated,omitempty"`
	StatedPage int64         `json:"stated_page,omitempty"`
	// Asked is the last month whose statement the origin has asked for. Its missing lines are final.
	Asked receipt.Month `json:"asked,omitempty"`
	// Expired is the last page that has expired. Statements among those pages stay.
	Expired int64 `json:"expired,omitempty"`
	// Revision rises whenever the origin changes its open lines, other than by adding one. A page is
	// compared outside the writer, and stored only if the revision is still the same.
	Revision int64 `json:"revision,omitempty"`

	// OpenLines counts own lines that wait for a page, except for MissingLines.
	OpenLines     int64 `json:"open_lines"`
	MissingLines  int64 `json:"missing_lines"`
	DisputedLines int64 `json:"disputed_lines"`
	// Proposals wait for the partner to propose the same amount.
	Proposals []Proposal `json:"proposals,omitempty"`
	// StrayLines counts the disputed lines for which the origin had no open line.
	StrayLines int64     `json:"stray_lines,omitempty"`
	DisputedAt time.Time `json:"disputed_at,omitzero"`
	MissingAt  time.Time `json:"missing_at,omitzero"`
	// Overdue says that a page or a statement has had no countersignature for too long.
	Overdue bool `json:"overdue,omitempty"`
	// Rejected says why the origin has rejected the executor's last response, if it has.
	Rejected   string    `json:"rejected,omitempty"`
	RejectedAt time.Time `json:"rejected_at,omitzero"`
	// SyncedAt is when the origin last had all pages. It is stored only now and then.
	SyncedAt time.Time `json:"synced_at,omitzero"`
}

// List returns the ledgers of a peering, or of all if peeringID is "", oldest first.
func List(r storage.Reader, peeringID string) ([]Ledger, error) {
	prefix := ledgerKeys
	if peeringID != "" {
		prefix = ledgerKey(peeringID, "")
	}
	var all []Ledger
	var bad error
	err := r.Scan(storage.Prefix(prefix), func(key string, raw []byte) bool {
		var l Ledger
		bad = jsonkv.Decode(key, raw, &l)
		all = append(all, l)
		return bad == nil
	})
	if err = cmp.Or(err, bad); err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b Ledger) int {
		return cmp.Or(a.CreatedAt.Compare(b.CreatedAt), cmp.Compare(a.Generation, b.Generation))
	})
	return all, nil
}

// Get returns one ledger of a peering, or fault.NotFound.
func Get(r storage.Reader, peeringID, ledgerID string) (*Ledger, error) {
	l, err := jsonkv.Find[Ledger](r, ledgerKey(peeringID, ledgerID))
	if l == nil && err == nil {
		err = fault.New(fault.NotFound, "The peering %s has no ledger %q.", peeringID, ledgerID)
	}
	return l, err
}

// latest returns the last generation of the ledger between name's clusters, or nil.
func latest(r storage.Reader, name Name, role Role) (last *Ledger, err error) {
	for name.Generation = 0; ; name.Generation++ {
		l, err := jsonkv.Find[Ledger](r, ledgerKey(name.PeeringID, name.storedID(role)))
		if l == nil {
			return last, err
		}
		last = l
	}
}

// newLedger returns an empty ledger, which is closed if its peering has been deleted.
func newLedger(r storage.Reader, name Name, role Role, now time.Time) (*Ledger, error) {
	l := &Ledger{ID: name.storedID(role), Name: name, Role: role, CreatedAt: now, State: Open}
	c, err := registry.GetCluster(r)
	if err != nil {
		return nil, err
	}
	ours, _ := l.clusters()
	l.Self = receipt.Party{Organization: c.Organization, TrustDomain: c.TrustDomain, ClusterID: ours}
	p, err := registry.GetPeering(r, name.PeeringID)
	if fault.Is(err, fault.NotFound) {
		l.State, l.Reason, err = Closed, "revoked", nil
	}
	l.Organization, l.TrustDomain, l.Local = p.Organization, p.TrustDomain, p.Local
	return l, err
}

// latestOrNew is latest, but returns a new ledger instead of nil.
func latestOrNew(r storage.Reader, name Name, role Role, now time.Time) (*Ledger, error) {
	l, err := latest(r, name, role)
	if l == nil && err == nil {
		name.Generation = 0
		return newLedger(r, name, role, now)
	}
	return l, err
}

// clusters returns the ids of this cluster and of the peer's, as the ledger has them.
func (l *Ledger) clusters() (ours, theirs string) {
	if l.Role == Origin {
		return l.OriginClusterID, l.ExecutorClusterID
	}
	return l.ExecutorClusterID, l.OriginClusterID
}

// Parties returns what the ledger's heads and statements begin with.
func (l *Ledger) Parties() receipt.Parties {
	if l.IsLocal() {
		return l.localParties()
	}
	_, theirs := l.clusters()
	peer := receipt.Party{Organization: l.Organization, TrustDomain: l.TrustDomain, ClusterID: theirs}
	if l.Role == Origin {
		return receipt.Parties{Ledger: l.ID, Origin: l.Self, Executor: peer}
	}
	return receipt.Parties{Ledger: l.ID, Origin: peer, Executor: l.Self}
}

// joins reports whether the ledger is between this cluster and the present one of the live
// peering p. After a restore of either side it is not, and nothing is added to it.
func (l *Ledger) joins(clusterID string, p *registry.Peering) bool {
	ours, theirs := l.clusters()
	return (ours == clusterID || l.IsLocal()) && theirs == p.ClusterID && p.Live()
}

// The reasons for refusing priced runs.
const (
	holdStopped = "ledger_stopped"
	holdOverdue = "not_countersigned"
)

// hold returns why the ledger lets no priced runs pass, or "". This cluster countersigns a local ledger
// itself, so that is overdue only after the cluster's own downtime, for which no buyer is refused.
func (l *Ledger) hold() string {
	switch {
	case l.State == Stopped:
		return holdStopped
	case l.State == Open && l.Overdue && l.Role == Executor && !l.IsLocal():
		return holdOverdue
	}
	return ""
}

// put stores the ledger, and sets or lifts its hold on priced runs.
func (l *Ledger) put(tx storage.Tx) error {
	key := holdKey(l.PeeringID, l.Role)
	var old holdRecord
	if _, err := jsonkv.Get(tx, key, &old); err != nil {
		return err
	}
	if h := (holdRecord{LedgerID: l.ID, Reason: l.hold()}); h.Reason == "" && old.LedgerID == l.ID {
		tx.Delete(key)
	} else if h.Reason != "" && h != old {
		if err := jsonkv.Set(tx, key, h); err != nil {
			return err
		}
	}
	return jsonkv.Set(tx, ledgerKey(l.PeeringID, l.ID), l)
}

// audit appends a record about the ledger to the platform's audit log.
func (l *Ledger) audit(tx storage.Tx, action string, details map[string]any) error {
	details["ledger_id"], details["organization"], details["role"] = l.ID, l.Organization, string(l.Role)
	return tenancy.By{Principal: "ledger"}.Audit(tx, action, "peering/"+l.PeeringID, details)
}

type holdRecord struct {
	LedgerID string `json:"ledger_id"`
	Reason   string `json:"reason"`
}

// Refusal returns why this cluster takes no priced runs from a peering: "ledger_stopped",
// "not_countersigned", or "" if it takes them.
func Refusal(r storage.Reader, peeringID string) (reason string, err error) {
	var h holdRecord
	_, err = jsonkv.Get(r, holdKey(peeringID, Executor), &h)
	return h.Reason, err
}
