// Package session stores the tokens of people who are signed in at the console. Tokens can be
// longer than the headers that proxies pass on, and all nodes have to agree on who renews them.
// The values are opaque here: the console encrypts them.
//
// A session that began with a key is only in its cookie, so only its sign-out is stored.
package session

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// PerPrincipal is how many sessions a principal can have. A further one ends the oldest.
const PerPrincipal = 20

// record is stored under key. A session's id begins with a hash of its principal.
type record struct {
	Value []byte    `json:"value"`
	Ends  time.Time `json:"ends"`
}

func key(tenantID, id string) string { return tenancy.TenantKey(tenantID, "console-sessions", id) }

func errEnded() error {
	return fault.New(fault.NotFound, "Your console session has ended; sign in again.")
}

// Commands are the commands that change sessions.
type Commands struct {
	create storage.Call[change, struct{}]
	swap   storage.Call[change, []byte]
	delete storage.Call[change, struct{}]
}

type change struct {
	TenantID string `json:"tenant_id"`
	ID       string `json:"id"`
	record
	// Expected is the SHA-256 of the value that a swap replaces.
	Expected []byte `json:"expected,omitempty"`
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	tenancy.Secret.Declare(reg, key("{tenant}", "{session}"))
	return &Commands{
		create: storage.Define(reg, "console.session.create", evalCreate),
		swap:   storage.Define(reg, "console.session.swap", evalSwap),
		delete: storage.Define(reg, "console.session.delete", func(tx storage.Tx, c change) (struct{}, error) {
			return struct{}{}, remove(tx, c.TenantID, c.ID)
		}),
	}
}

func evalCreate(tx storage.Tx, c change) (none struct{}, err error) {
	if err := tenancy.NotDeleting(tx, c.TenantID); err != nil {
		return none, err
	}
	var others []change
	owner, _, _ := strings.Cut(c.ID, ".")
	err = tx.Scan(storage.Prefix(key(c.TenantID, owner+".")), func(k string, raw []byte) bool {
		other := change{ID: strings.Clone(k[strings.LastIndexByte(k, '/')+1:])}
		_ = json.Unmarshal(raw, &other.record) // an unreadable one counts as the oldest
		if other.ID != c.ID {
			others = append(others, other)
		}
		return true
	})
	if err != nil {
		return none, err
	}
	if len(others) >= PerPrincipal {
		oldest := slices.MinFunc(others, func(a, b change) int { return a.Ends.Compare(b.Ends) })
		tx.Delete(key(c.TenantID, oldest.ID))
		tx.Delete(tenancy.DueKey(tenancy.DueSession, oldest.Ends, c.TenantID, oldest.ID))
	}
	tx.Set(tenancy.DueKey(tenancy.DueSession, c.Ends, c.TenantID, c.ID), nil)
	return none, jsonkv.Set(tx, key(c.TenantID, c.ID), c.record)
}

func evalSwap(tx storage.Tx, c change) ([]byte, error) {
	r, err := read(tx, c.TenantID, c.ID)
	if err != nil {
		return nil, err
	}
	if sum := sha256.Sum256(r.Value); !bytes.Equal(sum[:], c.Expected) {
		return r.Value, nil
	}
	r.Value = c.Value
	return r.Value, jsonkv.Set(tx, key(c.TenantID, c.ID), r)
}

func read(r storage.Reader, tenantID, id string) (*record, error) {
	found, err := jsonkv.Find[record](r, key(tenantID, id))
	if err == nil && found == nil {
		err = errEnded()
	}
	return found, err
}

func remove(tx storage.Tx, tenantID, id string) error {
	r, err := jsonkv.Find[record](tx, key(tenantID, id))
	if r != nil {
		tx.Delete(key(tenantID, id))
		tx.Delete(tenancy.DueKey(tenancy.DueSession, r.Ends, tenantID, id))
	}
	return err
}

