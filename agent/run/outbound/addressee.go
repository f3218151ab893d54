package outbound

import (
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Addressee is a peer's tenant that was sent a run's input, or may have been.
type Addressee struct {
	PeeringID    string `json:"peering_id"`
	Organization string `json:"organization"`
	TenantID     string `json:"tenant_id"`
	// KnowsUser says that it was told the run's user. Alias is the pseudonym that it was told in place of
	// the user of run.Assignment.ForwardedContext, or "".
	KnowsUser bool   `json:"knows_user,omitempty"`
	Alias     string `json:"alias,omitempty"`
}

// AddresseeOf returns the current target of a run that has been offered.
func AddresseeOf(r storage.Reader, st *state.State, f *run.Forwarding) (Addressee, error) {
	t := f.Target()
	to := Addressee{PeeringID: t.PeeringID, Organization: t.Organization, TenantID: t.TenantID}

	a, err := service.ReadAssignment(r, st)
	plain := a.ForwardedContext().UserID
	if err != nil || plain == "" {
		return to, err
	}

	pseudonyms, err := readPseudonyms(r, st, &a)
	rootIsGone := pseudonyms != nil && pseudonyms.origin == nil
	if err != nil || rootIsGone {
		return to, err
	}

	sent := run.Context{UserID: pseudonyms.user(plain)}
	if f.Redaction != nil {
		rules, err := policy.Compile(f.Redaction.Ruleset)
		if err == nil {
			err = redactContext(&sent, rules, rules, f.Redaction.PseudonymKey)
		}
		if err != nil {
			return to, err
		}
	}

	to.KnowsUser = true
	if sent.UserID != plain {
		to.Alias = sent.UserID
	}
	return to, nil
}

// linkRefuser records the target that has been sent the run and refused it. The next offer replaces
// the redaction, from which the user's alias follows.
func linkRefuser(tx storage.Tx, st *state.State, f *run.Forwarding) error {
	key := tenancy.RunLinkKey(st.TenantID, st.RunID, tenancy.LinkPeer, f.Target().PeeringID)
	if known, err := tx.Get(key); known != nil || err != nil {
		return err
	}

	to, _ := AddresseeOf(tx, st, f) // a damaged run must still move on, and the peer is then asked by its id
	return jsonkv.Set(tx, key, &to)
}
