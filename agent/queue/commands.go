package queue

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// RenewCommand is the kind of the command that renews a session. A store should evaluate it ahead of
// other commands, because workers wait while it is overdue.
const RenewCommand = "session.renew"

// Commands are the commands that change sessions.
type Commands struct {
	open  storage.Call[openArgs, struct{}]
	renew storage.Call[renewArgs, struct{}]
	end   storage.Call[endArgs, bool]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	tenancy.Derived.Declare(reg, tagKeys+"{region}/{rank}/{tenant}")
	tenancy.Transient.Declare(reg,
		lineKeys+"{region}/{rank}/{tag}/{created}/{tenant}/{run}",
		turnKeys+"{region}/{rank}/{tenant}/{round}/{tag}/{run}/{party}",
		partyKeys+"{region}/{rank}/{tenant}/{party}",
		leaseKeys+"{session}/{tenant}/{run}",
	)
	tenancy.Platform.Declare(reg, sizeKeys+"{region}", timeKeys+"{region}/{rank}")
	tenancy.Platform.Declare(reg, sessionKeys+"{session}", currentKeys+"{stack}", formerKeys+"{stack}")
	return &Commands{
		open:  storage.Define(reg, "session.open", open),
		renew: storage.Define(reg, RenewCommand, renew),
		end:   storage.Define(reg, "session.end", end),
	}
}

// Open opens a session with the ID, StackID, Region, Workers and TTL of n, and ends the stack's previous one. It is idempotent.
// It returns fault.Conflict if the session was opened before and has ended.
func (c *Commands) Open(ctx context.Context, s storage.Store, n Session) error {
	_, _, err := c.open.Do(ctx, s, "", openArgs{ID: n.ID, StackID: n.StackID, Region: n.Region, Workers: n.Workers, TTL: n.TTL})
	return err
}

// End ends a session unconditionally; its runs are reclaimed.
func (c *Commands) End(ctx context.Context, s storage.Store, id string) error {
	_, _, err := c.end.Do(ctx, s, "", endArgs{ID: id})
	return err
}

type openArgs struct {
	ID      string        `json:"id"`
	StackID string        `json:"stack_id"`
	Region  string        `json:"region"`
	Workers int           `json:"workers"`
	TTL     time.Duration `json:"ttl"`
}

// open opens a session and ends the stack's previous one. It is idempotent, however late a copy of the command arrives: the copy
// must not end the session that has followed.
func open(tx storage.Tx, a openArgs) (struct{}, error) {
	var none struct{}
	if s, err := GetSession(tx, a.ID); err != nil {
		return none, err
	} else if s != nil {
		if s.Ended {
			return none, errEnded(false)
		}
		return none, nil
	}
	former, err := tx.Get(currentKeys + a.StackID)
	if err != nil {
		return none, err
	}
	formers, err := tx.Get(formerKeys + a.StackID)
	if err != nil {
		return none, err
	}
	all := append(strings.Fields(string(formers)), string(former))
	if slices.Contains(all, a.ID) {
		return none, errEnded(false) // it was opened and is gone: this is a very late retry
	}
	if former != nil {
		if err := endSession(tx, string(former)); err != nil {
			return none, err
		}
		tx.Set(formerKeys+a.StackID, []byte(strings.Join(all[max(len(all)-maxFormer, 0):], " ")))
	}
	s := &Session{ID: a.ID, StackID: a.StackID, Region: a.Region, Workers: min(max(a.Workers, 0), atMost), TTL: max(a.TTL, minTTL)}
	tx.Set(sessionKeys+s.ID, encodeSession(s))
	tx.Set(currentKeys+a.StackID, []byte(a.ID))
	return none, nil
}

type renewArgs struct {
	ID      string `json:"id"`
	StackID string `json:"stack_id"`
	Workers int    `json:"workers"`
}

// renew renews a session, or returns an error if it has ended.
func renew(tx storage.Tx, a renewArgs) (struct{}, error) {
	var none struct{}
	s, err := GetSession(tx, a.ID)
	if err != nil {
		return none, err
	}
	if s == nil || s.Ended {
		current, err := tx.Get(currentKeys + a.StackID)
		if err != nil {
			return none, err
		}
		return none, errEnded(current != nil && string(current) != a.ID)
	}
	s.Renewals++
	s.Workers = min(max(a.Workers, 0), atMost)
	tx.Set(sessionKeys+s.ID, encodeSession(s))
	return none, nil
}

type endArgs struct {
	ID string `json:"id"`
	// Renewals applies if Silent is set. It is the last count of renewals that was seen: the session isn't ended if it has
	// renewed since.
	Renewals uint64 `json:"renewals"`
	Silent   bool   `json:"silent"`
}

// end ends a session and reports whether it has ended.
func end(tx storage.Tx, a endArgs) (bool, error) {
	s, err := GetSession(tx, a.ID)
	if err != nil {
		return false, err
	}
	if s != nil && a.Silent && s.Renewals != a.Renewals {
		return false, nil
	}
	return true, endSession(tx, a.ID)
}

func endSession(tx storage.Tx, id string) error {
	raw, err := tx.Get(sessionKeys + id)
	if err != nil || raw == nil {
		return err
	}
	s, err := decodeSession(id, raw)
	if err != nil {
		s = &Session{ID: id} // enough to take back its leases
	}
	if s.Ended {
		return nil
	}
	s.Ended = true
	tx.Set(sessionKeys+s.ID, encodeSession(s))
	return nil
}

// errEnded returns the error for a session that has ended. superseded means that another process has opened a newer one under its
// stack id.
func errEnded(superseded bool) error {
	e := fault.New(fault.Conflict,
		"The node is no longer registered with the cluster; it must register again to execute runs.").With("reason", "ended")
	if superseded {
		e = fault.New(fault.Conflict,
			"This node cannot execute runs: another process in the cluster is using the same --stack-id.").With("reason", "superseded")
	}
	return e
}
