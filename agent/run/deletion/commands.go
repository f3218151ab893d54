package deletion

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/memory"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/retention"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model/responsestore"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// perCommand is how many runs, tombstones, values or responses one command deletes.
const perCommand = 50

// Commands are the store commands of this package.
type Commands struct {
	begin   storage.Call[beginArgs, string]
	receive storage.Call[receiveArgs, struct{}]
	decide  storage.Call[decideArgs, struct{}]
	again   storage.Call[[]tenancy.RunDeletion, struct{}]
	index   storage.Call[struct{}, struct{}]
	scrub   storage.Call[struct{}, struct{}]

	link     storage.Call[linkArgs, struct{}]
	address  storage.Call[addressArgs, struct{}]
	runs     storage.Call[runsArgs, int]
	owned    storage.Call[ownedArgs, struct{}]
	remains  storage.Call[remainsArgs, struct{}]
	conclude storage.Call[concludeArgs, struct{}]
	answer   storage.Call[answerArgs, struct{}]
}

// Define adds the commands and their keys to reg.
func Define(reg *storage.Registry) *Commands {
	tenancy.Derived.Declare(reg,
		"tenant/{tenant}/run-deletions/{deletion}",
		"tenant/{tenant}/run-deletion-count/{origin}",
		openKeys+"{tenant}/{origin}/{deletion}",
		tenancy.RunDeletionKeys+"{tenant}/{deletion}",
	)
	tenancy.Platform.Declare(reg, indexKey, scrubDueKey, ScrubKey)

	return &Commands{
		begin:   storage.Define(reg, "deletion.begin", evalBegin),
		receive: storage.Define(reg, "deletion.receive", evalReceive),
		decide:  storage.Define(reg, "deletion.decide", evalDecide),
		again:   storage.Define(reg, "deletion.again", evalAgain),
		index:   storage.Define(reg, "deletion.index", evalIndex),
		scrub:   storage.Define(reg, "deletion.scrub", evalScrub),

		link:     storage.Define(reg, "deletion.link", evalLink),
		address:  storage.Define(reg, "deletion.address", evalAddress),
		runs:     storage.Define(reg, "deletion.runs", evalRuns),
		owned:    storage.Define(reg, "deletion.owned", evalOwned),
		remains:  storage.Define(reg, "deletion.remains", evalRemains),
		conclude: storage.Define(reg, "deletion.conclude", evalConclude),
		answer:   storage.Define(reg, "deletion.answer", evalAnswer),
	}
}

// while calls do with the request if that has a status. So a command that comes again or late does nothing.
func (x ref) while(tx storage.Tx, status Status, do func(*request) error) (none struct{}, err error) {
	q, err := x.read(tx)
	if err != nil || q == nil || q.Status != status {
		return none, err
	}
	return none, do(q)
}

// links is what has to be stored before a run is deleted, because it is found through that run.
type links struct {
	RunIDs        []string          `json:"run_ids,omitempty"`
	Conversations map[string]string `json:"conversations,omitempty"`
}

// maxConversations is how many conversations one command forgets.
const maxConversations = 1000

func (s *survey) links() links {
	l := links{RunIDs: s.linked, Conversations: map[string]string{}}
	for conversationID, firstRunID := range s.conversations {
		if len(l.Conversations) < maxConversations {
			l.Conversations[conversationID] = firstRunID
		}
	}
	return l
}

// apply saves q with the links. It forgets the conversations, so that no later turn gets their text.
func (l *links) apply(tx storage.Tx, q *request) error {
	for _, conversationID := range slices.Sorted(maps.Keys(l.Conversations)) {
		c, err := state.ReadConversation(tx, q.TenantID, conversationID)
		if err != nil {
			return err
		}
		if c != nil && c.FirstRunID == l.Conversations[conversationID] {
			tx.Delete(state.ConversationKey(q.TenantID, conversationID))
		}
	}

	q.Linked = slices.Compact(slices.Sorted(slices.Values(slices.Concat(q.Linked, l.RunIDs))))
	if err := q.carryOut(tx); err != nil {
		return err
	}
	return q.save(tx)
}

type beginArgs struct {
	Request request `json:"request"`
	Links   links   `json:"links"`
}

