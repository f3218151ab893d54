package deletion

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// MaxRunIDs limits Scope.RunIDs.
	MaxRunIDs = 200
	// MaxOpen limits the open requests of one buyer.
	MaxOpen = 200
	// MaxUnmatched limits the users and runs that a buyer names in a day, and that only the archive may have.
	MaxUnmatched = MaxRunIDs
	// maxSkew is how far a buyer's clock may be ahead.
	maxSkew = 5 * time.Minute
)

// Arrival is a buyer's request, from a peer whose identity has been verified.
type Arrival struct {
	From     run.Origin
	TenantID string
	Scope
	// Granted says that the buyer has a grant in the tenant, and Promised that this promises to delete on request.
	Granted, Promised bool
	CorrelationID     string
}

func (a *Arrival) validate() error {
	switch {
	case a.UserID != "" && len(a.RunIDs) > 0:
		return fault.Invalid("run_ids", "user_id and run_ids must not both be set.")
	case len(a.RunIDs) > MaxRunIDs || slices.ContainsFunc(a.RunIDs, func(runID string) bool { return !id.Valid(runID) }):
		return fault.Invalid("run_ids", "run_ids must have at most %d valid ids.", MaxRunIDs)
	case a.Until.Unix() <= 0 || time.Until(a.Until) > maxSkew:
		return fault.Invalid("created_until", "created_until must be a time in the past.")
	}
	return validateUser(a.UserID)
}

// Receive stores a buyer's request unless it is known, and returns its outcome. A request that matches
// nothing of this buyer is not stored. Its answer is the same whatever other buyers have.
func (s *Service) Receive(ctx context.Context, a Arrival) (Outcome, error) {
	if err := a.validate(); err != nil {
		return Outcome{}, err
	}

	outcome := Outcome{Status: Deleted}
	if a.UserID == "" && len(a.RunIDs) == 0 {
		return outcome, nil
	}

	var args *receiveArgs
	err := s.o.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, func(r storage.Snapshot) (err error) {
		outcome, args, err = s.admit(r, &a)
		return err
	})
	if err == nil && args != nil {
		_, _, err = s.o.Commands.receive.Do(ctx, s.o.Store, "", *args)
	}
	return outcome, err
}

// admit returns the answer to an arrival, and the command's argument if the request has to be stored.
func (s *Service) admit(r storage.Reader, a *Arrival) (Outcome, *receiveArgs, error) {
	nothing := Outcome{Status: Deleted}
	err := requireIndexes(r)
	if fault.Is(err, fault.UnsupportedCapability) || fault.Is(err, fault.Unavailable) {
		return Outcome{Waiting, "The peer is completing an upgrade or a restore."}, nil, nil
	}
	if err != nil {
		return nothing, nil, err
	}

	archived, err := s.o.Archive.Exists(r)
	if err != nil {
		return nothing, nil, err
	}
	if archived && !a.Granted { // the archive is searched only for a buyer with a grant
		nothing = Outcome{Unable, "The grant has ended, and the peer's archive may have the data."}
	}

	tenant, err := tenancy.GetTenant(r, a.TenantID)
	if fault.Is(err, fault.NotFound) {
		return nothing, nil, nil
	}
	if err != nil {
		return nothing, nil, err
	}

	q := a.request(tenant)
	known, err := q.ref().read(r)
	if known != nil {
		return known.answer(), nil, nil
	}
	if err != nil {
		return nothing, nil, err
	}

	covered, err := newSurvey(r, q)
	if err != nil {
		return nothing, nil, err
	}
	if covered.isEmpty() && (!archived || !a.Granted) {
		return nothing, nil, nil
	}

	args := &receiveArgs{Request: *q, Promised: a.Promised}
	switch matched := covered.matchedRunIDs(); {
	case !archived:
		args.Request.RunIDs = matched
	case !q.OfUser:
		args.Unmatched = len(q.RunIDs) - len(matched)
	case covered.isEmpty():
		args.Unmatched = 1
	}

	if a.Promised {
		q.Status = Deleting
	}
	_, err = args.checkRoom(r, time.Now())
	return q.answer(), args, err
}

