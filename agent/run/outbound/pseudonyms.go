package outbound

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/storage"
)

const (
	pseudonymPrefix = "pseudonym-"
	pseudonymDigits = 32
)

// Pseudonyms hide a customer from its seller's suppliers. Principals and users are replaced as a whole,
// because names such as svc_smith and ann@smith.example identify the customer too. A nil value replaces
// nothing.
type Pseudonyms struct {
	key string
	// origin is the customer. It is nil for a run whose root is gone, and which is being
	// canceled. All names are then replaced by the pseudonym of runID.
	origin *run.Origin
	runID  string
}

// readPseudonyms returns the pseudonyms of a run, or nil.
func readPseudonyms(r storage.Reader, st *state.State, a *run.Assignment) (*Pseudonyms, error) {
	if a.Origin == "" {
		return nil, nil
	}

	_, in, err := st.InboundRoot(r)
	switch {
	case err != nil && !state.Unreadable(err):
		return nil, err
	case in == nil:
		return &Pseudonyms{runID: st.RunID}, nil
	case in.PseudonymKey == "":
		return nil, nil
	}
	return &Pseudonyms{key: in.PseudonymKey, origin: &in.Origin}, nil
}

// of returns the pseudonym for a name that includes the customer. The memory of suppliers depends on
// the result, so it must never change.
func (p *Pseudonyms) of(name string) string {
	if p.origin == nil {
		name = p.runID
	}
	return pseudonymPrefix + run.Hash(p.key, name)[:pseudonymDigits]
}

// Principal returns a principal as a supplier gets it. The seller's own principals keep their names.
func (p *Pseudonyms) Principal(principalID string) string {
	if p == nil {
		return principalID
	}
	if p.origin != nil && !p.origin.HasPrincipal(principalID) {
		return principalID
	}
	return p.of(principalID)
}

// user returns the user of a forwarded context as a supplier gets it.
func (p *Pseudonyms) user(userID string) string {
	if p == nil || userID == "" {
		return userID
	}
	return p.of(userID)
}

// Hop returns a hop as a supplier in this cluster gets it. The id of a local peering is replaced too,
// because anybody can compute it from a guess at the customer's id.
func (p *Pseudonyms) Hop(h run.Hop) run.Hop {
	if p == nil || !h.WithinCluster() {
		return h
	}
	if p.origin != nil && h.ClusterID != p.origin.PeeringID {
		return h
	}

	const scheme = "spiffe://"
	domain, path, _ := strings.Cut(strings.TrimPrefix(h.Node, scheme), "/")
	name := p.of(domain)
	return run.Hop{Node: scheme + name + "/" + path, ClusterID: id.OfLocalPeering("", name)}
}

// attribution is the part of an event's payload that says who has canceled a run or resolved a call.
type attribution struct {
	By     string `json:"by"`
	CallID string `json:"tool_call_id"`
}

// attributionOf returns the attribution of an envelope, which is empty if it has none.
func attributionOf(raw []byte) (a attribution) {
	if v, err := event.ScanOwn(raw); err == nil {
		_ = json.Unmarshal(v.Payload, &a) // events of unknown types may use these names otherwise
	}
	return a
}

// byPseudonym reports whether an envelope is attributed to a pseudonym.
func byPseudonym(raw []byte) bool {
	return bytes.Contains(raw, []byte(`"`+pseudonymPrefix)) && strings.HasPrefix(attributionOf(raw).By, pseudonymPrefix)
}

// restorePrincipal returns a supplier's event with the customer's principal in place of its pseudonym.
// The seller and the customer recognise their own answers and approvals by that name.
func restorePrincipal(r storage.Reader, st *state.State, raw []byte) ([]byte, error) {
	if !byPseudonym(raw) {
		return raw, nil
	}

	a, err := service.ReadAssignment(r, st)
	if err != nil {
		return nil, err
	}
	pseudonyms, err := readPseudonyms(r, st, &a)
	if err != nil || pseudonyms == nil {
		return raw, err
	}

	said := attributionOf(raw)
	candidates := []string{a.Auth.Principal.ID}
	if id.Valid(said.CallID) {
		call, err := st.ReadCall(r, said.CallID)
		if err != nil && !state.Unreadable(err) {
			return nil, err
		}
		if err == nil && call.Resolved != nil {
			candidates = append(candidates, call.Resolved.By)
		}
	}

	for _, principalID := range candidates {
		if domains, ok := strings.CutPrefix(said.By, pseudonyms.Principal(principalID)+"@"); ok {
			return attributeTo(raw, principalID+"@"+domains)
		}
	}
	return raw, nil
}

// attributeTo returns a copy of an envelope that is attributed to another principal.
func attributeTo(raw []byte, principalID string) ([]byte, error) {
	v, err := event.ScanOwn(raw)
	if err != nil {
		return nil, err
	}
	members, err := rawjson.Members(v.Payload)
	if err != nil {
		return nil, err
	}

	for i := range members {
		if members[i].Name == "by" {
			members[i].Value = rawjson.Quote(principalID)
		}
	}
	return bytes.Replace(raw, v.Payload, rawjson.Object(members), 1), nil
}

// sameEvent reports whether a supplier has sent a stored event again, whose principal may have been restored.
func sameEvent(stored, received []byte) bool {
	if bytes.Equal(stored, received) {
		return true
	}
	if !byPseudonym(received) {
		return false
	}

	restored, err := attributeTo(received, attributionOf(stored).By)
	return err == nil && bytes.Equal(stored, restored)
}
