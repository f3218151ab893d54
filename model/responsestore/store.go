package responsestore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

// batchBytes is how much one command stores at most.
const batchBytes = chunkBytes + 16*overheadBytes

// Store keeps the responses of all tenants. It is safe for concurrent use, and checks no scopes.
type Store struct {
	store storage.Store
	c     *Commands
}

// New returns a Store.
func New(store storage.Store, commands *Commands) *Store { return &Store{store, commands} }

// Response is a response to be stored. Its texts are in UTF-8.
type Response struct {
	ID string
	// RetentionMS is how long the response is kept if that is less than Kept; it may be nil.
	RetentionMS *int64
	// Input is the conversation, in segments that later responses may repeat.
	Input [][]byte
	// Settings and Output are non-empty JSON objects, whose members together are the response.
	Settings, Output []byte
	// Owners are the keyed hashes of its user and its run, by which a deletion finds it.
	Owners []string
}

// Put stores a response under the data class and the region of auth. It returns fault.QuotaExceeded
// if the tenant has no room.
func (s *Store) Put(ctx context.Context, auth *tenancy.Auth, r *Response) error {
	args := writeArgs{Keep: Kept, Record: record{
		ID: r.ID, TenantID: auth.TenantID, PrincipalID: auth.Principal.ID, Owners: r.Owners,
		Bound: tenancy.PolicyContext{
			DataClassification: auth.PolicyContext.DataClassification, Region: auth.PolicyContext.Region,
		},
	}}
	if ms := r.RetentionMS; ms != nil && *ms < Kept.Milliseconds() {
		args.Keep = time.Duration(*ms) * time.Millisecond
	}
	chains := [textCount][]chunk{split(r.Input...), split(r.Settings), split(r.Output)}
	var missing [textCount]suffix
	err := s.store.View(ctx, storage.Read{}, func(snapshot storage.Snapshot) (err error) {
		for i, chain := range chains {
			if missing[i], err = (suffix{Chunks: chain}).missing(snapshot, auth.TenantID); err != nil {
				return err
			}
		}
		missing[inputText], err = missing[inputText].merged(snapshot, auth.TenantID)
		return err
	})
	if err != nil {
		return err
	}
	if err = s.write(ctx, args, missing); !fault.Is(err, fault.Conflict) {
		return err
	}
	for i, chain := range chains {
		missing[i] = suffix{Chunks: chain}
	}
	return s.write(ctx, args, missing)
}

// write stores the missing chunks of a response, in batches.
func (s *Store) write(ctx context.Context, args writeArgs, missing [textCount]suffix) error {
	for ; !args.Last; args.Batch++ {
		room := batchBytes
		args.Last = true
		for i := range missing {
			args.Texts[i] = missing[i].take(&room)
			args.Last = args.Last && len(missing[i].Chunks) == 0
		}
		if _, _, err := s.c.write.Do(ctx, s.store, "", args); err != nil {
			return err
		}
	}
	return nil
}

// take removes and returns the first chunks of s, as many as fit into *room.
func (s *suffix) take(room *int) suffix {
	taken := suffix{Parent: s.Parent}
	for len(s.Chunks) > 0 && len(s.Chunks[0].Text)+overheadBytes <= *room {
		c := s.Chunks[0]
		*room -= len(c.Text) + overheadBytes
		taken.Chunks, s.Chunks, s.Parent = append(taken.Chunks, c), s.Chunks[1:], c.ID
	}
	return taken
}

// Query selects a response to be continued.
type Query struct {
	TenantID, ID string
	// Input also requests the conversation.
	Input bool
	// Reserve is told the size of each part before it is read. Its error ends the reading.
	Reserve func(bytes int64) error
}

// Content is what a later request needs of a stored response.
type Content struct {
	// Bound has the data class and the region that the response's data is bound to.
	Bound         tenancy.PolicyContext
	Input, Output []byte
}

