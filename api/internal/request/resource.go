package request

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Resource describes the objects of one kind that a tenant owns: how requests name them, and what
// stores them. The handlers that get, list, put and delete the objects follow from this description.
// T is an object as it is sent, and V is an object as it is stored.
type Resource[T, V any] struct {
	Noun, Plural string // names of fields of bodies: agent, agents
	Param        string // the parameter of the path that names an object: agent_id

	Get    func(ctx context.Context, r storage.Read, tenantID, id string) (*V, uint64, error)
	List   func(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) ([]V, string, uint64, error)
	Put    func(ctx context.Context, by tenancy.Actor, v T) (*V, bool, uint64, error)
	Delete func(ctx context.Context, by tenancy.Actor, id string) (uint64, error)

	// Owner returns the fields that hold an object's id and tenant.
	Owner func(*T) (id, tenantID *string)
	// Kept, if set, returns the protections that a put keeps if its body omits them, as a part of a body.
	// stored is nil for a new object.
	Kept func(id string, stored *V) (any, error)
	// Amends is set if Put completes the object from the stored object by itself.
	Amends bool
	// Check, if set, makes further checks before an object is stored.
	Check func(*T) error
	// Updated returns when an object was changed last.
	Updated func(*V) time.Time
	// Warnings, if set, returns what may be wrong with a stored object.
	Warnings func(*V) []string
	// WarnsOnGet is set if a get returns the warnings too. Warnings must then not need the network.
	WarnsOnGet bool
	// Notices, if set, returns warnings that depend on routes or the cluster. A put and a get add the
	// notices to their warnings. A plan keeps the notices apart, because a plan's warnings fail
	// "apply --strict".
	Notices func(*V) []string
	// Consequences, if set, returns warnings about what a put has changed. before is nil for a new object.
	// A plan omits these warnings, so they never fail "apply --strict".
	Consequences func(before, after *V) []string
	// Status, if set, returns further fields for the response to a get.
	Status func(*V) []reply.Field
	// Plan is set for the kinds that can be planned, and belong to a set.
	Plan *PutPlanner[T, V]
}

// ServeGet responds with the object that the path names.
func (r Resource[T, V]) ServeGet(c *Call) error {
	name, read, err := c.ReadOne(r.Param)
	if err != nil {
		return err
	}
	v, index, err := r.Get(c.Context(), read, c.Auth.TenantID, name)
	fields := []reply.Field{reply.Of(r.Noun, v)}
	if err == nil {
		c.SetEdition(r.Updated(v))
		if r.Status != nil {
			fields = append(fields, r.Status(v)...)
		}

		found := r.noticesOf(v)
		if r.WarnsOnGet {
			found = append(found, r.Warnings(v)...)
		}
		fields = append(fields, c.WarningFields(found)...)
	}
	return c.Result(index, err, http.StatusOK, fields...)
}

// ServeList responds with one page of the tenant's objects.
func (r Resource[T, V]) ServeList(c *Call) error {
	return ListPage(c, r.Plural, r.List)
}

// ServePut stores the object in the body under the id in the path.
func (r Resource[T, V]) ServePut(c *Call) error {
	name, sent, err := r.read(c)
	if err != nil {
		return err
	}
	c.Planned = nil // a put takes the same body as a plan, but the objects that a put refers to must exist

	var before, stored *V
	var isNew bool
	var index uint64
	err = c.Amend(func() (err error) {
		var v T
		v, before, err = r.complete(c, name, sent)
		if err == nil {
			stored, isNew, index, err = r.store(c, v)
		}
		return err
	})
	if err != nil {
		return err
	}
	c.SetEdition(r.Updated(stored))

	found := r.noticesOf(stored)
	if r.Consequences != nil {
		found = append(found, r.Consequences(before, stored)...)
	}
	if r.Warnings != nil {
		found = slices.Concat(c.BodyWarnings, r.Warnings(stored), found)
	}

	fields := append([]reply.Field{reply.Of(r.Noun, stored)}, c.WarningFields(found)...)
	return c.Result(index, nil, reply.Created(isNew), fields...)
}