// evalBegin stores an administrator's request, and returns its id.
func evalBegin(tx storage.Tx, a beginArgs) (string, error) {
	q := &a.Request
	if _, err := tenancy.GetTenant(tx, q.TenantID); err != nil {
		return "", err
	}

	q.Until = state.TimeOf(tx.Now().UnixMilli())
	q.RequestedAt = q.Until
	if known, err := q.ref().read(tx); known != nil || err != nil {
		return q.ID(), err
	}

	if err := a.Links.apply(tx, q); err != nil {
		return "", err
	}
	return q.ID(), q.audit(tx, q.By, "request", q.describe())
}

// describe returns the details of a request's first audit record.
func (q *request) describe() map[string]any {
	details := map[string]any{"runs": len(q.RunIDs)}
	switch {
	case q.OfUser:
		details = map[string]any{"user_hash": q.Subject}
	case len(q.RunIDs) == 1:
		details["run_id"] = q.RunIDs[0]
	}

	if q.Buyer != "" {
		details["buyer"] = q.Buyer
	}
	return details
}

type decideArgs struct {
	Ref ref        `json:"ref"`
	By  tenancy.By `json:"by"`
	// Refusal is the reason of a refusal, or "" to carry the request out.
	Refusal string `json:"refusal,omitempty"`
}

func evalDecide(tx storage.Tx, a decideArgs) (struct{}, error) {
	return a.Ref.while(tx, Waiting, func(q *request) error {
		if a.Refusal != "" {
			q.Outcome = Outcome{Refused, a.Refusal}
			return cmp.Or(q.save(tx), q.audit(tx, a.By, "refuse", nil))
		}
		return cmp.Or(q.carryOut(tx), q.save(tx), q.audit(tx, a.By, "approve", nil))
	})
}

// evalAgain carries out the deletions of a backup target's list that the restored store hasn't had.
func evalAgain(tx storage.Tx, all []tenancy.RunDeletion) (none struct{}, err error) {
	for _, d := range all {
		_, err := tenancy.GetTenant(tx, d.TenantID)
		if fault.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return none, err
		}

		q, err := ref{d.TenantID, d.ID()}.read(tx)
		switch {
		case err != nil:
			return none, err
		case q == nil:
			q = &request{RunDeletion: d, RequestedAt: tx.Now()}
			q.By = q.requester(nodeBy())
		case q.endedHere():
			continue
		}

		known := links{RunIDs: d.Linked}
		if err := cmp.Or(known.apply(tx, q), q.audit(tx, nodeBy(), "repeat", q.describe()), RequestIndex(tx)); err != nil {
			return none, err
		}
	}
	return none, nil
}

func nodeBy() tenancy.By { return tenancy.By{Principal: tenancy.NodePrincipal} }

// requester returns in whose name the request cancels runs: own, unless a buyer has made it. The bill of
// a run depends on whether its buyer has canceled it.
func (q *request) requester(own tenancy.By) tenancy.By {
	if q.FromBuyer {
		own.Principal = "deletion@" + q.domain()
	}
	return own
}

type linkArgs struct {
	Ref   ref   `json:"ref"`
	Links links `json:"links"`
}

func evalLink(tx storage.Tx, a linkArgs) (struct{}, error) {
	return a.Ref.while(tx, Deleting, func(q *request) error { return a.Links.apply(tx, q) })
}

type addressArgs struct {
	Ref  ref   `json:"ref"`
	Asks []Ask `json:"asks"`
}

func evalAddress(tx storage.Tx, a addressArgs) (struct{}, error) {
	return a.Ref.while(tx, Deleting, func(q *request) error {
		if q.Addressed {
			return nil
		}
		q.Addressed = true
		q.Asks = a.Asks
		return q.save(tx)
	})
}

type runsArgs struct {
	Ref    ref      `json:"ref"`
	RunIDs []string `json:"run_ids"`
	// CancelID, if set, cancels the runs instead of deleting them. The ids of the events derive from it.
	CancelID string `json:"cancel_id,omitempty"`
}

// evalRuns cancels runs, or deletes those that nothing needs any more and returns their number.
func evalRuns(tx storage.Tx, a runsArgs) (deleted int, err error) {
	_, err = a.Ref.while(tx, Deleting, func(q *request) error {
		for i, runID := range a.RunIDs {
			st, err := state.ReadState(tx, state.KeysOf(q.TenantID, runID))
			gone := false
			switch {
			case fault.Is(err, fault.NotFound):
				continue
			case err != nil:
			case a.CancelID == "":
				gone, err = retention.DeleteOnRequest(tx, st, &q.RunDeletion)
			case !st.Status.Final():
				err = q.cancel(tx, runID, id.Derive(id.Event, a.CancelID, i))
			}

			if err != nil {
				return err
			}
			if gone {
				deleted++
			}
		}
		return nil
	})
	return deleted, err
}

