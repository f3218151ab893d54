package retention

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// Tombstone leads to what outlasts a run: its copies at peers, its files and its deliveries. It has no
// content, and names the user only by a keyed hash.
type Tombstone struct {
	RunID string `json:"run_id"`
	// User is the tenancy.Tenant.UserHash of the run's subject, or "". Root is the RunHash of the topmost run.
	User string `json:"user,omitempty"`
	Root string `json:"root"`
	// Hashes are those under which the tombstone is stored.
	Hashes []string `json:"hashes"`
	// DeletionID is the request that has deleted the run, or "" if the run has expired.
	DeletionID string `json:"deletion_id,omitempty"`
	// RootMS is when the topmost run was created here, and RootOriginMS is its query.OriginTime.
	RootMS       int64 `json:"root_ms"`
	RootOriginMS int64 `json:"root_origin_ms"`
	// OriginMS is the run's own query.OriginTime. WorkedMS is when it ended, if this tenant executed it.
	OriginMS int64 `json:"origin_ms"`
	WorkedMS int64 `json:"worked_ms,omitempty"`

	Addressees []outbound.Addressee `json:"addressees,omitempty"`
	FileIDs    []string             `json:"file_ids,omitempty"`
	EventIDs   []string             `json:"event_ids,omitempty"`

	// The following fields are not stored. Attempts are the runs of tenancy.LinkAttempt.
	query.Subject `json:"-"`
	RootID        string   `json:"-"`
	Replaces      string   `json:"-"`
	Attempts      []string `json:"-"`
}

// NewTombstone returns the tombstone that a stored run would leave.
func NewTombstone(r storage.Reader, tenant *tenancy.Tenant, st *state.State) (*Tombstone, error) {
	rec, err := state.ReadRecord(r, st.Keys)
	if err != nil {
		return nil, err
	}
	req, err := rec.DecodeRequest()
	if err != nil {
		return nil, state.ErrDamaged("record", st.Keys, err)
	}

	t := &Tombstone{RunID: st.RunID, Replaces: rec.Replaces}
	if t.Subject, err = query.SubjectOf(r, st, rec, req.Context.UserID); err != nil {
		return nil, err
	}
	if t.UserID != "" {
		t.User = tenant.UserHash(t.Origin, t.UserID)
	}

	if err := t.readTimes(r, st); err != nil {
		return nil, err
	}
	t.Root = tenant.RunHash(t.Origin, t.RootID)

	if err := t.readLinks(r, st.Keys); err != nil || !st.Remote.ToPeer() {
		return t, err
	}
	return t, t.addExecutor(r, st)
}

// readTimes also sets RootID, which may be that of a run that has expired.
func (t *Tombstone) readTimes(r storage.Reader, st *state.State) error {
	root := st
	t.RootID = st.RunID
	for root.ParentID != "" {
		t.RootID = root.ParentID
		parent, err := state.ReadState(r, state.KeysOf(st.TenantID, t.RootID))
		if state.Unreadable(err) {
			break
		}
		if err != nil {
			return err
		}
		root = parent
	}

	atOrigin, err := query.OriginTime(r, root)
	t.RootMS = root.CreatedMS
	t.RootOriginMS = atOrigin.UnixMilli()

	t.OriginMS = st.CreatedMS
	if root == st {
		t.OriginMS = t.RootOriginMS
	}
	if !st.Remote.ToPeer() {
		t.WorkedMS = st.CompletedMS
	}
	return err
}

func (t *Tombstone) readLinks(r storage.Reader, k state.Keys) error {
	prefix := tenancy.RunLinkPrefix(k.TenantID, k.RunID)
	return r.Scan(storage.Prefix(prefix), func(key string, value []byte) bool {
		var refuser outbound.Addressee
		switch kind, targetID, _ := strings.Cut(strings.Clone(key[len(prefix):]), "/"); {
		case kind == tenancy.LinkFile:
			t.FileIDs = append(t.FileIDs, targetID)
		case kind == tenancy.LinkEvent:
			t.EventIDs = append(t.EventIDs, targetID)
		case kind == tenancy.LinkAttempt:
			t.Attempts = append(t.Attempts, targetID)
		case json.Unmarshal(value, &refuser) == nil:
			t.Addressees = append(t.Addressees, refuser)
		}
		return true
	})
}

// addExecutor adds the peer that has the run, or may have it.
func (t *Tombstone) addExecutor(r storage.Reader, st *state.State) error {
	f, err := state.ReadForwarding(r, st.Keys)
	if err != nil || f.Phase == run.Held {
		return err
	}

	executor, err := outbound.AddresseeOf(r, st, f)
	if !slices.Contains(t.Addressees, executor) {
		t.Addressees = append(t.Addressees, executor)
	}
	return err
}

func tombstoneKey(tenantID, hash, runID string) string {
	return tenancy.TenantKey(tenantID, "run-tombstones", hash, runID)
}

// save stores the tombstone under those hashes that aren't "". One that is there already stays: it was
// written while the runs above this one still existed.
func (t *Tombstone) save(tx storage.Tx, tenantID string, hashes ...string) error {
	t.Hashes = slices.Compact(slices.Sorted(slices.Values(hashes)))
	t.Hashes = slices.DeleteFunc(t.Hashes, func(hash string) bool { return hash == "" })

	for _, hash := range t.Hashes {
		key := tombstoneKey(tenantID, hash, t.RunID)
		known, err := tx.Get(key)
		if known == nil && err == nil {
			err = jsonkv.Set(tx, key, t)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Delete deletes the tombstone under all of its hashes but keep.
func (t *Tombstone) Delete(tx storage.Tx, tenantID, keep string) {
	for _, hash := range t.Hashes {
		if hash != keep {
			tx.Delete(tombstoneKey(tenantID, hash, t.RunID))
		}
	}
}

// Tombstones returns the tombstones that are stored under a hash.
func Tombstones(r storage.Reader, tenantID, hash string) (all []*Tombstone, err error) {
	var damaged error
	err = r.Scan(storage.Prefix(tombstoneKey(tenantID, hash, "")), func(key string, value []byte) bool {
		t := new(Tombstone)
		damaged = jsonkv.Decode(key, value, t)
		all = append(all, t)
		return damaged == nil
	})
	if err == nil {
		err = damaged
	}
	return all, err
}

// keepUntil lets ExpireRemains delete a key of the tenant at a time, unless its value no longer names the run.
func keepUntil(tx storage.Tx, k state.Keys, key string, at time.Time) {
	name := strings.TrimPrefix(key, tenancy.TenantKey(k.TenantID, ""))
	what := k.RunID + ":" + strings.ReplaceAll(name, "/", ":")
	tx.Set(tenancy.DueKey(tenancy.DueRunRemains, at, k.TenantID, what), nil)
}

// ExpireRemains deletes at most limit tombstones and idempotency keys of deleted runs whose time is
// over. It runs within package sweep's command, and its results are those of tenancy.ExpireDue.
func ExpireRemains(tx storage.Tx, limit int) (int, error) {
	return tenancy.ExpireDue(tx, tenancy.DueRunRemains, limit, func(d tenancy.DueItem) error {
		runID, name, _ := strings.Cut(d.What, ":")
		key := tenancy.TenantKey(d.TenantID, strings.ReplaceAll(name, ":", "/"))

		value, err := tx.Get(key)
		if bytes.Contains(value, []byte(runID)) {
			tx.Delete(key)
		}
		return err
	})
}
