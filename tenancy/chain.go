package tenancy

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/oklog/ulid/v2"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// AuditRecord is one action or refusal, and a link of its tenant's hash chain. Package audit is the API for it; the type is
// defined here because the commands of this package append to the chain, and a parent package doesn't import its children.
//
// Sequence, Time, PrevHash, Hash and ID are set when the record is appended. Hash covers every other field except ID; because
// that includes PrevHash, each record fixes all records before it. ID is derived from Time and Hash.
type AuditRecord struct {
	ID            string         `json:"audit_id"`
	Sequence      uint64         `json:"sequence"`
	Time          time.Time      `json:"time"`
	TenantID      string         `json:"tenant_id"` // "" for the platform's own chain
	Principal     string         `json:"principal"`
	Action        string         `json:"action"`   // e.g. "run.create"
	Resource      string         `json:"resource"` // e.g. "run/run_…"
	Outcome       string         `json:"outcome"`  // "ok", or the error code
	CorrelationID string         `json:"correlation_id"`
	Peer          string         `json:"peer,omitempty"`
	Policy        string         `json:"policy,omitempty"`
	Details       map[string]any `json:"details,omitempty"`
	Count         int            `json:"count,omitempty"` // >1: the number of equal refusals that this record stands for
	PrevHash      string         `json:"prev_hash"`
	Hash          string         `json:"hash"`
}

// AuditHead is the end of a chain: the sequence number and the hash of its last record.
type AuditHead struct {
	Sequence uint64 `json:"sequence"`
	Hash     string `json:"hash"`
}

// NoHash is the PrevHash of the first record of a chain.
const NoHash = "0000000000000000000000000000000000000000000000000000000000000000"

// chainForm is hashed first, so that a later version of the record format can't be mistaken for this one.
const chainForm = "agentos.audit.1"

// ChainPrefix returns the key prefix of a tenant's chain; "" stands for the platform's chain.
func ChainPrefix(tenantID string) string {
	if tenantID == "" {
		return platformChain + "audit/"
	}
	return TenantKey(tenantID, "audit", "")
}

func headKey(tenantID string) string {
	if tenantID == "" {
		return platformChain + "audit/head"
	}
	return TenantKey(tenantID, "audit", "head")
}

// ChainKey returns the key of one record of a chain.
func ChainKey(tenantID string, sequence uint64) string {
	var digits [20]byte
	n := string(appendPadded(digits[:0], sequence, 16))
	if tenantID == "" {
		return platformChain + "audit/" + n
	}
	return TenantKey(tenantID, "audit", n)
}

// ReadAuditHead returns the head of a chain. For an empty chain that is sequence 0 with NoHash.
func ReadAuditHead(r storage.Reader, tenantID string) (AuditHead, error) {
	raw, err := r.Get(headKey(tenantID))
	switch {
	case err != nil:
		return AuditHead{}, fmt.Errorf("tenancy: failed to read the audit log's latest hash: %w", err)
	case raw == nil:
		return AuditHead{Hash: NoHash}, nil
	case len(raw) != 8+sha256.Size:
		return AuditHead{}, fmt.Errorf("tenancy: the audit log of tenant %q is damaged: the record of its latest hash has "+
			"an invalid length (%d bytes)",
			tenantID, len(raw))
	}
	return AuditHead{Sequence: binary.BigEndian.Uint64(raw), Hash: hex.EncodeToString(raw[8:])}, nil
}

// AppendAudit appends r to its tenant's chain within tx and returns the completed record.
func AppendAudit(tx storage.Tx, r AuditRecord) (AuditRecord, error) {
	head, err := ReadAuditHead(tx, r.TenantID)
	if err != nil {
		return r, err
	}
	if err := r.tidy(); err != nil {
		return r, err
	}
	r.Sequence, r.PrevHash, r.Time = head.Sequence+1, head.Hash, tx.Now().Round(0).UTC()
	details, err := detailBytes(r.Details)
	if err != nil {
		return r, err
	}
	sum := r.sum(details)
	r.Hash = hex.EncodeToString(sum[:])
	r.ID = r.idOf(sum)

	if err := jsonkv.Set(tx, ChainKey(r.TenantID, r.Sequence), r); err != nil {
		return r, err
	}
	tx.Set(headKey(r.TenantID), append(binary.BigEndian.AppendUint64(nil, r.Sequence), sum[:]...))
	return r, nil
}

