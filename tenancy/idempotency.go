package tenancy

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// IdempotencyTTL is how long the result of a request with an idempotency key is kept.
const IdempotencyTTL = 24 * time.Hour

// MaxIdempotencyKey is the maximum length of an idempotency key, in bytes.
const MaxIdempotencyKey = 256

const dueIdempotency = "idempotency"

// Idempotency identifies a request that a client may repeat. Its scope is the tenant, the principal and the operation.
type Idempotency struct {
	Principal string `json:"principal"`
	Operation string `json:"operation"` // method and path
	Key       string `json:"key"`
	// RequestHash distinguishes a repeated request from a different one under the same key.
	RequestHash string `json:"request_hash"`
}

// kept is the stored record of a completed request.
type kept struct {
	RequestHash string          `json:"h"`
	Made        time.Time       `json:"t"`
	Result      json.RawMessage `json:"r"`
}

// Once runs a request of tenantID at most once, within tx. If the request was completed before, Once returns the stored result
// and replayed = true; if a different request was completed under the same key, it returns fault.Conflict. If i is nil, do runs
// without a record. If do fails, nothing is recorded. R must survive a round trip through encoding/json, and must not contain
// anything that may be returned only once, such as a secret.
func Once[R any](tx storage.Tx, tenantID string, i *Idempotency, do func() (R, error)) (result R, replayed bool, err error) {
	if i == nil {
		result, err = do()
		return result, false, err
	}
	key := i.RecordKey(tenantID)
	raw, err := tx.Get(key)
	if err != nil {
		return result, false, fmt.Errorf("tenancy: failed to read the idempotency record: %w", err)
	}
	if raw != nil {
		var k kept
		if err := json.Unmarshal(raw, &k); err != nil {
			return result, false, fmt.Errorf("tenancy: failed to decode the idempotency record: %w", err)
		}
		if k.RequestHash != i.RequestHash {
			return result, false, fault.New(fault.Conflict,
				"The idempotency key was used for a different request; use a new key, or resend the original request unchanged.").With("field", "idempotency_key")
		}
		if err := json.Unmarshal(k.Result, &result); err != nil {
			return result, false, fmt.Errorf("tenancy: failed to decode the stored result of an idempotent request: %w", err)
		}
		return result, true, nil
	}
	if result, err = do(); err != nil {
		return result, false, err
	}
	k := kept{RequestHash: i.RequestHash, Made: tx.Now()}
	if k.Result, err = json.Marshal(result); err != nil {
		return result, false, fmt.Errorf("tenancy: failed to encode the result of an idempotent request: %w", err)
	}
	if raw, err = json.Marshal(k); err != nil {
		return result, false, fmt.Errorf("tenancy: failed to encode the idempotency record: %w", err)
	}
	tx.Set(key, raw)
	tx.Set(DueKey(dueIdempotency, k.Made.Add(IdempotencyTTL), tenantID, i.name()), nil)
	return result, false, nil
}

// RecordKey returns the key at which Once records that the request was completed.
func (i *Idempotency) RecordKey(tenantID string) string {
	return TenantKey(tenantID, "idempotency", i.name())
}

// name returns the record's name within its tenant. It is a hash, so that no choice of texts can collide with another one.
func (i *Idempotency) name() string {
	h := sha256.New()
	var n [4]byte
	for _, s := range [...]string{i.Principal, i.Operation, i.Key} {
		n = [4]byte{byte(len(s) >> 24), byte(len(s) >> 16), byte(len(s) >> 8), byte(len(s))}
		h.Write(n[:])
		_, _ = io.WriteString(h, s)
	}
	var sum [sha256.Size]byte
	return hex.EncodeToString(h.Sum(sum[:0]))
}

// sweepIdempotency removes at most limit expired records and returns how many.
func sweepIdempotency(tx storage.Tx, limit int) (int, error) {
	return ExpireDue(tx, dueIdempotency, limit, func(d DueItem) error {
		tx.Delete(TenantKey(d.TenantID, "idempotency", d.What))
		return nil
	})
}
