package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

// maxRevisions is how many revisions of an agent are kept, the current one included.
const maxRevisions = 50

// revisionKey returns the key of a revision, so that the newest is listed first. Without a revision, it is the prefix of all of an agent's.
func revisionKey(tenantID, agentID string, revision int64) string {
	prefix := tenancy.TenantKey(tenantID, "agent-revisions", agentID+"/")
	if revision == 0 {
		return prefix
	}
	return prefix + fmt.Sprintf("%010d", 9_999_999_999-revision)
}

// store writes an agent. If that changes what the agent does, it becomes the agent's next revision, and the former ones stay readable.
func (c *Commands) store(tx storage.Tx, by tenancy.By, a *Agent, details map[string]any) (created bool, err error) {
	former, err := c.agents.Get(tx, by.TenantID, a.ID)
	changed := true
	var retention *int64
	switch {
	case fault.Is(err, fault.NotFound):
		a.Revision = 1
		if retention, err = c.ownPeriod(tx, by.TenantID, a.ID); err != nil {
			return false, err
		}
		if retention != nil {
			DropKeptPeriod(tx, by.TenantID, a.ID)
		}
	case err != nil:
		return false, err
	default:
		retention = former.RunRetentionMS
		if a.Revision = former.Revision; former.Revision == 0 { // it was stored before there were revisions
			first := *former
			first.Revision, a.Revision = 1, 1
			if err := setRevision(tx, &first); err != nil {
				return false, err
			}
		}
		if changed, err = differ(former, a); err != nil {
			return false, err
		}
		if changed {
			a.Revision++
		}
	}
	details = tenancy.ChangeRetention(tx, by.TenantID, retention, a.RunRetentionMS, details)
	if created, err = c.agents.Put(tx, by, a, details); err != nil || !changed {
		return created, err
	}
	if a.Revision > maxRevisions {
		tx.Delete(revisionKey(by.TenantID, a.ID, a.Revision-maxRevisions))
	}
	return created, setRevision(tx, a)
}

func setRevision(tx storage.Tx, a *Agent) error {
	revision := *a
	revision.ManagedBy = ""
	return jsonkv.Set(tx, revisionKey(a.TenantID, a.ID, a.Revision), &revision)
}

// differ reports whether two definitions of an agent say different things.
func differ(a, b *Agent) (bool, error) {
	var texts [2]string
	for i, v := range [...]Agent{*a, *b} {
		v.CreatedAt, v.UpdatedAt, v.Revision, v.ManagedBy = time.Time{}, time.Time{}, 0, ""
		raw, err := json.Marshal(v)
		if err != nil {
			return false, fmt.Errorf("agent: failed to encode agent definition: %w", err)
		}
		texts[i] = string(raw)
	}
	return texts[0] != texts[1], nil
}

// LatestWith returns an agent's latest definition whose output schema extends that of s, with the schemas
// s. If no such revision is kept, it returns the present definition with those schemas.
func (c *Commands) LatestWith(r storage.Reader, tenantID, agentID string, s *Schemas) (*Agent, error) {
	current, err := c.agents.Get(r, tenantID, agentID)
	if err != nil {
		return nil, err
	}

	latest := *current
	if !ExtendsSchema(s.Output, current.OutputSchema) {
		err = r.Scan(storage.Prefix(revisionKey(tenantID, agentID, 0)), func(key string, raw []byte) bool {
			var former Agent
			found := jsonkv.Decode(key, raw, &former) == nil && ExtendsSchema(s.Output, former.OutputSchema)
			if found {
				latest = former
			}
			return !found
		})
	}

	latest.InputSchema = s.Input
	latest.OutputSchema = s.Output
	return &latest, err
}

