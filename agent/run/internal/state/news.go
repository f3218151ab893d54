package state

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// needsPeer stands in a webhook's body for an answer or an approval that another organisation gives.
const needsPeer = "peer"

// Notify tells the tenant's webhooks, and receivers outside, of the journal's latest event, if it's one that they may hear of.
func (st *State) Notify(tx storage.Tx, eventID string, t event.Type, body []byte, at time.Time) error {
	notable := t.Final() || t == event.RunWaiting
	if !notable || !st.Exported() {
		return nil
	}
	if err := feed.Note(tx, st.TenantID, st.RunID, st.Sequence, t.Final()); err != nil {
		return err
	}
	if st.Candidate { // a receiver would take the draft's answer for the agent's
		return nil
	}

	return webhook.Notify(tx, st.TenantID, func() (*webhook.News, error) {
		var needs []string
		var err error
		if t == event.RunWaiting {
			needs, err = st.needsOf(tx, body)
		}
		if err != nil {
			return nil, err
		}
		return st.news(tx, eventID, t, needs, at)
	})
}

// NotifyReopened tells the tenant's webhooks that a call waits again. No event says so.
func (st *State) NotifyReopened(tx storage.Tx, c *CallRecord) error {
	if !st.Exported() {
		return nil
	}

	eventID := id.Derive(id.Event, st.RunID+"/"+c.ID, int(tx.Now().UnixMilli()))
	return webhook.Notify(tx, st.TenantID, func() (*webhook.News, error) {
		return st.news(tx, eventID, event.RunWaiting, []string{string(c.Needs)}, tx.Now())
	})
}

// Exported reports whether receivers outside of the cluster are told of the run.
func (st *State) Exported() bool { return !st.IsCheck() && st.ReplayOf == "" }

// needsOf returns what the calls in the payload of run.waiting need.
func (st *State) needsOf(r storage.Reader, body []byte) (all []string, err error) {
	var w payload.RunWaiting
	_ = json.Unmarshal(body, &w) // the run waits, even if nobody can say for what

	answeredAt, err := st.AnsweredAt(r)
	if err != nil && !Unreadable(err) {
		return nil, err
	}

	for _, waiting := range w.Calls {
		needs := run.Needs(waiting.Needs)
		elsewhere := needs == run.NeedsAnswer && answeredAt != ""

		if st.Remote.ToPeer() && needsPerson(needs) {
			c, err := st.ReadCall(r, waiting.CallID)
			if err != nil && !Unreadable(err) {
				return nil, err
			}
			elsewhere = c == nil || c.Elsewhere != ""
		}

		known := needsPerson(needs) || needs == run.NeedsTimer || needs == run.NeedsResult || needs == run.NeedsRun
		if elsewhere || !known {
			needs = needsPeer
		}
		all = append(all, string(needs))
	}
	return slices.Compact(slices.Sorted(slices.Values(all))), nil
}

// news returns what webhooks are told of an event.
func (st *State) news(r storage.Reader, eventID string, t event.Type, needs []string, at time.Time) (*webhook.News, error) {
	n := &webhook.News{EventID: eventID, Type: string(t), Time: at, Data: webhook.Data{
		RunID: st.RunID, AgentID: st.AgentID, Status: string(st.Status), Labels: map[string]string{},
		ConversationID: st.ConversationID, Needs: needs,
	}}

	// Only the labels are decoded: the input beside them may be large, and all writes wait. A run
	// whose record is damaged has none.
	raw, err := r.Get(st.RecordKey())
	for _, name := range []string{"request", "context", "labels"} {
		raw = JSONMember(raw, name)
	}
	var labels map[string]string
	if json.Unmarshal(raw, &labels) == nil && labels != nil {
		n.Data.Labels = labels
	}

	if err == nil {
		n.Data.ReplacedBy, err = st.ReplacedBy(r)
	}
	if err == nil {
		n.Buyer, err = st.LocalBuyer(r)
	}
	if err == nil {
		err = st.addAncestors(r, n)
	}
	return n, err
}

// addAncestors adds the topmost run to n, and the agents above a run that waits for a person.
func (st *State) addAncestors(r storage.Reader, n *webhook.News) error {
	asksPerson := slices.ContainsFunc(n.Data.Needs, func(needs string) bool { return needsPerson(run.Needs(needs)) })
	n.Data.RootRunID = st.RunID

	for above := st; above.ParentID != ""; {
		n.Data.RootRunID = above.ParentID

		parent, err := ReadState(r, KeysOf(st.TenantID, above.ParentID))
		if Unreadable(err) {
			return nil
		}
		if err != nil {
			return err
		}

		if asksPerson && parent.Exported() && !parent.Candidate {
			n.Callers = append(n.Callers, parent.AgentID)
		}
		above = parent
	}
	return nil
}
