package deletion

import (
	"bytes"
	"strings"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run/internal/repeat"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/query"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/webhook"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/responsestore"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// The indexer walks once through the records of all tenants. It adds the index entries that earlier
// releases didn't write. After a restore, it also finds the users whom requests know only by their hashes.

// indexKey exists while the indexer has work. Its value is the key at which the walk continues.
const indexKey = "run-deletion-index"

const (
	// indexBudget is the work of one command, in bytes of records. Each record and tenant counts as at
	// least recordCost.
	indexBudget = 2 << 20
	recordCost  = 4 << 10
)

// RequestIndex makes the leader walk through all records. It must be part of a command.
func RequestIndex(tx storage.Tx) error {
	tx.Set(indexKey, []byte(tenancy.TenantKey("")))
	return nil
}

// indexer is one command's part of the walk.
type indexer struct {
	tx     storage.Tx
	tenant *tenancy.Tenant
	next   string
	budget int
}

func evalIndex(tx storage.Tx, _ struct{}) (none struct{}, err error) {
	next, err := tx.Get(indexKey)
	if next == nil || err != nil {
		return none, err
	}

	root := tenancy.TenantKey("")
	x := indexer{tx: tx, next: string(next), budget: indexBudget}
	for ; x.budget > 0; x.budget -= recordCost {
		key, _, err := x.first(storage.Prefix(root))
		if err != nil {
			return none, err
		}
		if key == "" {
			tx.Delete(indexKey)
			return none, nil
		}

		tenantID, _, _ := strings.Cut(key[len(root):], "/")
		if err := x.indexTenant(tenantID); err != nil {
			return none, err
		}
	}

	tx.Set(indexKey, []byte(x.next))
	return none, nil
}

// first returns the first record of a range that the walk hasn't passed. The key is "" if there is none.
func (x *indexer) first(of storage.Range) (key string, value []byte, err error) {
	of.From = max(of.From, x.next)
	if of.From >= of.To {
		return "", nil, nil
	}

	err = x.tx.Scan(of, func(k string, v []byte) bool {
		key, value = strings.Clone(k), bytes.Clone(v)
		return false
	})
	return key, value, err
}

// indexTenant continues with a tenant until the budget is spent.
func (x *indexer) indexTenant(tenantID string) (err error) {
	end := storage.PrefixEnd(tenancy.TenantKey(tenantID, ""))
	x.tenant, err = tenancy.GetTenant(x.tx, tenantID)
	if fault.Is(err, fault.NotFound) {
		x.next = end
		return nil
	}
	if err != nil {
		return err
	}

	for _, part := range []struct { // in the order of their keys
		prefix string
		index  func(key string, value []byte) error
	}{
		{webhook.DeliveryPrefix(tenantID), x.indexDelivery},
		{tenancy.TenantKey(tenantID, "memory", tool.UserNamespacePrefix), x.findNamespace},
		{tenancy.TenantKey(tenantID, "responses", ""), x.indexResponse},
		{state.ListPrefix(tenantID), x.indexRun},
	} {
		for x.budget > 0 {
			key, value, err := x.first(storage.Prefix(part.prefix))
			if err != nil {
				return err
			}
			if key == "" {
				break
			}

			x.next = key + "\x00"
			x.budget -= recordCost
			if err := part.index(key, value); err != nil && !state.Unreadable(err) {
				return err
			}
		}
	}

	if x.budget > 0 {
		x.next = end
	}
	return nil
}

func (x *indexer) indexDelivery(key string, value []byte) error {
	runID, _ := webhook.DeliveryOwner(value)
	st, err := state.ReadState(x.tx, state.KeysOf(x.tenant.ID, runID))
	if err == nil {
		eventID := key[strings.LastIndexByte(key, '/')+1:]
		x.tx.Set(tenancy.RunLinkKey(st.TenantID, runID, tenancy.LinkEvent, eventID), nil)
	}
	return err
}

func (x *indexer) indexResponse(key string, value []byte) error {
	return responsestore.IndexByPrincipal(x.tx, x.tenant, key, value)
}

func (x *indexer) findNamespace(key string, _ []byte) error {
	prefix := tenancy.TenantKey(x.tenant.ID, "memory", "")
	namespace, _, _ := strings.Cut(key[len(prefix):], "/")
	x.next = storage.PrefixEnd(prefix + namespace + "/")

	return x.completeRequests(x.tenant.KeyedHash(tool.UserDigestOf(namespace)), func(q *request) { q.Namespace = namespace })
}

func (x *indexer) indexRun(key string, _ []byte) error {
	st, err := state.ReadState(x.tx, state.KeysOf(x.tenant.ID, key[strings.LastIndexByte(key, '/')+1:]))
	if err != nil {
		return err
	}
	rec, err := state.ReadRecord(x.tx, st.Keys)
	if err != nil {
		return err
	}
	req, err := rec.DecodeRequest()
	if err != nil {
		return state.ErrDamaged("record", st.Keys, err)
	}
	x.budget -= len(rec.Request)

	for _, fileID := range req.Input.FileIDs() {
		if err := file.NoteUse(x.tx, st.TenantID, st.RunID, fileID); err != nil {
			return err
		}
	}
	if err := x.indexRetry(st); err != nil {
		return err
	}

	subject, err := query.SubjectOf(x.tx, st, rec, req.Context.UserID)
	if err != nil || subject.UserID == "" {
		return err
	}
	if req.Context.UserID != "" { // the oldest stores have no index by user
		x.tx.Set(state.UserPrefix(st.TenantID, subject.UserID)+st.ListEntry(), nil)
	}
	return x.completeRequests(x.tenant.UserHash(subject.Origin, subject.UserID), func(q *request) { q.setUser(subject.UserID) })
}

func (x *indexer) indexRetry(st *state.State) error {
	if st.RetriedBy == "" {
		return nil
	}

	retry, err := x.tx.Get(state.KeysOf(st.TenantID, st.RetriedBy).StateKey())
	if retry != nil {
		repeat.LinkAttempts(x.tx, st.Keys, st.RetriedBy)
	}
	return err
}

// completeRequests changes the unfinished requests with a subject that don't know their user.
func (x *indexer) completeRequests(subject string, complete func(*request)) error {
	all, err := requestsOf(x.tx, x.tenant.ID, subject)
	for i := 0; i < len(all) && err == nil; i++ {
		if q := all[i]; q.Status == Deleting && q.UserID == "" {
			complete(q)
			err = q.save(x.tx)
		}
	}
	return err
}