// request returns the record of an arrival. Its id follows from the scope, so a repetition finds it.
func (a *Arrival) request(tenant *tenancy.Tenant) *request {
	origin := a.From.Name()
	q := newUserRequest(tenant, origin, a.UserID)
	if a.UserID == "" {
		runIDs := slices.Compact(slices.Sorted(slices.Values(a.RunIDs)))
		q = new(request)
		q.RunDeletion = tenancy.RunDeletion{TenantID: tenant.ID, Subject: tenant.RunHash(origin, runIDs...), Origin: origin, RunIDs: runIDs}
	}

	q.Until = state.TimeOf(a.Until.UnixMilli())
	q.FromBuyer = true
	q.Buyer = a.From.BuyerID()
	q.Status = Waiting
	q.By = q.requester(tenancy.By{CorrelationID: a.CorrelationID})
	return q
}

// answer returns the outcome of the own copy together with those of the peers. It names no supplier.
func (q *request) answer() Outcome {
	switch q.Status {
	case Waiting:
		return Outcome{Waiting, "The peer's administrator has not decided yet."}
	case Deleting:
		return Outcome{Waiting, cmp.Or(q.Reason, "The peer is deleting the data.")}
	}

	all := q.Outcome
	for _, ask := range q.Asks {
		all = all.worse(Outcome{ask.Status, "The peer has deleted its own copy; this is the outcome at one of its suppliers."})
	}
	return all
}

type receiveArgs struct {
	Request  request `json:"request"`
	Promised bool    `json:"promised,omitempty"`
	// Unmatched counts the users and runs that the request names, and of which the store has nothing.
	Unmatched int `json:"unmatched,omitempty"`
}

// dailyCount is the sum of a buyer's receiveArgs.Unmatched in a day.
type dailyCount struct {
	Day       string `json:"day"`
	Unmatched int    `json:"unmatched"`
}

func (q *request) countKey() string {
	return tenancy.TenantKey(q.TenantID, "run-deletion-count", run.Hash(q.Origin))
}

// checkRoom returns fault.RateLimited if the buyer has reached a limit, and otherwise its count.
func (a *receiveArgs) checkRoom(r storage.Reader, now time.Time) (count dailyCount, err error) {
	q := &a.Request
	open, err := namesBelow(r, openPrefix(q.TenantID, q.Origin))
	if err == nil {
		_, err = jsonkv.Get(r, q.countKey(), &count)
	}
	if today := now.UTC().Format(time.DateOnly); count.Day != today {
		count = dailyCount{Day: today}
	}

	tooManyUnmatched := count.Unmatched+a.Unmatched > MaxUnmatched
	if len(open) >= MaxOpen || tooManyUnmatched {
		return count, fault.New(fault.RateLimited, "Rate limit exceeded: too many deletion requests; retry later.").
			With("limit", "federation.deletions").After(time.Minute)
	}
	return count, err
}

func evalReceive(tx storage.Tx, a receiveArgs) (none struct{}, err error) {
	q := &a.Request
	if _, err := tenancy.GetTenant(tx, q.TenantID); err != nil {
		return none, err
	}
	if known, err := q.ref().read(tx); known != nil || err != nil {
		return none, err
	}

	count, err := a.checkRoom(tx, tx.Now())
	if err == nil && a.Unmatched > 0 {
		count.Unmatched += a.Unmatched
		err = jsonkv.Set(tx, q.countKey(), &count)
	}
	if err == nil && a.Promised {
		err = q.carryOut(tx)
	}
	if err != nil {
		return none, err
	}

	q.RequestedAt = tx.Now().UTC()
	return none, cmp.Or(q.save(tx), q.audit(tx, q.By, "request", q.describe()))
}
