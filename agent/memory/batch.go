package memory

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// MaxChanges limits the changes of one batch.
const MaxChanges = 1000

const batchAction = "memory.batch"

// Change is a put or a delete in a batch.
type Change struct {
	Key string `json:"key"`
	// Value and Metadata are as in a Write.
	Value    json.RawMessage `json:"value,omitempty"`
	Metadata json.RawMessage `json:"metadata,omitempty"`
	// OnlyNew makes the put fail with fault.Conflict if the key has a value.
	OnlyNew bool `json:"only_new,omitempty"`
	// Delete deletes the key's value, if it has one.
	Delete bool `json:"delete,omitempty"`
}

// Puts reports whether any of the changes stores a value.
func Puts(changes []Change) bool {
	return slices.ContainsFunc(changes, func(c Change) bool { return !c.Delete })
}

// validate validates c, and compacts its JSON.
func (c *Change) validate(namespace string) error {
	if c.Delete {
		if c.Value != nil || c.Metadata != nil || c.OnlyNew {
			return fault.Invalid("delete", "A change with delete must have only a key.")
		}
		return checkNames(namespace, c.Key)
	}

	w := Write{Namespace: namespace, Key: c.Key, Value: c.Value, Metadata: c.Metadata}
	err := w.validate()
	c.Value, c.Metadata = w.Value, w.Metadata
	return err
}

func validateChanges(namespace string, changes []Change) error {
	if err := checkNames(namespace, "any"); err != nil {
		return err
	}
	if len(changes) == 0 || len(changes) > MaxChanges {
		return fault.Invalid("changes", "changes must have 1 to %d items.", MaxChanges)
	}

	for i := range changes {
		if err := changes[i].validate(namespace); err != nil {
			f := fault.Of(err)
			return f.With("field", fmt.Sprintf("changes[%d].%v", i, f.Details["field"]))
		}
	}
	return nil
}

// Batch applies changes to a namespace of by's tenant, in their order, in one command with one audit
// record. It stops before a change that fails or that doesn't fit into the command, and returns how many
// it has applied. It returns an error only if that is none.
func (s *Store) Batch(ctx context.Context, by tenancy.Actor, namespace string, changes []Change) (applied int, index uint64, err error) {
	if err := validateChanges(namespace, changes); err != nil {
		return 0, 0, err
	}

	args := batchArgs{By: by.ForTenant(), Namespace: namespace}
	if err := s.fill(ctx, by.Auth, &args, changes); err != nil {
		return 0, 0, err
	}

	command := s.commands.batch
	if !Puts(changes) {
		command = s.commands.batchDelete
	}
	applied, index, err = command.Do(ctx, s.store, id.New(id.Command), args)

	for _, c := range changes[:applied] {
		if !c.Delete && !s.onDemand(namespace) {
			s.stored(place{args.TenantID, namespace, c.Key})
		}
	}
	return applied, index, err
}

// fill adds as many changes to args, with their vectors, as one command can write.
func (s *Store) fill(ctx context.Context, by *tenancy.Auth, args *batchArgs, changes []Change) error {
	const (
		auditRoom = 16 << 10
		// A change writes or deletes its value, its screening and two vectors, and sets as many counters.
		keysPerChange = 4
		keyOverhead   = 96 // the fixed parts of one of those keys and of one counter
	)
	room := storage.MaxCommandBytes - auditRoom

	for _, c := range changes {
		vector, err := s.embed(ctx, by, c.Value)
		if err != nil {
			return err
		}

		keys := keysPerChange * (2*len(args.TenantID) + len(args.Namespace) + len(c.Key) + keyOverhead)
		room -= keys + len(c.Value) + len(c.Metadata) + len(vector)
		if room < 0 {
			break
		}
		args.Changes = append(args.Changes, batchChange{Change: c, Vector: vector})
	}
	return nil
}

type batchArgs struct {
	tenancy.By
	Namespace string        `json:"namespace"`
	Changes   []batchChange `json:"changes"`
}

type batchChange struct {
	Change
	Vector []byte `json:"vector,omitempty"`
}

func applyBatch(tx storage.Tx, a batchArgs) (applied int, err error) {
	var puts, deletes int

	for _, c := range a.Changes {
		err := storage.Attempt(tx, func() error { return a.apply(tx, &c) })
		absent := c.Delete && fault.Is(err, fault.NotFound)
		if err != nil && !absent {
			if applied == 0 {
				return 0, err
			}
			break // the caller gets the error when it sends the rest
		}

		applied++
		if !c.Delete {
			puts++
		} else if !absent {
			deletes++
		}
	}

	if puts+deletes == 0 {
		return applied, nil
	}
	return applied, a.Audit(tx, batchAction, "memory/"+a.Namespace, map[string]any{"puts": puts, "deletes": deletes})
}

func (a *batchArgs) apply(tx storage.Tx, c *batchChange) error {
	by := a.By
	by.Editions = ""
	if c.OnlyNew {
		by.Editions = tenancy.NoEdition
	}

	if c.Delete {
		return removeValue(tx, removeArgs{By: by, Namespace: a.Namespace, Key: c.Key})
	}
	_, err := putValue(tx, putArgs{By: by, Namespace: a.Namespace, Key: c.Key, Value: c.Value, Metadata: c.Metadata, Vector: c.Vector})
	if tenancy.IsChanged(err) { // only the first change's error is returned
		return fault.New(fault.Conflict, "The key %s already has a value; nothing was changed.", c.Key).With("field", "changes[0].only_new")
	}
	return err
}
