package responsestore

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
	"github.com/nexixai/agentos/tenancy/quota"
)

const (
	// Kept is how long a response is stored at most.
	Kept = 30 * 24 * time.Hour
	// writeTime is how long a partly written response waits for its next batch.
	writeTime = time.Minute
	// releaseChunks is how many chunks one command deletes at most.
	releaseChunks = 1024
)

// The texts of a response, as indexes of record.Heads.
const (
	inputText = iota
	settingsText
	outputText
	textCount
)

// The states of a record.
const (
	writing  = "writing"
	complete = "complete"
	deleting = "deleting"
)

// record is what is stored of a response besides its texts.
type record struct {
	ID          string                `json:"response_id"`
	TenantID    string                `json:"tenant_id"`
	PrincipalID string                `json:"principal_id"`
	Bound       tenancy.PolicyContext `json:"policy_context"`
	ExpiresAt   time.Time             `json:"expires_at"`
	State       string                `json:"state"`
	// Batches counts the commands that have written the response.
	Batches int `json:"batches"`
	// Heads are the last chunks of the texts.
	Heads [textCount]string `json:"heads"`
	// Owners is Response.Owners.
	Owners []string `json:"owners,omitempty"`
}

// Commands are the commands that change stored responses.
type Commands struct {
	table  tenancy.Table[record]
	write  storage.Call[writeArgs, struct{}]
	remove storage.Call[removeArgs, struct{}]
}

// Define registers the commands with reg.
func Define(reg *storage.Registry) *Commands {
	c := &Commands{table: newTable()}
	c.write = storage.Define(reg, "response.write", c.evalWrite)
	c.remove = storage.Define(reg, "response.delete", c.evalRemove)
	c.table.Declare(reg, "response", exportResponse)
	tenancy.DeclareExported(reg, "response_content", textKey("{tenant}", "{chunk}"), exportChunk)
	tenancy.Derived.Declare(reg, linkKey("{tenant}", "{chunk}"), ownerKey("{tenant}", "{owner}", "{response}"))
	return c
}

func newTable() tenancy.Table[record] {
	return tenancy.Table[record]{Part: "responses", Noun: "response", Plural: "responses", ID: func(r *record) string { return r.ID }}
}

func exportResponse(e tenancy.Entry) (any, error) {
	var r record
	if err := json.Unmarshal(e.Value, &r); err != nil || r.State != complete {
		return nil, err
	}
	body, err := r.body(e.Reader, func(int64) error { return nil })
	return struct {
		ID          string                `json:"response_id"`
		PrincipalID string                `json:"principal_id"`
		Bound       tenancy.PolicyContext `json:"policy_context"`
		ExpiresAt   time.Time             `json:"expires_at"`
		Input       string                `json:"input_content_id"`
		Body        json.RawMessage       `json:"body"`
	}{r.ID, r.PrincipalID, r.Bound, r.ExpiresAt, r.Heads[inputText], body}, err
}

func exportChunk(e tenancy.Entry) (any, error) {
	chunkID := e.Parts[0][strings.IndexByte(e.Parts[0], '-')+1:] // see link.textKey
	l, err := readLink(e.Reader, e.TenantID, chunkID)
	if err != nil {
		return nil, err
	}
	return struct {
		ID     string `json:"content_id"`
		Parent string `json:"previous_content_id,omitempty"`
		Text   string `json:"text"`
	}{chunkID, l.Parent, string(e.Value)}, nil
}

// find returns a record in any state, or nil.
func (c *Commands) find(r storage.Reader, tenantID, responseID string) (*record, error) {
	return jsonkv.Find[record](r, c.table.Key(tenantID, responseID))
}

func (r *record) dueKey() string {
	return tenancy.DueKey(tenancy.DueResponse, r.ExpiresAt, r.TenantID, r.ID)
}

// put stores r, which expires after d.
func (c *Commands) put(tx storage.Tx, r *record, d time.Duration) error {
	if !r.ExpiresAt.IsZero() {
		tx.Delete(r.dueKey())
	}
	r.ExpiresAt = tx.Now().Add(d).UTC().Truncate(time.Millisecond)
	tx.Set(r.dueKey(), nil)
	return jsonkv.Set(tx, c.table.Key(r.TenantID, r.ID), r)
}

// suffix is the part of a chain that follows the stored chunk Parent.
type suffix struct {
	Parent string  `json:"parent,omitempty"`
	Chunks []chunk `json:"chunks,omitempty"`
}

// writeArgs is one batch of a response. The first refers to all chunks that the response shares.
type writeArgs struct {
	// Record is the response's initial record.
	Record record            `json:"record"`
	Keep   time.Duration     `json:"keep"`
	Batch  int               `json:"batch"`
	Last   bool              `json:"last"`
	Texts  [textCount]suffix `json:"texts"`
}

