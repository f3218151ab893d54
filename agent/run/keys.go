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
	deadlineKeys = "deadline/"
	waitKeys     = "relay-wait/"
	inboundKeys  = "inbound/"
	inboundCount = "inbound-count/"
	inboundOrder = "inbound-due/" // inbound-due/{Unix ms}/…: notes to delete after knownFor
)

// Keys returns the range of a tenant's keys that holds its runs, and the indexes of them.
func Keys(tenantID string) storage.Range {
	return storage.Range{From: "tenant/" + tenantID + "/run-", To: storage.PrefixEnd("tenant/" + tenantID + "/runs/")}
}

// keys identifies one run.
type keys struct{ tenantID, runID string }

func (k keys) record() string    { return k.join("/runs/", "") }
func (k keys) state() string     { return k.join("/runs/", "/state") }
func (k keys) waiting() string   { return k.join("/runs/", "/waiting") }
func (k keys) forward() string   { return k.join("/runs/", "/forward") }
func (k keys) origin() string    { return k.join("/runs/", "/origin") }
func (k keys) hidden() string    { return k.join("/runs/", "/veil") }
func (k keys) relayWait() string { return waitKeys + k.tenantID + "/" + k.runID }

func (k keys) turn(eventID string) string { return k.join("/runs/", "/turns/"+eventID) }

func (k keys) join(part, tail string) string {
	return "tenant/" + k.tenantID + part + k.runID + tail
}

func listPrefix(tenantID string) string { return "tenant/" + tenantID + "/run-list/" }

func agentPrefix(tenantID, agentID string) string {
	return "tenant/" + tenantID + "/run-agent/" + agentID + "/"
}

func statusPrefix(tenantID string, s Status) string {
	return "tenant/" + tenantID + "/run-status/" + string(s) + "/"
}

func parentPrefix(tenantID, runID string) string {
	return "tenant/" + tenantID + "/run-parent/" + runID + "/"
}

func labelPrefix(tenantID, key, value string) string {
	return "tenant/" + tenantID + "/run-label/" + hashOf(key, value)[:32] + "/"
}

func userPrefix(tenantID, user string) string {
	return "tenant/" + tenantID + "/run-user/" + hashOf(user)[:32] + "/"
}

func idempotencyKey(tenantID, principal, agentID, key string) string {
	return "tenant/" + tenantID + "/run-key/" + hashOf(principal, agentID, key)
}

// The time indexes of this package.
var (
	deadlines        = leader.Index{Prefix: deadlineKeys}
	toolWorkerChecks = leader.Index{Prefix: toolWorkerDue}
	noteExpiries     = leader.Index{Prefix: inboundOrder}
)

func deadlineKey(ms int64, tenantID, runID string) string { return deadlines.Key(ms, tenantID, runID) }

// sortableMS formats Unix milliseconds as a time index does, so that keys sort by time.
func sortableMS(ms int64) string { return leader.Index{}.Key(ms) }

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

// hashOf hashes texts, each preceded by its length, so that different lists of texts never produce the same input.
func hashOf(texts ...string) string {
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