func (r Resource[T, V]) noticesOf(v *V) []string {
	if r.Notices == nil {
		return nil
	}
	return r.Notices(v)
}

// read returns the id in the path of a put or of its plan, and the object in the body.
func (r Resource[T, V]) read(c *Call) (name string, sent json.RawMessage, err error) {
	name, err = c.PathID(r.Param)
	if err != nil {
		return "", nil, err
	}

	if r.Plan != nil {
		c.Planned = new(PlannedObjects)
	}
	sent, err = c.RawObject(r.Noun)
	return name, sent, err
}

// complete decodes the object that was sent, with the protections that it omits. It also returns the
// stored object, if that object exists and the put depends on it.
func (r Resource[T, V]) complete(c *Call, name string, sent json.RawMessage) (v T, before *V, err error) {
	dependsOnStored := r.Kept != nil || r.Amends
	if dependsOnStored || r.Consequences != nil {
		before, err = StoredOrNil(c, name, r.Get)
	}

	switch {
	case !dependsOnStored:
	case err != nil:
		return v, nil, err
	case before == nil:
		c.BasedOnNone()
	default:
		c.BasedOn(r.Updated(before))
	}

	if r.Kept != nil {
		kept, err := r.Kept(name, before)
		if err != nil {
			return v, nil, err
		}
		sent = WithOmitted(sent, kept)
	}
	if err := c.DecodePart(r.Noun, sent, &v); err != nil {
		return v, nil, err
	}
	return v, before, r.Accept(c, name, &v)
}

// Accept gives a decoded object its id and tenant, and makes the checks that need the request.
func (r Resource[T, V]) Accept(c *Call, name string, v *T) error {
	id, tenantID := r.Owner(v)
	if err := c.CheckOwnTenant(r.Noun+".tenant_id", *tenantID); err != nil {
		return err
	}
	if *id != "" && *id != name {
		return fault.Invalid(r.Noun+"."+r.Param, "%s.%s must match the id in the path.", r.Noun, r.Param)
	}
	*id, *tenantID = name, c.Auth.TenantID
	if r.Check != nil {
		if err := r.Check(v); err != nil {
			return err
		}
	}
	if r.Plan == nil {
		return nil
	}
	return tenancy.CheckManagedBy(r.Noun+".managed_by", r.Plan.Set(v))
}

// ServeDelete deletes the object that the path names.
func (r Resource[T, V]) ServeDelete(c *Call) error {
	return c.DeleteOne(r.Param, r.Delete)
}

// DecodeObject reads the request's body, which holds an object in the field noun, and decodes the
// object into v.
func (c *Call) DecodeObject(noun string, v any) error {
	raw, err := c.RawObject(noun)
	if err != nil {
		return err
	}
	return c.DecodePart(noun, raw, v)
}

// RawObject reads the request's body, and returns the value of its field noun.
func (c *Call) RawObject(noun string) (json.RawMessage, error) {
	var body map[string]json.RawMessage
	if err := c.DecodeBody(&body); err != nil {
		return nil, err
	}
	raw, ok := body[noun]
	delete(body, noun)
	if planned := body["planned"]; planned != nil && c.Planned != nil {
		delete(body, "planned")
		if err := c.DecodePart("planned", planned, c.Planned); err != nil {
			return nil, err
		}
	}
	if !ok || string(raw) == "null" {
		return nil, fault.Invalid(noun, "The body must have the form {\"%s\": {…}}.", noun)
	}

	for _, name := range slices.Sorted(maps.Keys(body)) {
		if c.Strict && !isEnvelopeField(name) {
			return nil, strictjson.UnknownName("field", name, []string{noun})
		}
	}
	return raw, nil
}
