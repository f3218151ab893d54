package deletion

import (
	"context"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/retention"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// Peers is what deletions need of the federation.
type Peers interface {
	// Ask sends an ask for a tenant. An error means that the peer has not answered.
	Ask(ctx context.Context, tenantID string, ask Ask) (Outcome, error)
	// Buyers returns the buyers of a tenant that a name stands for: ORGANIZATION, ORGANIZATION/TENANT, or
	// a tenant of this cluster.
	Buyers(r storage.Reader, tenantID, name string) ([]run.Origin, error)
	// Disputed reports whether the buyer of a tenant's run disputes the receipt.
	Disputed(ctx context.Context, tenantID, runID string) (bool, error)
}

// Archive is the copy of runs outside of the cluster.
type Archive interface {
	Exists(r storage.Reader) (bool, error)
	Delete(ctx context.Context, rows Rows) error
}

// Rows selects runs of an Archive. Its fields are those of postgres.Selection.
type Rows struct {
	TenantID       string
	RunIDs         []string
	Origin         string
	Claimed        []string
	UserHash       string
	Until          time.Time
	UserID, Domain string
}

// Options configure a Service. All are required.
type Options struct {
	Store    storage.Store
	Commands *Commands
	Outbound *outbound.Service
	Peers    Peers
	Archive  Archive
	Logger   *zap.Logger
}

// Service takes requests, and carries them out while its node leads. It is safe for concurrent use.
type Service struct {
	o     Options
	task  *leader.Task
	turns map[string]*turn // by the key after openKeys; only passes use it
}

// New returns a Service, which must be closed. The store must not have been started.
func New(o Options) *Service {
	s := &Service{o: o, turns: map[string]*turn{}}
	s.task = leader.Start(leader.Options{
		Store: o.Store, Name: "run_deletion", Pass: s.pass, Track: openKeys, Watch: []string{indexKey, scrubDueKey},
		Logger: o.Logger,
	})
	return s
}

// Close stops watching the store.
func (s *Service) Close() { s.task.Close() }

// DeleteAgain repeats the deletions that a restored backup lacks.
func (s *Service) DeleteAgain(ctx context.Context, all []tenancy.RunDeletion) error {
	out, err := leader.Split(len(all), 200, func(from, to int) error {
		_, _, err := s.o.Commands.again.Do(ctx, s.o.Store, "", all[from:to])
		return err
	})
	if err != nil {
		return err
	}
	return out.Err()
}

const (
	// MaxReason limits the reason of a refusal, in bytes.
	MaxReason = 500
	// maxNamed limits the runs that a request stores by their ids.
	maxNamed = 5000
	// repeatWindow is how long an order for the subject of an unfinished request only shows that request.
	repeatWindow = 24 * time.Hour
)

// Order is what an administrator asks for.
type Order struct {
	RunID  string `json:"run_id"`
	UserID string `json:"user_id"`
	Buyer  string `json:"buyer"`
	// Refusal refuses the buyer's requests, for this reason.
	Refusal string `json:"refusal"`
	// Without Confirm, nothing changes.
	Confirm bool `json:"confirm"`
}

func (o *Order) validate() error {
	switch {
	case o.RunID != "" && o.UserID != "":
		return fault.Invalid("user_id", "run_id and user_id must not both be set.")
	case o.RunID+o.UserID+o.Buyer == "":
		return fault.Invalid("run_id", "One of run_id, user_id and buyer must be set.")
	case o.Refusal != "" && o.Buyer == "":
		return fault.Invalid("refusal", "refusal must be omitted without buyer.")
	case len(o.Refusal) > MaxReason || !run.Printable(o.Refusal):
		return fault.Invalid("refusal", "refusal must be at most %d bytes, without control characters.", MaxReason)
	case o.RunID != "" && !id.Valid(o.RunID):
		return state.ErrNoRun()
	}
	return validateUser(o.UserID)
}

func validateUser(userID string) error {
	if len(userID) > run.MaxContextText || !run.Printable(userID) {
		return fault.Invalid("user_id", "user_id must be at most %d bytes, without control characters.", run.MaxContextText)
	}
	return nil
}

// requireIndexes returns an error until all that a request covers can be found.
func requireIndexes(r storage.Reader) error {
	if err := feature.RunDeletion.Require(r); err != nil {
		return err
	}

	indexing, err := r.Get(indexKey)
	if indexing != nil {
		return fault.New(fault.Unavailable, "The cluster is still indexing its stored runs; retry shortly.").
			With("service", "store").After(time.Second)
	}
	return err
}

// plan is what an order would do.
type plan struct {
	// known are the stored requests that the order is about.
	known []*request
	// next is set if the order calls for a new request.
	next *survey
	// unsettled are the subject's other requests whose data a peer may still have.
	unsettled []*request
	// later counts the runs that are newer than a request which waits only for peers.
	later int
}

// Delete decides about a buyer's waiting requests, or makes a new request, and returns the requests
// that the order is about. An order that repeats an earlier one changes nothing.
func (s *Service) Delete(ctx context.Context, by tenancy.Actor, o Order) (reports []Report, index uint64, err error) {
	if err := o.validate(); err != nil {
		return nil, 0, err
	}

	var p plan
	err = s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		index = r.Index()
		if p, err = s.plan(r, by.Auth.TenantID, &o); err == nil && !o.Confirm {
			reports, err = p.report(r)
		}
		return err
	})
	if err != nil || !o.Confirm {
		return reports, index, err
	}

	refs, at, err := s.execute(ctx, by.ForTenant(), &o, &p)
	index = max(index, at)
	if err != nil {
		return nil, index, err
	}

	err = s.o.Store.View(ctx, storage.Read{MinIndex: index}, func(r storage.Snapshot) (err error) {
		done := plan{unsettled: p.unsettled, later: p.later}
		if p.next != nil {
			done.unsettled = unsettled(slices.Concat(p.unsettled, p.known))
		}

		if done.known, err = readAll(r, refs); err == nil {
			reports, err = done.report(r)
		}
		return err
	})
	return reports, index, err
}

