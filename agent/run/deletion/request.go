package deletion

import (
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/retention"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Status says how far a request has come in one tenant.
type Status string

// The statuses. A peer's answer has one of the last four.
const (
	Planned  Status = "planned" // the request has not been made
	Deleting Status = "deleting"
	Waiting  Status = "waiting" // for an administrator's decision, or a peer's answer
	Deleted  Status = "deleted"
	Refused  Status = "refused"
	Unable   Status = "unable"
)

// Outcome is a status with its explanation.
type Outcome struct {
	Status Status `json:"status"`
	Reason string `json:"reason,omitempty"`
}

// worse returns the outcome that is further from Deleted.
func (o Outcome) worse(other Outcome) Outcome {
	order := []Status{Deleted, Unable, Refused, Waiting}
	if slices.Index(order, other.Status) > slices.Index(order, o.Status) {
		return other
	}
	return o
}

// Scope is what one tenant asks another to delete: a user's data up to a time, or some runs.
type Scope struct {
	UserID string    `json:"user_id,omitempty"`
	RunIDs []string  `json:"run_ids,omitempty"`
	Until  time.Time `json:"created_until"`
}

// Ask is a request to a peer's tenant. Its scope is cleared once the peer has answered.
type Ask struct {
	PeeringID    string `json:"peering_id"`
	Organization string `json:"organization"`
	TenantID     string `json:"tenant_id"`
	Scope
	Outcome
}

// request is the stored record of a deletion. It is the same at an origin, a broker and a seller.
type request struct {
	tenancy.RunDeletion
	// Outcome is that of this tenant's own copy.
	Outcome
	// Buyer is the run.Origin.BuyerID of Origin, if that is known.
	Buyer string `json:"buyer,omitempty"`
	// UserID and its memory's Namespace are kept only until the own copy is deleted. A request that a
	// restore has brought back gets them from the indexer.
	UserID    string `json:"user_id,omitempty"`
	Namespace string `json:"namespace,omitempty"`

	By          tenancy.By `json:"by"`
	RequestedAt time.Time  `json:"requested_at"`
	// Addressed says that no covered run is on its way any more, and that Asks is complete.
	Addressed bool  `json:"addressed,omitempty"`
	Asks      []Ask `json:"asks,omitempty"`
}

// ref identifies a request.
type ref struct {
	TenantID string `json:"tenant_id"`
	ID       string `json:"deletion_id"`
}

// openKeys lists the requests that have not ended, by tenant and origin. A value is the request's Status.
const openKeys = "run-deletion-open/"

func (x ref) key() string { return tenancy.TenantKey(x.TenantID, "run-deletions", x.ID) }

func (q *request) ref() ref { return ref{q.TenantID, q.ID()} }

func openPrefix(tenantID, origin string) string {
	return openKeys + tenantID + "/" + run.Hash(origin)[:16] + "/"
}

// openRef returns the request of a key that follows openKeys.
func openRef(name string) ref {
	tenantID, _, _ := strings.Cut(name, "/")
	return ref{tenantID, name[strings.LastIndexByte(name, '/')+1:]}
}

// read returns nil if there is no such request.
func (x ref) read(r storage.Reader) (*request, error) { return jsonkv.Find[request](r, x.key()) }

// requestsOf returns the requests with a subject, the oldest first.
func requestsOf(r storage.Reader, tenantID, subject string) (all []*request, err error) {
	prefix := ref{tenantID, tenancy.RunDeletionPrefix(subject)}.key()
	names, err := namesBelow(r, prefix)
	for _, name := range names {
		q, err := jsonkv.Find[request](r, prefix+name)
		if err != nil {
			return nil, err
		}
		all = append(all, q)
	}
	return all, err
}

// namesBelow returns the rest of each key that begins with prefix.
func namesBelow(r storage.Reader, prefix string) (names []string, err error) {
	err = r.Scan(storage.Prefix(prefix), func(key string, _ []byte) bool {
		names = append(names, strings.Clone(key[len(prefix):]))
		return true
	})
	return names, err
}

// newUserRequest returns the request for a user of an origin.
func newUserRequest(tenant *tenancy.Tenant, origin, userID string) *request {
	q := new(request)
	q.RunDeletion = tenancy.RunDeletion{TenantID: tenant.ID, Subject: tenant.UserHash(origin, userID), OfUser: true, Origin: origin}
	q.setUser(userID)
	return q
}

func (q *request) setUser(userID string) {
	q.UserID = userID
	q.Namespace = tool.User{ID: userID, Origin: q.Origin}.Namespace()
}

// domain returns the trust domain of Origin.
func (q *request) domain() string {
	domain, _, _ := strings.Cut(q.Origin, "/")
	return domain
}

// coversUser reports whether a run is one of the user's that existed when the request was made.
func (q *request) coversUser(t *retention.Tombstone) bool {
	createdMS := t.RootMS
	if q.FromBuyer {
		createdMS = t.RootOriginMS
	}
	return q.OfUser && t.User == q.Subject && createdMS <= q.Until.UnixMilli()
}

// localUntil returns the cut-off for times of this cluster's clock, which may be behind a buyer's.
func (q *request) localUntil() time.Time {
	if !q.RequestedAt.IsZero() && q.RequestedAt.Before(q.Until) {
		return q.RequestedAt
	}
	return q.Until
}

func (q *request) endedHere() bool { return q.Status == Deleted || q.Status == Refused }

func (q *request) isOpen() bool {
	return !q.endedHere() || slices.ContainsFunc(q.Asks, func(a Ask) bool { return a.Status == Waiting })
}

func (q *request) save(tx storage.Tx) error {
	if q.endedHere() {
		q.UserID = ""
		q.Namespace = ""
	}

	open := openPrefix(q.TenantID, q.Origin) + q.ID()
	if q.isOpen() {
		tx.Set(open, []byte(q.Status))
	} else {
		tx.Delete(open)
	}
	return jsonkv.Set(tx, q.ref().key(), q)
}

// carryOut makes the leader work on the request, and lists it for the backup targets. It doesn't save q.
func (q *request) carryOut(tx storage.Tx) error {
	q.Status = Deleting
	return jsonkv.Set(tx, tenancy.RunDeletionKeys+q.TenantID+"/"+q.ID(), &q.RunDeletion)
}

// audit records a step. A reason is left out, because its author may have named the user in it.
func (q *request) audit(tx storage.Tx, by tenancy.By, action string, details map[string]any) error {
	record := by.In(q.TenantID).Record("deletion."+action, "deletion/"+q.ID(), details)
	if q.FromBuyer {
		record.Peer = q.domain()
	}
	_, err := tenancy.AppendAudit(tx, record)
	return err
}
