package run

import (
	"encoding/json"

	"github.com/nexixai/agentos/storage"
)

// Requester says for whom a call is made: whoever created the topmost run above it in this cluster.
type Requester struct {
	// Organization is the peer that forwarded the run, or this organisation.
	Organization string `json:"organization"`
	// PrincipalID is the run's creator. For a peer's run it ends with "@" and the peer's trust domain.
	PrincipalID string `json:"principal_id"`
	// UserID is the user_id of the run's context, which the creator chooses freely.
	UserID string `json:"user_id,omitempty"`
}

// readRequester returns the requester of the run's calls.
func readRequester(r storage.Reader, k Keys) (*Requester, error) {
	rec, err := ReadRecord(r, k)
	if err != nil {
		return nil, err
	}
	var req struct {
		Context struct {
			UserID string `json:"user_id"`
		} `json:"context"`
	}
	if err := json.Unmarshal(rec.Request, &req); err != nil {
		return nil, ErrDamaged("request", k, err)
	}
	by := &Requester{Organization: rec.Organization, PrincipalID: rec.Auth.Principal.ID, UserID: req.Context.UserID}
	root, err := ReadState(r, k)
	for err == nil && root.ParentID != "" {
		root, err = ReadState(r, KeysOf(k.TenantID, root.ParentID))
	}
	if err != nil {
		return nil, err
	}
	if root.Remote.FromPeer() {
		in, err := ReadInbound(r, root.Keys)
		if err != nil {
			return nil, err
		}
		by.Organization = in.Organization
	}
	return by, nil
}

// describeCalls sets the fields that only listed calls have. rootID is the run whose tree is listed, or "".
func describeCalls(r storage.Reader, tenantID, rootID string, calls []Call) error {
	requesters := make(map[string]*Requester)
	for i := range calls {
		c := &calls[i]
		by, known := requesters[c.RunID]
		if !known {
			var err error
			if by, err = readRequester(r, KeysOf(tenantID, c.RunID)); err != nil && !Unreadable(err) {
				return err
			}
			requesters[c.RunID] = by
		}
		c.RequestedBy = by
		if c.Needs == NeedsApproval {
			_, err := KeysOf(tenantID, c.RunID).CheckEditable(r)
			c.Editable = err == nil
		}
	}
	if rootID == "" || len(calls) == 0 {
		return nil
	}
	past, err := readPastNeeds(r, KeysOf(tenantID, rootID))
	for i := range calls {
		c := &calls[i]
		c.First = c.Needs == NeedsApproval && !past.approval || c.Needs == NeedsAnswer && !past.answer
	}
	return err
}

// pastNeeds says which kinds of calls may have had their outcome already.
type pastNeeds struct{ approval, answer bool }

// readPastNeeds looks at the calls of the run and of those below it. Where it can't tell, it assumes
// both kinds: a run forgets its calls when it ends, and at most MaxScanned calls are read.
func readPastNeeds(r storage.Reader, k Keys) (past pastNeeds, err error) {
	unknown := pastNeeds{approval: true, answer: true}
	looked := 0
	for next := []Keys{k}; len(next) > 0; next = next[1:] {
		st, err := ReadState(r, next[0])
		switch {
		case Unreadable(err), err == nil && st.Status.Final() && st.HasCalls:
			return unknown, nil
		case err != nil:
			return unknown, err
		}
		for _, prefix := range []string{st.CallKey(""), st.EndedCallKey("")} {
			err := r.Scan(storage.Prefix(prefix), func(_ string, raw []byte) bool {
				var c CallRecord
				if looked++; looked > MaxScanned || json.Unmarshal(raw, &c) != nil {
					past = unknown
					return false
				}
				past.approval = past.approval || c.Approved != nil || c.Needs == NeedsApproval && !c.IsOpen()
				past.answer = past.answer || c.Needs == NeedsAnswer && !c.IsOpen()
				if c.ChildRunID != "" {
					next = append(next, KeysOf(k.TenantID, c.ChildRunID))
				}
				return past != unknown
			})
			if err != nil || past == unknown {
				return unknown, err
			}
		}
	}
	return past, nil
}
