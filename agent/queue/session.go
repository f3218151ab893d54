package queue

import (
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/internal/field"
	"github.com/nexixai/agentos/storage"
)

// Session is one lifetime of a node, as recorded in the store.
type Session struct {
	ID      string
	StackID string
	Region  string
	// Workers is the number of runs that the node works on concurrently; 0 while it is draining.
	Workers int
	// Leased is the number of leases of the session that need a worker. It may exceed Workers for a while after Workers was
	// lowered.
	Leased int
	// Relays is the number of its leases of runs that are executed elsewhere.
	Relays int
	TTL    time.Duration
	// Renewals counts the renewals. Whoever ends a session because it is silent passes the last count it saw.
	Renewals uint64
	// Ended is set once the session may not continue. Its record remains until its leases have been reclaimed.
	Ended bool
}

// Free returns how many more runs the session can accept.
func (s *Session) Free() int {
	if s.Ended {
		return 0
	}
	return max(s.Workers-s.Leased, 0)
}

// Lease is a session's exclusive right to write the journal of one run.
type Lease struct {
	TenantID  string `json:"tenant_id"`
	RunID     string `json:"run_id"`
	SessionID string `json:"session_id"`
	// Epoch increases each time the run changes hands; writers with an older epoch are refused.
	Epoch uint64 `json:"epoch"`
	// Relay is set if another organisation executes the run and the holder only relays its events. Such a lease needs no worker.
	Relay bool `json:"relay,omitempty"`
}

// The layout of sessions and leases in the store, and their limits.
const (
	sessionKeys = "session/"  // session/{session}: a Session
	currentKeys = "stack/"    // stack/{stack_id}: the id of its newest session
	formerKeys  = "formerly/" // formerly/{stack_id}: the ids of the sessions before that, oldest first, separated by spaces
	leaseKeys   = "lease/"    // lease/{session}/{tenant}/{run}: epoch, whether a cancel was requested, whether it is a relay
	atMost      = 1_000_000   // limit on the workers of a node
	minTTL      = time.Second // a shorter TTL could not be distinguished from a pause
	maxFormer   = 32          // how many former sessions of a stack are remembered
)

func encodeSession(s *Session) []byte {
	b := field.String(make([]byte, 0, 96), s.StackID)
	b = field.String(b, s.Region)
	b = field.Int(b, int64(s.Workers))
	b = field.Int(b, int64(s.Leased))
	b = field.Int(b, int64(s.TTL))
	b = field.Uint(b, s.Renewals)
	b = field.Bool(b, s.Ended)
	return field.Int(b, int64(s.Relays))
}

func decodeSession(id string, raw []byte) (*Session, error) {
	in := field.Read(raw)
	s := &Session{ID: id, StackID: in.String(), Region: in.String()}
	s.Workers, s.Leased, s.TTL = int(in.Int()), int(in.Int()), time.Duration(in.Int())
	s.Renewals, s.Ended, s.Relays = in.Uint(), in.Bool(), int(in.Int())
	if err := in.Err(); err != nil {
		return nil, fmt.Errorf("queue: failed to decode node registration %s: %w", id, err)
	}
	return s, nil
}

// GetSession returns a session, or nil if it doesn't exist. One that can't be read counts as nonexistent: its node then opens a
// new one, and the leader ends it (SessionExpirer).
func GetSession(r storage.Reader, id string) (*Session, error) {
	raw, err := r.Get(sessionKeys + id)
	if err != nil || raw == nil {
		return nil, err
	}
	s, err := decodeSession(id, raw)
	if err != nil {
		return nil, nil
	}
	return s, nil
}

// CurrentSession returns the id of a stack's newest session, or "" if it never had one.
func CurrentSession(r storage.Reader, stackID string) (string, error) {
	raw, err := r.Get(currentKeys + stackID)
	return string(raw), err
}

// EachSession calls visit for each session until visit returns false. It leaves out those that can't be read; see GetSession.
func EachSession(r storage.Reader, visit func(*Session) bool) error {
	return eachSession(r, visit, func(string, error) {})
}