// forget deletes an agent and its revisions. Its runs keep their retention period.
func (c *Commands) forget(tx storage.Tx, r remove) (none struct{}, err error) {
	a, unreadable := c.agents.Get(tx, r.By.TenantID, r.ID) // a damaged record can be deleted too
	if err := c.agents.Delete(tx, r.By, r.ID); err != nil {
		return none, err
	}
	if unreadable == nil {
		if err := c.keepPeriod(tx, a); err != nil {
			return none, err
		}
	}

	for _, deleted := range storage.Declared[OnDelete](c.reg) {
		if err := deleted(tx, r.By, r.ID); err != nil {
			return none, err
		}
	}
	var keys []string
	err = tx.Scan(storage.Prefix(revisionKey(r.By.TenantID, r.ID, 0)), func(key string, _ []byte) bool {
		keys = append(keys, key)
		return true
	})
	for _, key := range keys {
		tx.Delete(key)
	}
	return none, err
}

type revert struct {
	By       tenancy.By `json:"by"`
	ID       string     `json:"id"`
	Revision int64      `json:"revision"`
}

// evalRevert stores what an agent was in a former revision as its next one. Repeated, it changes nothing. How long runs are kept and who
// sees the agent stay as they are: who takes back an instruction must not delete runs by it, nor publish anything.
func (c *Commands) evalRevert(tx storage.Tx, r revert) (Agent, error) {
	current, err := c.agents.Get(tx, r.By.TenantID, r.ID)
	if err != nil {
		return Agent{}, err
	}
	var a Agent
	found, err := jsonkv.Get(tx, revisionKey(r.By.TenantID, r.ID, r.Revision), &a)
	if err != nil {
		return Agent{}, err
	}
	if !found {
		return Agent{}, fault.New(fault.NotFound,
			"The agent has no revision %d; see GET /v1/agents/%s/revisions for the available revisions.", r.Revision, r.ID)
	}
	a.RunRetentionMS, a.A2A = current.RunRetentionMS, current.A2A
	_, err = c.store(tx, r.By, &a, map[string]any{"revision": r.Revision})
	return a, err
}

// RevertAgent makes an agent what it was in a former revision, or returns fault.NotFound.
func (c *Catalog) RevertAgent(ctx context.Context, by tenancy.Actor, agentID string, revision int64) (*Agent, uint64, error) {
	if revision < 1 {
		return nil, 0, fault.Invalid("revert.revision", "revision must be at least 1.")
	}
	a, index, err := c.commands.revertAgent.Do(ctx, c.store, id.New(id.Command), revert{By: by.ForTenant(), ID: agentID, Revision: revision})
	if err != nil {
		return nil, index, err
	}
	return &a, index, nil
}

// ListRevisions returns one page of an agent's revisions, the newest first. next is the cursor of the next page, or "" at the end.
func (c *Catalog) ListRevisions(ctx context.Context, r storage.Read, tenantID, agentID, cursor string, limit int) (list []Agent, next string, index uint64, err error) {
	if limit, err = tenancy.PageLimit(limit); err != nil {
		return nil, "", 0, err
	}
	after, err := tenancy.ParseCursor(cursor, tenantID, "revisions", agentID)
	if err != nil {
		return nil, "", 0, err
	}
	err = storage.Find(ctx, c.store, r, func(s storage.Snapshot) error {
		index = s.Index()
		current, err := c.commands.agents.Get(s, tenantID, agentID)
		if err != nil {
			return err
		}
		var damaged error
		list, next, err = tenancy.SizedPage(s, revisionKey(tenantID, agentID, 0), after, limit, func(_ string, raw []byte) (a Agent, ok bool) {
			if err := json.Unmarshal(raw, &a); err != nil {
				damaged = fmt.Errorf("agent: failed to decode revision: %w", err)
			}
			return a, damaged == nil
		})
		if len(list) == 0 && after == "" { // it hasn't changed since there are revisions
			list = []Agent{*current}
			list[0].Revision = 1
		}
		if err == nil {
			err = damaged
		}
		return err
	})
	if err != nil {
		return nil, "", index, err
	}
	return append([]Agent{}, list...), tenancy.Cursor(tenantID, "revisions", agentID, next), index, nil
}
