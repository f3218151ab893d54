package audit

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Old records are deleted from the beginning of a chain. The same command appends a record that holds the number and the hash of the last record
// deleted, signed by a node. So the rest still verifies, also in a file, and whoever can only write to the store can't make records disappear.

// CutAction is the action of the record that stands for the deleted beginning of a chain.
const CutAction = "audit.cut"

// cutForm is signed first, so that the signature can't be taken for one of something else.
const cutForm = "agentos.audit.cut.1"

// Cut is the end of what was deleted at the beginning of a chain.
type Cut struct {
	Head            // of the deleted part
	SignedBy string // as Check has returned it
}

// Check checks the signature of a statement that was signed at the given time, and returns who has signed it.
type Check func(statement []byte, signature json.RawMessage, at time.Time) (signedBy string, err error)

// Signer signs for this node.
type Signer interface {
	// Sign signs a statement for Check.
	Sign(statement []byte) (signature json.RawMessage, err error)
	// Authorities returns the fingerprints of the CAs that vouch for the nodes of this organisation, or have, the present one first.
	Authorities() []string
}

// statement returns what is signed: that the chain of a tenant had this record.
func statement(tenantID string, last Head) []byte {
	b := append([]byte(cutForm), 0)
	b = binary.BigEndian.AppendUint64(b, last.Sequence)
	b = append(b, last.Hash...)
	return append(b, tenantID...)
}

// cutDetails are the details of a record with CutAction.
type cutDetails struct {
	Sequence  uint64          `json:"sequence"`
	Hash      string          `json:"hash"`
	Signature json.RawMessage `json:"signature"`
}

// cutProof looks for the record that says why a chain doesn't begin with its first record.
type cutProof struct {
	cut    Cut
	signed bool
	wrong  error
}

// look examines one record of the chain.
func (p *cutProof) look(r Record, check Check) {
	if p.signed || r.Action != CutAction {
		return
	}
	raw, err := json.Marshal(r.Details)
	var d cutDetails
	if err != nil || json.Unmarshal(raw, &d) != nil || d.Sequence != p.cut.Sequence || d.Hash != p.cut.Hash {
		return
	}
	if check == nil {
		check = func([]byte, json.RawMessage, time.Time) (string, error) {
			return "", fmt.Errorf("can't check the audit log's signature: no signature verifier is configured")
		}
	}
	if p.cut.SignedBy, p.wrong = check(statement(r.TenantID, p.cut.Head), d.Signature, r.Time); p.wrong == nil {
		p.signed = true
	}
}

// missing says why the chain isn't complete.
func (p *cutProof) missing() string {
	if p.wrong != nil {
		return fmt.Sprintf("the record is missing, and the signature that authorises deleting records up to %d could not "+
			"be verified: %v", p.cut.Sequence, p.wrong)
	}
	return fmt.Sprintf("the record is missing; found record %d instead", p.cut.Sequence+1)
}

type cutArgs struct {
	TenantID string     `json:"tenant_id"`
	Cut      cutDetails `json:"cut"`
}

// evalCut deletes the beginning of a chain up to the signed record. It returns false if there is nothing to delete any more, or the chain is to be
// kept after all.
func evalCut(tx storage.Tx, a cutArgs) (bool, error) {
	p, err := readPeriod(tx, a.TenantID)
	if err != nil || p == nil {
		return false, err
	}
	last := tenancy.ChainKey(a.TenantID, a.Cut.Sequence)
	raw, err := tx.Get(last)
	if err != nil || raw == nil {
		return false, err
	}
	rec, err := parseLine(raw)
	if err != nil || rec.Hash != a.Cut.Hash {
		return false, err
	}
	all := Filter{}
	tx.DeleteRange(storage.Range{From: all.span(a.TenantID).From, To: last + "\x00"})
	by := tenancy.By{TenantID: a.TenantID, Principal: tenancy.NodePrincipal}
	return true, by.Audit(tx, CutAction, "audit/"+chainName(a.TenantID), map[string]any{
		"sequence": a.Cut.Sequence, "hash": a.Cut.Hash, "signature": a.Cut.Signature,
	})
}