func readAll(r storage.Reader, refs []ref) (all []*request, err error) {
	for _, x := range refs {
		q, err := x.read(r)
		if err != nil {
			return nil, err
		}
		if q != nil {
			all = append(all, q)
		}
	}
	return all, nil
}

// execute carries a plan out, and returns the requests to show.
func (s *Service) execute(ctx context.Context, by tenancy.By, o *Order, p *plan) (refs []ref, index uint64, err error) {
	if p.next != nil {
		args := beginArgs{Request: *p.next.q, Links: p.next.links()}
		args.Request.By = by
		deletionID, index, err := s.o.Commands.begin.Do(ctx, s.o.Store, id.New(id.Command), args)
		return []ref{{by.TenantID, deletionID}}, index, err
	}

	for _, q := range p.known {
		refs = append(refs, q.ref())
		if q.Status != Waiting {
			continue
		}
		if _, index, err = s.o.Commands.decide.Do(ctx, s.o.Store, "", decideArgs{q.ref(), by, o.Refusal}); err != nil {
			return nil, index, err
		}
	}
	return refs, index, nil
}

func (s *Service) plan(r storage.Reader, tenantID string, o *Order) (p plan, err error) {
	if err := requireIndexes(r); err != nil {
		return p, err
	}

	var buyer run.Origin
	if o.Buyer != "" {
		buyers, err := s.o.Peers.Buyers(r, tenantID, o.Buyer)
		if err == nil {
			p.known, err = buyersRequests(r, tenantID, o)
		}

		waits := slices.ContainsFunc(p.known, func(q *request) bool { return q.Status == Waiting })
		switch {
		case err != nil:
			return p, err
		case o.Refusal != "" && !waits:
			return p, fault.New(fault.Conflict, "No such request of this buyer is waiting for a decision.")
		case len(p.known) > 0:
			return p, nil
		case len(buyers) == 0:
			return p, fault.New(fault.NotFound, "There is no such buyer; name it as ORGANIZATION/TENANT.").With("field", "buyer")
		case o.RunID+o.UserID == "":
			return p, nil
		case len(buyers) > 1:
			return p, fault.Invalid("buyer", "buyer must be ORGANIZATION/TENANT, because the organisation has several tenants here.")
		}
		buyer = buyers[0]
	}

	q, err := newRequest(r, tenantID, &buyer, o)
	if err != nil {
		return p, err
	}
	return s.planOwn(r, q)
}

// organizationOf returns the first part of a run.Origin.BuyerID.
func organizationOf(buyerID string) string {
	organization, _, _ := strings.Cut(buyerID, "/")
	return organization
}

// buyersRequests returns the open requests of the order's buyer that are about its run or user, if it has one.
func buyersRequests(r storage.Reader, tenantID string, o *Order) ([]*request, error) {
	names, err := namesBelow(r, openKeys+tenantID+"/")
	if err != nil {
		return nil, err
	}

	refs := make([]ref, len(names))
	for i, name := range names {
		refs[i] = openRef(tenantID + "/" + name)
	}

	all, err := readAll(r, refs)
	return slices.DeleteFunc(all, func(q *request) bool {
		ofBuyer := q.Buyer == o.Buyer || organizationOf(q.Buyer) == o.Buyer
		otherUser := o.UserID != "" && q.UserID != o.UserID
		otherRun := o.RunID != "" && !slices.Contains(q.RunIDs, o.RunID)
		return !q.FromBuyer || !ofBuyer || otherUser || otherRun
	}), err
}

