// Package id generates and checks the identifiers of the API: a prefix that names the kind of object, followed by a
// ULID.
package id

import (
	"crypto/rand"
	"crypto/sha256"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"
)

// Prefix is the part of an identifier that tells what kind of object it names.
type Prefix string

// The prefixes of the contract.
const (
	Tenant      Prefix = "tnt_"
	Agent       Prefix = "agt_"
	Run         Prefix = "run_"
	Step        Prefix = "stp_"
	Event       Prefix = "evt_"
	Request     Prefix = "req_"
	Correlation Prefix = "corr_"
	ToolCall    Prefix = "tcall_"
	User        Prefix = "usr_"
	Service     Prefix = "svc_"
	Policy      Prefix = "pol_"
	Stack       Prefix = "stk_"
	Cluster     Prefix = "clu_"
	Peering     Prefix = "prg_"
	Route       Prefix = "rte_"
	Idempotency Prefix = "idem_"
	Session     Prefix = "ses_"
	Worker      Prefix = "wrk_"
	Key         Prefix = "key_"
	Audit       Prefix = "aud_"
	Receipt     Prefix = "rcpt_"
	File        Prefix = "file_"
	// Reservation and Command are used only within a cluster and never sent to clients.
	Reservation Prefix = "rsv_"
	Command     Prefix = "cmd_"
)

// MaxLen is the longest identifier accepted, in bytes.
const MaxLen = 128

var source = struct {
	sync.Mutex
	*ulid.MonotonicEntropy
}{MonotonicEntropy: ulid.Monotonic(rand.Reader, 0)}

// New returns a new, globally unique identifier. Identifiers created by one process sort by creation time.
func New(p Prefix) string {
	source.Lock()
	u, err := ulid.New(ulid.Timestamp(time.Now()), source.MonotonicEntropy)
	if err != nil { // the monotonic source overflows once in 2^80 calls within a millisecond; fresh randomness is just as unique
		u = ulid.MustNew(ulid.Timestamp(time.Now()), rand.Reader)
	}
	source.Unlock()
	b := make([]byte, len(p)+ulid.EncodedSize)
	copy(b, p)
	_ = u.MarshalTextTo(b[len(p):])
	return string(b)
}

// Derive returns the n-th identifier that follows from another one, and has its time. It is for the commands of a replicated store, which have to
// come to the same result everywhere.
func Derive(p Prefix, from string, n int) string {
	sum := sha256.Sum256(strconv.AppendInt([]byte(from+" "), int64(n), 10))
	var u ulid.ULID
	copy(u[:], sum[:])
	if _, text, found := strings.Cut(from, "_"); found {
		if was, err := ulid.ParseStrict(text); err == nil {
			copy(u[:6], was[:6])
		}
	}
	return string(p) + u.String()
}

// Time returns when New made an identifier, or the zero time for any other.
func Time(identifier string) time.Time {
	_, text, _ := strings.Cut(identifier, "_")
	u, err := ulid.ParseStrict(text)
	if err != nil {
		return time.Time{}
	}
	return ulid.Time(u.Time())
}

// Valid reports whether s is a well-formed identifier: 1 to MaxLen bytes of [A-Za-z0-9._-], and not "." or "..".
func Valid(s string) bool {
	if len(s) == 0 || len(s) > MaxLen || s == "." || s == ".." {
		return false
	}
	for i := 0; i < len(s); i++ {
		if !plain(s[i]) {
			return false
		}
	}
	return true
}

// ValidTool reports whether s is a well-formed tool ID: "tool." followed by a dotted name.
func ValidTool(s string) bool {
	name, ok := strings.CutPrefix(s, "tool.")
	return ok && name != "" && Valid(s) && !strings.HasPrefix(name, ".") && !strings.HasSuffix(name, ".") && !strings.Contains(name, "..")
}

func plain(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '_' || c == '-'
}

// OfReceipt returns the id of the receipt for a run that one cluster has sent to another. Both
// derive the same id, each hop has its own, and it has the time of the run's id.
func OfReceipt(originClusterID, executorClusterID, runID string) string {
	const timeEnd = len(Receipt) + 10
	hop := Derive(Receipt, originClusterID+" "+executorClusterID+" "+runID, 0)
	return Derive(Receipt, runID, 0)[:timeEnd] + hop[timeEnd:]
}