// evalWrite stores a batch. It returns fault.Conflict if a shared chunk has been deleted meanwhile.
func (c *Commands) evalWrite(tx storage.Tx, a writeArgs) (none struct{}, err error) {
	t, err := tenancy.GetTenant(tx, a.Record.TenantID)
	if err != nil {
		return none, err
	}
	r, err := c.find(tx, t.ID, a.Record.ID)
	var added int64
	switch {
	case err != nil:
		return none, err
	case r == nil && a.Batch == 0:
		r, added = &a.Record, overheadBytes
		for _, owner := range r.Owners {
			tx.Set(ownerKey(t.ID, owner, r.ID), strconv.AppendInt(nil, tx.Now().UnixMilli(), 10))
		}
	case r == nil || r.State == deleting:
		return none, fault.New(fault.Timeout, "Timed out while storing the model's response.")
	case a.Batch < r.Batches: // a retry, because the first answer was lost
		return none, nil
	}
	for i, s := range a.Texts {
		n, err := r.advance(tx, i, s)
		if err != nil {
			return none, err
		}
		added += n
	}
	if err := quota.TakeResponseBytes(tx, t, added); err != nil {
		return none, err
	}
	r.Batches, r.State = a.Batch+1, writing
	if !a.Last {
		return none, c.put(tx, r, writeTime)
	}
	r.State = complete
	return none, c.put(tx, r, a.Keep)
}

// advance appends s to one of r's texts, and returns the bytes added to the store.
func (r *record) advance(tx storage.Tx, text int, s suffix) (int64, error) {
	if s.Parent != "" {
		if known, err := tx.Get(linkKey(r.TenantID, s.Parent)); err != nil {
			return 0, err
		} else if known == nil {
			return 0, fault.New(fault.Conflict,
				"Failed to store the model's response because an earlier part of the conversation was deleted.")
		}
	}
	head, added, err := extend(tx, r.TenantID, s)
	if err != nil || head == r.Heads[text] {
		return added, err
	}
	if err := updateLink(tx, r.TenantID, head, func(l *link) { l.References++ }); err != nil {
		return 0, err
	}
	// The former head's successor keeps it, unless another response has stored the same text in other
	// chunks meanwhile.
	_, freed, err := release(tx, r.TenantID, r.Heads[text], new(math.MaxInt))
	if r.Heads[text] = head; err == nil && freed > 0 {
		err = quota.ReturnResponseBytes(tx, r.TenantID, freed)
	}
	return added, err
}

type removeArgs struct {
	tenancy.By
	ID string `json:"response_id"`
}

func (c *Commands) evalRemove(tx storage.Tx, a removeArgs) (none struct{}, err error) {
	r, err := c.get(tx, a.TenantID, a.ID, tx.Now())
	if err != nil {
		return none, err
	}
	if err := c.table.Delete(tx, a.By, a.ID); err != nil {
		return none, err
	}
	budget := releaseChunks
	return none, c.discard(tx, r, &budget)
}

// get returns a response that is complete and hasn't expired, or fault.NotFound.
func (c *Commands) get(from storage.Reader, tenantID, responseID string, now time.Time) (*record, error) {
	r, err := c.find(from, tenantID, responseID)
	kept := err == nil && r != nil && r.State == complete
	if kept && !r.ExpiresAt.After(now) {
		kept, err = drill.Active(from)
	}
	if err == nil && !kept {
		return nil, c.table.NotFound()
	}
	return r, err
}

// discard deletes a response and the chunks that only it uses. What exceeds the budget is left to Expire.
func (c *Commands) discard(tx storage.Tx, r *record, budget *int) error {
	var freed int64
	for i, head := range r.Heads {
		rest, n, err := release(tx, r.TenantID, head, budget)
		if err != nil {
			return err
		}
		r.Heads[i], freed = rest, freed+n
	}
	if r.Heads != [textCount]string{} {
		r.State = deleting
		if err := c.put(tx, r, 0); err != nil {
			return err
		}
	} else {
		tx.Delete(r.dueKey())
		tx.Delete(c.table.Key(r.TenantID, r.ID))
		freed += overheadBytes
		for _, owner := range r.Owners {
			tx.Delete(ownerKey(r.TenantID, owner, r.ID))
		}
	}
	return quota.ReturnResponseBytes(tx, r.TenantID, freed)
}

// Expire deletes at most limit responses whose time is over, and returns how many it has looked at.
// It runs within package sweep's command, and its errors are those of tenancy.ExpireDue.
func (c *Commands) Expire(tx storage.Tx, limit int) (int, error) {
	budget := releaseChunks
	return tenancy.ExpireDue(tx, tenancy.DueResponse, limit, func(d tenancy.DueItem) error {
		r, err := c.find(tx, d.TenantID, d.What)
		if err != nil || r == nil {
			return err
		}
		return c.discard(tx, r, &budget)
	})
}