// newRequest returns the request for an order's run or user. buyer is empty if the order names none.
func newRequest(r storage.Reader, tenantID string, buyer *run.Origin, o *Order) (*request, error) {
	tenant, err := tenancy.GetTenant(r, tenantID)
	if err != nil {
		return nil, err
	}

	var origin, buyerID string
	if o.Buyer != "" {
		origin = buyer.Name()
		buyerID = buyer.BuyerID()
	}

	q := newUserRequest(tenant, origin, o.UserID)
	if o.RunID != "" {
		q = new(request)
		q.RunDeletion = tenancy.RunDeletion{
			TenantID: tenantID, Subject: tenant.KeyedHash("run " + o.RunID), Origin: origin, RunIDs: []string{o.RunID},
		}
		err = q.adoptRun(r, tenant)
	}

	q.Buyer = buyerID
	q.Status = Planned
	q.Until = time.Now().Add(time.Hour) // whatever the leader's clock says; evalBegin sets the time
	return q, err
}

// adoptRun checks the one run that a request names, if that is stored, and takes over its origin.
func (q *request) adoptRun(r storage.Reader, tenant *tenancy.Tenant) error {
	st, err := state.ReadState(r, state.KeysOf(q.TenantID, q.RunIDs[0]))
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}

	t, err := retention.NewTombstone(r, tenant, st)
	if err != nil {
		return err
	}
	if q.Origin != "" && q.Origin != t.Origin {
		return state.ErrNoRun()
	}
	q.Origin = t.Origin

	if st.ParentID == "" {
		return nil
	}
	return fault.New(fault.Conflict, "Cannot delete a child run alone; delete its root run, %s.", t.RootID).With("run_id", t.RootID)
}

// planOwn decides whether q is a new request, or repeats the last one with its subject.
func (s *Service) planOwn(r storage.Reader, q *request) (p plan, err error) {
	covered, err := newSurvey(r, q)
	if err != nil {
		return p, err
	}
	earlier, err := requestsOf(r, q.TenantID, q.Subject)
	if err != nil {
		return p, err
	}

	isNew := true
	if len(earlier) > 0 {
		p.known = earlier[len(earlier)-1:]
		p.unsettled = unsettled(earlier[:len(earlier)-1])
		isNew, err = s.supersedes(r, covered, p.known[0])
	} else if !q.OfUser && covered.isEmpty() {
		err = s.requireArchive(r)
	}
	if err != nil {
		return p, err
	}
	if !isNew {
		p.later = len(covered.runs)
		return p, nil
	}

	named := len(covered.linked)
	for _, ask := range covered.asks() {
		named += len(ask.RunIDs)
	}
	if named > maxNamed {
		return p, fault.New(fault.Conflict,
			"A request must name at most %d runs by their ids, but this one would name %d. Delete some of the runs first, or "+
				"delete them by their user.", maxNamed, named)
	}

	p.next = covered
	return p, nil
}

// unsettled returns the newest of the requests that a peer has not carried out. A later request doesn't
// ask that peer again, and must not hide its answer.
func unsettled(all []*request) []*request {
	const maxShown = 20

	kept := slices.DeleteFunc(slices.Clone(all), func(q *request) bool {
		return !slices.ContainsFunc(q.Asks, func(a Ask) bool { return a.Status != Deleted })
	})
	return kept[max(len(kept)-maxShown, 0):]
}

// requireArchive refuses an order for a run that the store doesn't know, unless the archive may have its rows.
func (s *Service) requireArchive(r storage.Reader) error {
	archived, err := s.o.Archive.Exists(r)
	if err == nil && !archived {
		return state.ErrNoRun()
	}
	return err
}

// supersedes reports whether a new request would delete more than the last one. The person may have
// returned, so repeating an order to see its progress must not widen it.
func (s *Service) supersedes(r storage.Reader, next *survey, last *request) (bool, error) {
	old := time.Since(last.RequestedAt) > repeatWindow
	switch {
	case last.isOpen() && !old:
		return false, nil
	case !last.endedHere():
		left, err := newSurvey(r, last)
		return err == nil && left.later > 0, err
	case !next.isEmpty():
		return true, nil
	case !old || !last.OfUser || last.answer().Status != Deleted:
		return false, nil
	}
	return s.o.Archive.Exists(r) // which may have runs that have expired since
}