// Expire removes at most limit sessions that have ended. It is part of package sweep's command.
func Expire(tx storage.Tx, limit int) (int, error) {
	return tenancy.ExpireDue(tx, tenancy.DueSession, limit, func(d tenancy.DueItem) error {
		tx.Delete(key(d.TenantID, d.What))
		return nil
	})
}

// Sessions reads and changes the sessions in a store. It is safe for concurrent use.
type Sessions struct {
	Store    storage.Store
	Commands *Commands
}

// Create stores a session until ends, and returns its id.
func (s Sessions) Create(ctx context.Context, tenantID, principalID string, value []byte, ends time.Time) (string, error) {
	owner := sha256.Sum256([]byte(principalID))
	c := change{TenantID: tenantID, ID: hex.EncodeToString(owner[:16]) + "." + rand.Text(), record: record{value, ends}}
	_, _, err := s.Commands.create.Do(ctx, s.Store, "", c)
	return c.ID, err
}

// Get returns the value of a session, or fault.NotFound.
func (s Sessions) Get(ctx context.Context, tenantID, id string) (value []byte, err error) {
	view := func(v storage.Snapshot) error {
		r, err := read(v, tenantID, id)
		if err == nil {
			value = r.Value
		}
		return err
	}
	err = s.Store.View(ctx, storage.Read{Consistency: storage.Stale}, view)
	if fault.Is(err, fault.NotFound) { // another node may have created it a moment ago
		err = s.Store.View(ctx, storage.Read{Consistency: storage.Linearizable}, view)
	}
	return value, err
}

// Swap replaces the value of a session if it still is old, and returns the value afterwards.
func (s Sessions) Swap(ctx context.Context, tenantID, id string, old, value []byte) ([]byte, error) {
	sum := sha256.Sum256(old)
	c := change{TenantID: tenantID, ID: id, record: record{Value: value}, Expected: sum[:]}
	current, _, err := s.Commands.swap.Do(ctx, s.Store, "", c)
	return current, err
}

// Delete ends a session.
func (s Sessions) Delete(ctx context.Context, tenantID, id string) error {
	_, _, err := s.Commands.delete.Do(ctx, s.Store, "", change{TenantID: tenantID, ID: id})
	return err
}

// signOutID returns the id of the record that says that a session has ended. The sign-outs of an API key
// have an owner of their own, so that PerPrincipal bounds them, and they end no stored session.
func signOutID(apiKey, token string) (owner, id string) {
	ofKey := sha256.Sum256([]byte("signed-out " + apiKey))
	ofToken := sha256.Sum256([]byte(token))

	owner = hex.EncodeToString(ofKey[:16]) + "."
	return owner, owner + hex.EncodeToString(ofToken[:16])
}

// SignOut records that a session which is only in a cookie has ended early. The record expires at ends, as
// the cookie does.
func (s Sessions) SignOut(ctx context.Context, tenantID, apiKey, token string, ends time.Time) error {
	_, id := signOutID(apiKey, token)
	_, _, err := s.Commands.create.Do(ctx, s.Store, "", change{TenantID: tenantID, ID: id, record: record{Ends: ends}})
	return err
}

// SignedOut reports whether this node's copy of the store has a session's sign-out. It needs no quorum.
// Only the PerPrincipal sign-outs that end last are kept, so a session that ends before all of those counts
// as signed out too.
func (s Sessions) SignedOut(ctx context.Context, tenantID, apiKey, token string, ends time.Time) (bool, error) {
	owner, id := signOutID(apiKey, token)
	found := false
	later := 0

	err := s.Store.View(ctx, storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) error {
		return v.Scan(storage.Prefix(key(tenantID, owner)), func(k string, raw []byte) bool {
			var r record
			if json.Unmarshal(raw, &r) == nil && !r.Ends.Before(ends) {
				later++
			}
			found = k == key(tenantID, id)
			return !found
		})
	})
	return found || later >= PerPrincipal, err
}
