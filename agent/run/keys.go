package run

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// The prefixes of keys outside the tenants' own. DeclareKeys lists the keys of runs.
const (
	deadlineKeys  = "deadline/"
	RelayWaitKeys = "relay-wait/"
	inboundKeys   = "inbound/"
	inboundCount  = "inbound-count/"
	inboundOrder  = "inbound-due/" // inbound-due/{Unix ms}/…: notes to delete after NoteLifetime
)

// KeyRange returns the range of a tenant's keys that holds its runs, and the indexes of them.
func KeyRange(tenantID string) storage.Range {
	return storage.Range{From: "tenant/" + tenantID + "/run-", To: storage.PrefixEnd("tenant/" + tenantID + "/runs/")}
}

// Keys identifies one run.
type Keys struct{ TenantID, RunID string }

// KeysOf returns the keys of a run.
func KeysOf(tenantID, runID string) Keys { return Keys{tenantID, runID} }

// RecordKey returns the key of the run's Record.
func (k Keys) RecordKey() string { return k.join("/runs/", "") }

// StateKey returns the key of the run's State.
func (k Keys) StateKey() string { return k.join("/runs/", "/state") }

// WaitingKey returns the key that says what the run's worker waits for.
func (k Keys) WaitingKey() string { return k.join("/runs/", "/waiting") }

// ForwardKey returns the key of the run's Forwarding.
func (k Keys) ForwardKey() string { return k.join("/runs/", "/forward") }

// OriginKey returns the key of the run's InboundRecord.
func (k Keys) OriginKey() string { return k.join("/runs/", "/origin") }
func (k Keys) hiddenKey() string { return k.join("/runs/", "/veil") }

// RelayWaitKey returns the key that is set while the run's relay waits for a session.
func (k Keys) RelayWaitKey() string { return RelayWaitKeys + k.TenantID + "/" + k.RunID }

func (k Keys) turnKey(eventID string) string { return k.join("/runs/", "/turns/"+eventID) }

func (k Keys) join(part, tail string) string {
	return "tenant/" + k.TenantID + part + k.RunID + tail
}

// ListPrefix returns the prefix of the index of all of a tenant's runs.
func ListPrefix(tenantID string) string { return "tenant/" + tenantID + "/run-list/" }

// AgentPrefix returns the prefix of the index of an agent's runs.
func AgentPrefix(tenantID, agentID string) string {
	return "tenant/" + tenantID + "/run-agent/" + agentID + "/"
}

// StatusPrefix returns the prefix of the index of the runs with a status.
func StatusPrefix(tenantID string, s Status) string {
	return "tenant/" + tenantID + "/run-status/" + string(s) + "/"
}

// ParentPrefix returns the prefix of the index of a run's children.
func ParentPrefix(tenantID, runID string) string {
	return "tenant/" + tenantID + "/run-parent/" + runID + "/"
}

// LabelPrefix returns the prefix of the index of the runs with a label.
func LabelPrefix(tenantID, key, value string) string {
	return "tenant/" + tenantID + "/run-label/" + Hash(key, value)[:32] + "/"
}

// UserPrefix returns the prefix of the index of a user's runs.
func UserPrefix(tenantID, user string) string {
	return "tenant/" + tenantID + "/run-user/" + Hash(user)[:32] + "/"
}

// IdempotencyKey returns the store key of a create request's idempotency record.
func IdempotencyKey(tenantID, principal, agentID, key string) string {
	return "tenant/" + tenantID + "/run-key/" + Hash(principal, agentID, key)
}

// The time indexes of this package.
var (
	Deadlines        = leader.Index{Prefix: deadlineKeys}
	ToolWorkerChecks = leader.Index{Prefix: toolWorkerDue}
	noteExpiries     = leader.Index{Prefix: inboundOrder}
)

// DeadlineKey returns a run's entry in the deadline index at ms.
func DeadlineKey(ms int64, tenantID, runID string) string { return Deadlines.Key(ms, tenantID, runID) }

// SortableMS formats Unix milliseconds as a time index does, so that keys sort by time.
func SortableMS(ms int64) string { return leader.Index{}.Key(ms) }

// readCount reads a counter, which is 0 if there is none.
func readCount(r storage.Reader, key string) (n int64, err error) {
	raw, err := r.Get(key)
	if err == nil && raw != nil {
		_, err = fmt.Sscan(string(raw), &n)
	}
	if err != nil {
		return 0, fmt.Errorf("run: read %s: %w", key, err)
	}
	return n, nil
}

// Hash hashes texts, each preceded by its length, so that different lists of texts never produce the same input.
func Hash(texts ...string) string {
	h := sha256.New()
	for _, t := range texts {
		var size [8]byte
		binary.BigEndian.PutUint64(size[:], uint64(len(t)))
		h.Write(size[:])
		_, _ = io.WriteString(h, t)
	}
	var sum [sha256.Size]byte
	return hex.EncodeToString(h.Sum(sum[:0]))
}
