// Package audit records who did what, in append-only, hash-chained lists: one per tenant, and one for the platform.
//
// A command that changes something appends its record in its own transaction, so the chain is complete. Refusals change
// nothing, and are written in groups through Denials, and policy decisions through Passes. List and Verify read the
// chain. Verify needs no store and also works on a file.
package audit

import (
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Record is one action or refusal. Append sets Sequence, PrevHash, Hash, ID and Time.
type Record = tenancy.AuditRecord

// Head is the end of a chain.
type Head = tenancy.AuditHead

// Append appends r to its tenant's chain within tx and returns the completed record.
func Append(tx storage.Tx, r Record) (Record, error) { return tenancy.AppendAudit(tx, r) }

// ReadHead returns the head of a tenant's chain; "" stands for the platform's chain.
func ReadHead(r storage.Reader, tenantID string) (Head, error) {
	return tenancy.ReadAuditHead(r, tenantID)
}

// LastTime returns the time of a chain's latest record, or zero if the chain has none.
func LastTime(r storage.Reader, tenantID string) (time.Time, error) {
	head, err := ReadHead(r, tenantID)
	if err != nil {
		return time.Time{}, err
	}

	last, err := jsonkv.Find[Record](r, tenancy.ChainKey(tenantID, head.Sequence))
	if last == nil {
		return time.Time{}, err
	}
	return last.Time, err
}
