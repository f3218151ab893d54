package api

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// resource describes the objects of one kind that a tenant owns: how requests name them, and what stores them. The handlers that get,
// list, put and delete them follow from it. T is an object as it is sent, V as it is stored.
type resource[T, V any] struct {
	noun, plural string // names of members of bodies: agent, agents
	param        string // the parameter of the path that names one: agent_id

	get    func(ctx context.Context, r storage.Read, tenantID, id string) (*V, uint64, error)
	list   func(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) ([]V, string, uint64, error)
	put    func(ctx context.Context, by tenancy.Actor, v T) (*V, bool, uint64, error)
	delete func(ctx context.Context, by tenancy.Actor, id string) (uint64, error)

	// owner returns the fields that hold an object's id and tenant.
	owner func(*T) (id, tenantID *string)
	// kept, if set, returns the protections that a put keeps if its body omits them, as a part of a body.
	// stored is nil for a new object.
	kept func(id string, stored *V) (any, error)
	// amends is set if put completes the object from the stored one by itself.
	amends bool
	// check, if set, makes further checks before an object is stored.
	check func(*T) error
	// updated returns when an object was changed last.
	updated func(*V) time.Time
	// warnings, if set, returns what may be wrong with a stored object.
	warnings func(*V) []string
	// warnsOnGet is set if a get returns the warnings too. They must not need the network.
	warnsOnGet bool
	// notices, if set, returns warnings that depend on routes or the cluster. A put and a get add them to
	// their warnings. A plan keeps them apart, because its warnings fail "apply --strict".
	notices func(*V) []string
	// consequences, if set, returns warnings about what a put has changed. before is nil for a new object.
	// A plan has none, so they never fail "apply --strict".
	consequences func(before, after *V) []string
	// status, if set, returns further members for the response to a get.
	status func(*V) []member
	// plan is set for the kinds that can be planned, and belong to a set.
	plan *putPlanner[T, V]
}

// serveGet responds with the object that the path names.
func (r resource[T, V]) serveGet(c *call) error {
	name, read, err := c.readOne(r.param)
	if err != nil {
		return err
	}
	v, index, err := r.get(c.ctx(), read, c.auth.TenantID, name)
	members := []member{{r.noun, v}}
	if err == nil {
		c.edition(r.updated(v))
		if r.status != nil {
			members = append(members, r.status(v)...)
		}

		found := r.noticesOf(v)
		if r.warnsOnGet {
			found = append(found, r.warnings(v)...)
		}
		members = append(members, c.warningFields(found)...)
	}
	return c.result(index, err, http.StatusOK, members...)
}

// serveList responds with one page of the tenant's objects.
func (r resource[T, V]) serveList(c *call) error {
	return listSome(c, r.plural, r.list)
}