// Load returns the content of a response, or fault.NotFound with the likely reason.
func (s *Store) Load(ctx context.Context, q Query) (c Content, err error) {
	err = s.view(ctx, storage.Read{}, q.TenantID, q.ID, func(from storage.Snapshot, r *record) (err error) {
		c.Bound = r.Bound
		if c.Output, err = readChain(from, q.TenantID, r.Heads[outputText], q.Reserve); err == nil && q.Input {
			c.Input, err = readChain(from, q.TenantID, r.Heads[inputText], q.Reserve)
		}
		return err
	})
	return c, err
}

// Get returns a response as one JSON object, or fault.NotFound with the likely reason.
// reserve is like Query.Reserve.
func (s *Store) Get(
	ctx context.Context, read storage.Read, tenantID, responseID string, reserve func(bytes int64) error,
) (body []byte, index uint64, err error) {
	err = s.view(ctx, read, tenantID, responseID, func(from storage.Snapshot, r *record) (err error) {
		index = from.Index()
		body, err = r.body(from, reserve)
		return err
	})
	return body, index, err
}

// Owner implements ownership.Owners.
func (s *Store) Owner(ctx context.Context, read storage.Read, tenantID, responseID string) (owner string, err error) {
	err = s.view(ctx, read, tenantID, responseID, func(_ storage.Snapshot, r *record) error {
		owner = r.PrincipalID
		return nil
	})
	return owner, err
}

// Delete deletes a response, or returns fault.NotFound. Responses that continue it keep its content.
func (s *Store) Delete(ctx context.Context, by tenancy.Actor, responseID string) (index uint64, err error) {
	// The view checks the id, and says why a response may be missing.
	exists := func(storage.Snapshot, *record) error { return nil }
	if err := s.view(ctx, storage.Read{}, by.Auth.TenantID, responseID, exists); err != nil {
		return 0, err
	}
	_, index, err = s.c.remove.Do(ctx, s.store, id.New(id.Command), removeArgs{By: by.ForTenant(), ID: responseID})
	return index, err
}

// view calls use with a response's record. It finds one that another node has just stored.
func (s *Store) view(
	ctx context.Context, read storage.Read, tenantID, responseID string, use func(storage.Snapshot, *record) error,
) error {
	if !id.Valid(responseID) {
		return s.c.table.NotFound()
	}
	return storage.Find(ctx, s.store, read, func(from storage.Snapshot) error {
		r, err := s.c.get(from, tenantID, responseID, time.Now())
		if fault.Is(err, fault.NotFound) {
			return notFound(from, tenantID)
		} else if err != nil {
			return err
		}
		return use(from, r)
	})
}

// notFound says why a response may be missing. Most clients show their users nothing but this message.
func notFound(from storage.Reader, tenantID string) error {
	const remedy = "To continue, send the whole conversation in each request, with store: false."
	t, err := tenancy.GetTenant(from, tenantID)
	if err != nil {
		return err
	}
	used, err := quota.ResponseBytes(from, tenantID)
	if err != nil {
		return err
	}
	full := ""
	if limit := t.Quotas.Storage.MaxFileBytes; limit != nil {
		full = fmt.Sprintf(". It may also have exceeded the quota max_file_bytes (responses use %d of %d bytes)", used, *limit)
	}
	return fault.New(fault.NotFound,
		"Stored model response not found. It may have expired, been deleted, or been created with \"store\": false%s. %s",
		full, remedy)
}

// body returns the members of the response's output and settings as one object.
func (r *record) body(from storage.Reader, reserve func(bytes int64) error) ([]byte, error) {
	output, err := readChain(from, r.TenantID, r.Heads[outputText], reserve)
	if err != nil {
		return nil, err
	}
	settings, err := readChain(from, r.TenantID, r.Heads[settingsText], reserve)
	if err != nil {
		return nil, err
	}
	if len(output) == 0 || len(settings) == 0 {
		return nil, errors.New("responsestore: a stored model response is corrupt: its output or settings are missing")
	}
	return slices.Concat(output[:len(output)-1], []byte{','}, settings[1:]), nil
}