func (q *request) cancel(tx storage.Tx, runID, eventID string) error {
	args := service.CancelArgs{
		TenantID: q.TenantID, RunID: runID, EventID: eventID, By: q.By.Principal, CorrelationID: q.By.CorrelationID,
	}
	if q.FromBuyer {
		args.Peer = q.domain()
	}
	return service.CancelRun(tx, args, outbound.Peer{})
}

type ownedArgs struct {
	Ref   ref       `json:"ref"`
	Until time.Time `json:"until"`
}

// evalOwned deletes some of the user's memory and stored responses.
func evalOwned(tx storage.Tx, a ownedArgs) (struct{}, error) {
	return a.Ref.while(tx, Deleting, func(q *request) error {
		if err := responsestore.DeleteOwned(tx, q.TenantID, q.Subject, a.Until, perCommand); err != nil || q.Namespace == "" {
			return err
		}
		return memory.ClearUntil(tx, q.TenantID, q.Namespace, a.Until, perCommand)
	})
}

type remainsArgs struct {
	Ref        ref                    `json:"ref"`
	Tombstones []*retention.Tombstone `json:"tombstones"`
}

// evalRemains deletes tombstones, with the files, deliveries and responses of their runs.
func evalRemains(tx storage.Tx, a remainsArgs) (struct{}, error) {
	return a.Ref.while(tx, Deleting, func(q *request) error {
		for _, t := range a.Tombstones {
			if err := q.deleteRemains(tx, t); err != nil {
				return err
			}
		}
		return nil
	})
}

func (q *request) deleteRemains(tx storage.Tx, t *retention.Tombstone) error {
	for _, fileID := range t.FileIDs {
		if err := file.DeleteUnused(tx, q.TenantID, fileID); err != nil {
			return err
		}
	}
	if err := webhook.EraseEvents(tx, q.TenantID, t.EventIDs); err != nil {
		return err
	}

	keep := ""
	if len(t.Addressees) > 0 && t.User != q.Subject { // a peer may have memory of the run's user
		keep = t.User
	}
	t.Delete(tx, q.TenantID, keep)

	return responsestore.DeleteOwned(tx, q.TenantID, t.Root, tx.Now(), perCommand)
}

type concludeArgs struct {
	Ref     ref     `json:"ref"`
	Outcome Outcome `json:"outcome"`
	// Archived says that rows of the archive may have been deleted.
	Archived bool `json:"archived,omitempty"`
}

// evalConclude stores the result of a round of deletions, and asks for a compaction.
func evalConclude(tx storage.Tx, a concludeArgs) (struct{}, error) {
	return a.Ref.while(tx, Deleting, func(q *request) error {
		tx.Set(scrubDueKey, nil)
		if a.Archived {
			feed.ForgetDeleted(tx, q.TenantID)
		}

		q.Outcome = a.Outcome
		if err := q.save(tx); err != nil || q.Status != Deleted {
			return err
		}
		return q.audit(tx, nodeBy(), "complete", nil)
	})
}

type answerArgs struct {
	Ref     ref     `json:"ref"`
	Index   int     `json:"index"`
	Outcome Outcome `json:"outcome"`
}

// evalAnswer stores a peer's answer to one of a request's asks.
func evalAnswer(tx storage.Tx, a answerArgs) (none struct{}, err error) {
	q, err := a.Ref.read(tx)
	if err != nil || q == nil || a.Index >= len(q.Asks) || q.Asks[a.Index].Status != Waiting {
		return none, err
	}

	ask := &q.Asks[a.Index]
	ask.Outcome = a.Outcome
	if ask.Status == Waiting {
		return none, q.save(tx)
	}

	if ask.UserID != "" {
		tx.Set(scrubDueKey, nil)
	}
	ask.Scope = Scope{}

	details := map[string]any{"organization": ask.Organization, "status": string(ask.Status)}
	if id.IsLocalPeering(ask.PeeringID) {
		details["seller_tenant_id"] = ask.TenantID
	}
	return none, cmp.Or(q.save(tx), q.audit(tx, nodeBy(), "answer", details))
}