func eachSession(r storage.Reader, visit func(*Session) bool, broken func(id string, err error)) error {
	return r.Scan(storage.Prefix(sessionKeys), func(key string, value []byte) bool {
		id := key[len(sessionKeys):]
		s, err := decodeSession(id, value)
		if err != nil {
			broken(id, err)
			return true
		}
		return visit(s)
	})
}

// FreeSession returns the session with the most free workers among those that may take an item of region ("" means any region),
// or nil.
func FreeSession(r storage.Reader, region string) (best *Session, err error) {
	err = EachSession(r, func(s *Session) bool {
		if s.inRegion(region) && s.Free() > 0 && (best == nil || s.Free() > best.Free()) {
			best = s
		}
		return true
	})
	return best, err
}

// RelaySession returns a session for a relay: among those that accept work, the one with the fewest relays, or nil. The session
// avoid is chosen only if there is no other.
func RelaySession(r storage.Reader, avoid string) (best *Session, err error) {
	worse := func(s *Session) bool {
		if (s.ID == avoid) != (best.ID == avoid) {
			return s.ID == avoid
		}
		return s.Relays >= best.Relays
	}
	err = EachSession(r, func(s *Session) bool {
		if !s.Ended && s.Workers > 0 && (best == nil || !worse(s)) {
			best = s
		}
		return true
	})
	return best, err
}

// Acquire leases l's run to s, which must have a free worker unless l is a relay. l.SessionID must be s.ID.
func Acquire(tx storage.Tx, s *Session, l Lease) {
	if l.Relay {
		s.Relays++
	} else {
		s.Leased++
	}
	tx.Set(sessionKeys+s.ID, encodeSession(s))
	tx.Set(l.key(), l.row(false))
}

// RequestCancel informs the holder of l that its run is to be canceled.
func RequestCancel(tx storage.Tx, l Lease) { tx.Set(l.key(), l.row(true)) }

func (l *Lease) row(canceled bool) []byte {
	b := field.Bool(field.Uint(make([]byte, 0, 12), l.Epoch), canceled)
	return field.Bool(b, l.Relay)
}

// Release ends l and returns its session, or nil if that no longer exists.
func Release(tx storage.Tx, l Lease) (*Session, error) {
	tx.Delete(l.key())
	s, err := GetSession(tx, l.SessionID)
	if err != nil || s == nil {
		return nil, err
	}
	if l.Relay {
		s.Relays = max(s.Relays-1, 0)
	} else {
		s.Leased = max(s.Leased-1, 0)
	}
	tx.Set(sessionKeys+s.ID, encodeSession(s))
	return s, nil
}

// HasLease reports whether l's session still has a lease of l's run.
func HasLease(r storage.Reader, l Lease) (bool, error) {
	raw, err := r.Get(l.key())
	return raw != nil, err
}

// ListLeases returns at most limit leases of a session. The session and the run of a lease are correct even if the rest of it can't be
// read.
func ListLeases(r storage.Reader, sessionID string, limit int) ([]Lease, error) {
	var leases []Lease
	err := r.Scan(storage.Prefix(leaseKeys+sessionID+"/"), func(key string, value []byte) bool {
		if l, _, _ := parseLease(key, value); l.RunID != "" {
			leases = append(leases, l)
		}
		return len(leases) < limit
	})
	return leases, err
}

// DeleteSession deletes an ended session that no longer holds any leases.
func DeleteSession(tx storage.Tx, id string) { tx.Delete(sessionKeys + id) }

func (l *Lease) key() string { return leaseKeys + l.SessionID + "/" + l.TenantID + "/" + l.RunID }

func parseLease(key string, value []byte) (l Lease, canceled bool, err error) {
	part := strings.SplitN(strings.TrimPrefix(key, leaseKeys), "/", 3)
	if len(part) != 3 {
		return l, false, fmt.Errorf("queue: failed to read a run's node assignment: corrupt key %q", key)
	}
	in := field.Read(value)
	l = Lease{SessionID: part[0], TenantID: part[1], RunID: part[2], Epoch: in.Uint()}
	canceled, l.Relay = in.Bool(), in.Bool()
	return l, canceled, in.Err()
}