// servePut stores the object in the body under the id in the path.
func (r resource[T, V]) servePut(c *call) error {
	name, sent, err := r.read(c)
	if err != nil {
		return err
	}
	c.planned = nil // a put takes the same body as a plan, but what it refers to must exist

	var before, stored *V
	var isNew bool
	var index uint64
	err = c.amend(func() (err error) {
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
	c.edition(r.updated(stored))

	found := r.noticesOf(stored)
	if r.consequences != nil {
		found = append(found, r.consequences(before, stored)...)
	}
	if r.warnings != nil {
		found = slices.Concat(c.bodyWarnings, r.warnings(stored), found)
	}

	members := append([]member{{r.noun, stored}}, c.warningFields(found)...)
	return c.result(index, nil, created(isNew), members...)
}

func (r resource[T, V]) noticesOf(v *V) []string {
	if r.notices == nil {
		return nil
	}
	return r.notices(v)
}

// read returns the id in the path of a put or of its plan, and the object in the body.
func (r resource[T, V]) read(c *call) (name string, sent json.RawMessage, err error) {
	name, err = c.ident(r.param)
	if err != nil {
		return "", nil, err
	}

	if r.plan != nil {
		c.planned = new(plannedObjects)
	}
	sent, err = c.wrapped(r.noun)
	return name, sent, err
}

// complete decodes the object that was sent, with the protections that it omits. It also returns the
// stored object, if there is one and the put depends on it.
func (r resource[T, V]) complete(c *call, name string, sent json.RawMessage) (v T, before *V, err error) {
	dependsOnStored := r.kept != nil || r.amends
	if dependsOnStored || r.consequences != nil {
		before, err = storedOrNil(c, name, r.get)
	}

	switch {
	case !dependsOnStored:
	case err != nil:
		return v, nil, err
	case before == nil:
		c.basedOnNone()
	default:
		c.basedOn(r.updated(before))
	}

	if r.kept != nil {
		kept, err := r.kept(name, before)
		if err != nil {
			return v, nil, err
		}
		sent = withOmitted(sent, kept)
	}
	if err := c.part(r.noun, sent, &v); err != nil {
		return v, nil, err
	}
	return v, before, r.accept(c, name, &v)
}

// accept gives a decoded object its id and tenant, and makes the checks that need the request.
func (r resource[T, V]) accept(c *call, name string, v *T) error {
	id, tenantID := r.owner(v)
	if err := c.ownTenant(r.noun+".tenant_id", *tenantID); err != nil {
		return err
	}
	if *id != "" && *id != name {
		return fault.Invalid(r.noun+"."+r.param, "%s.%s must match the id in the path.", r.noun, r.param)
	}
	*id, *tenantID = name, c.auth.TenantID
	if r.check != nil {
		if err := r.check(v); err != nil {
			return err
		}
	}
	if r.plan == nil {
		return nil
	}
	return tenancy.CheckManagedBy(r.noun+".managed_by", r.plan.set(v))
}

// serveDelete deletes the object that the path names.
func (r resource[T, V]) serveDelete(c *call) error {
	return c.deleteOne(r.param, r.delete)
}

// getOne responds with one of the tenant's objects, selected by the id in the path.
func getOne[V any](c *call, noun, param string, get func(context.Context, storage.Read, string, string) (*V, uint64, error)) error {
	name, read, err := c.readOne(param)
	if err != nil {
		return err
	}
	v, index, err := get(c.ctx(), read, c.auth.TenantID, name)
	return c.result(index, err, http.StatusOK, member{noun, v})
}

// listSome responds with one page of the tenant's objects.
func listSome[V any](c *call, plural string, get func(context.Context, storage.Read, string, string, int) ([]V, string, uint64, error)) error {
	read, cursor, limit, err := c.page()
	if err != nil {
		return err
	}
	items, next, index, err := get(c.ctx(), read, c.auth.TenantID, cursor, limit)
	return c.result(index, err, http.StatusOK, listOf(plural, items), cursorOf(next))
}

// listAll responds with one page of the objects that the cluster has, which are few enough to read them all. name identifies one.
func listAll[V any](c *call, plural string, get func(context.Context, storage.Read) ([]V, uint64, error), name func(V) string) error {
	read, _, limit, err := c.page()
	if err != nil {
		return err
	}
	all, index, err := get(c.ctx(), read)
	if err != nil {
		return err
	}
	c.index = index
	page, next, err := pageOf(c, strings.ReplaceAll(plural, "_", "-"), limit, all, name)
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, listOf(plural, page), cursorOf(next))
}

// deleteOne deletes the object that the path names.
func (c *call) deleteOne(param string, del func(context.Context, tenancy.Actor, string) (uint64, error)) error {
	name, err := c.ident(param)
	if err != nil {
		return err
	}
	return c.noContent(del(c.ctx(), c.actor(), name))
}

// object reads the request's body, which holds an object as its member noun, and decodes the object into v.
func (c *call) object(noun string, v any) error {
	raw, err := c.wrapped(noun)
	if err != nil {
		return err
	}
	return c.part(noun, raw, v)
}

// wrapped reads the request's body, and returns its member noun.
func (c *call) wrapped(noun string) (json.RawMessage, error) {
	var body map[string]json.RawMessage
	if err := c.body(&body); err != nil {
		return nil, err
	}
	raw, ok := body[noun]
	delete(body, noun)
	if planned := body["planned"]; planned != nil && c.planned != nil {
		delete(body, "planned")
		if err := c.part("planned", planned, c.planned); err != nil {
			return nil, err
		}
	}
	if !ok || string(raw) == "null" {
		return nil, fault.Invalid(noun, "The body must have the form {\"%s\": {…}}.", noun)
	}

	for _, name := range slices.Sorted(maps.Keys(body)) {
		if c.strict && !isEnvelopeField(name) {
			return nil, strictjson.UnknownName("field", name, []string{noun})
		}
	}
	return raw, nil
}