// tidy normalizes r so that it survives a JSON round trip unchanged and its hash can be verified from a file.
func (r *AuditRecord) tidy() error {
	for _, s := range []*string{&r.TenantID, &r.Principal, &r.Action, &r.Resource, &r.Outcome, &r.CorrelationID, &r.Peer, &r.Policy} {
		if !utf8.ValidString(*s) {
			*s = strings.ToValidUTF8(*s, "\uFFFD")
		}
	}
	if r.Count <= 1 {
		r.Count = 0
	}
	if len(r.Details) == 0 {
		r.Details = nil
		return nil
	}
	for k, v := range r.Details {
		if s, plain := v.(string); !plain || !utf8.ValidString(s) || !utf8.ValidString(k) {
			return r.settleDetails()
		}
	}
	return nil
}

// settleDetails passes Details through JSON once; the result always encodes to the same bytes.
func (r *AuditRecord) settleDetails() error {
	raw, err := json.Marshal(r.Details)
	if err != nil {
		return fmt.Errorf("tenancy: failed to encode the audit record's details: %w", err)
	}
	r.Details, err = decodeDetails(raw)
	return err
}

func decodeDetails(raw []byte) (map[string]any, error) {
	dec := json.NewDecoder(strings.NewReader(string(raw)))
	dec.UseNumber()
	var m map[string]any
	if err := dec.Decode(&m); err != nil {
		return nil, fmt.Errorf("tenancy: failed to encode the audit record's details: %w", err)
	}
	return m, nil
}

func detailBytes(m map[string]any) ([]byte, error) {
	if len(m) == 0 {
		return nil, nil
	}
	b, err := json.Marshal(m) // sorts the keys
	if err != nil {
		return nil, fmt.Errorf("tenancy: failed to encode the audit record's details: %w", err)
	}
	return b, nil
}

// AuditSum computes the hash and the ID that r must have.
func AuditSum(r AuditRecord) (hash, auditID string, err error) {
	details, err := detailBytes(r.Details)
	if err != nil {
		return "", "", err
	}
	sum := r.sum(details)
	return hex.EncodeToString(sum[:]), r.idOf(sum), nil
}

func (r *AuditRecord) sum(details []byte) [sha256.Size]byte {
	b := make([]byte, 0, 1024)
	b = append(b, chainForm...)
	b = binary.BigEndian.AppendUint64(b, r.Sequence)
	b = binary.BigEndian.AppendUint64(b, uint64(r.Count))
	var stamp [40]byte
	b = appendSized(b, r.Time.UTC().AppendFormat(stamp[:0], time.RFC3339Nano))
	for _, s := range [...]string{r.TenantID, r.Principal, r.Action, r.Resource, r.Outcome, r.CorrelationID, r.Peer, r.Policy, r.PrevHash} {
		b = binary.BigEndian.AppendUint32(b, uint32(len(s)))
		b = append(b, s...)
	}
	b = appendSized(b, details)
	return sha256.Sum256(b)
}

func appendSized(b, s []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(s)))
	return append(b, s...)
}

// idOf derives the record's ID from its time and its hash, so that the ID can be verified too.
func (r *AuditRecord) idOf(sum [sha256.Size]byte) string {
	var u ulid.ULID
	if err := u.SetTime(uint64(max(r.Time.UnixMilli(), 0))); err != nil {
		_ = u.SetTime(ulid.MaxTime())
	}
	copy(u[6:], sum[:10])
	b := make([]byte, len(id.Audit)+ulid.EncodedSize)
	copy(b, id.Audit)
	_ = u.MarshalTextTo(b[len(id.Audit):])
	return string(b)
}

// UnmarshalJSON implements json.Unmarshaler. It keeps the numbers in Details as they were written, so that a record read from a
// file has the same hash as the original.
func (r *AuditRecord) UnmarshalJSON(b []byte) error {
	type plain AuditRecord
	var in struct {
		plain
		Details json.RawMessage `json:"details"`
	}
	if err := strictjson.Unmarshal(b, &in); err != nil {
		return err
	}
	*r = AuditRecord(in.plain)
	r.Details = nil
	if len(in.Details) == 0 || string(in.Details) == "null" {
		return nil
	}
	var err error
	r.Details, err = decodeDetails(in.Details)
	return err
}
