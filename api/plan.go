package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/internal/resourcekind"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// putPlanner is the part of a resource that says what a put would do.
type putPlanner[T, V any] struct {
	// compare validates an object as a put does, without contacting a server. It returns the stored
	// object, or nil, and the one that would replace it.
	compare func(T) (before, after *V, err error)
	// mask, if set, returns an object with its secrets masked.
	mask func(V) *V
	// readScope, if set, is what a caller needs to see stored values.
	readScope tenancy.Scope
	// effects, if set, describes what an update does beside changing the definition.
	effects func(before, after *V, changes []jsondiff.Change) []string

	// set and managedBy return the managed_by of an object as it is sent and as it is stored.
	set       func(*T) string
	managedBy func(*V) *string
	manage    func(ctx context.Context, by tenancy.Actor, id, set string) (uint64, error)
}

// plannedObjects names the objects that the caller is going to put first. References to them are valid.
type plannedObjects struct {
	Agents   []string `json:"agents"`
	Tools    []string `json:"tools"`
	Rulesets []string `json:"rulesets"`
	// ReplacedTool is going to give up its function names first.
	ReplacedTool string `json:"replaced_tool"`
}

// The methods of planned may be called on nil, which has no objects.

func (p *plannedObjects) hasAgent(agentID string) bool {
	return p != nil && slices.Contains(p.Agents, agentID)
}

func (p *plannedObjects) hasRuleset(policyID string) bool {
	return p != nil && slices.Contains(p.Rulesets, policyID)
}

func (p *plannedObjects) hasTool(toolID string) bool {
	return p != nil && slices.Contains(p.Tools, toolID)
}

// The actions of a plan.
const (
	planCreate    = "create"
	planUpdate    = "update"
	planUnchanged = "unchanged"
)

// putPlan is what a put would do.
type putPlan struct {
	Action  string            `json:"action"`
	Changes []jsondiff.Change `json:"changes"`
	Effects []string          `json:"effects"`
	// ETag and ManagedBy are those of the stored object.
	ETag      string `json:"etag,omitempty"`
	ManagedBy string `json:"managed_by,omitempty"`
}

// onlyMoves reports whether nothing but the object's set changes.
func (p *putPlan) onlyMoves() bool {
	return p.Action == planUpdate && len(p.Changes) == 1 && p.Changes[0].Member == "managed_by"
}

// servePlan responds with what a put of the same body would do.
func (r resource[T, V]) servePlan(c *call) error {
	name, sent, err := r.read(c)
	if err != nil {
		return err
	}
	v, _, err := r.complete(c, name, sent)
	if err != nil {
		return err
	}
	p, after, err := r.planPut(v)
	if err != nil {
		return err
	}
	if scope := r.plan.readScope; scope != "" && !c.auth.Has(scope) {
		for i := range p.Changes {
			p.Changes[i].Before = nil
		}
	}
	if r.warnings != nil {
		c.bodyWarnings = append(c.bodyWarnings, r.warnings(after)...)
	}

	members := []member{{"plan", p}, warnings(c.bodyWarnings)}
	if notices := r.noticesOf(after); len(notices) > 0 {
		members = append(members, member{"notices", notices})
	}
	return c.reply(http.StatusOK, members...)
}

// planPut returns what a put of v would do, and what it would store.
func (r resource[T, V]) planPut(v T) (*putPlan, *V, error) {
	before, after, err := r.plan.compare(v)
	if err != nil {
		return nil, nil, err
	}
	p := &putPlan{Action: planCreate, Effects: []string{}}
	if before != nil {
		p.Action, p.ETag, p.ManagedBy = planUpdate, `"`+tenancy.Edition(r.updated(before))+`"`, *r.plan.managedBy(before)
	}
	*r.plan.managedBy(after) = tenancy.ManagedByAfterPut(p.ManagedBy, r.plan.set(&v))
	old, errOld := r.plan.encode(before)
	now, errNow := r.plan.encode(after)
	if err := cmp.Or(errOld, errNow); err != nil {
		return nil, nil, fmt.Errorf("api: failed to encode %s: %w", r.noun, err)
	}
	kind := resourcekind.Of(r.noun)
	p.Changes = jsondiff.Compare(old, now, append(kind.ReadOnly, kind.IDField))
	switch {
	case before == nil, p.onlyMoves():
	case len(p.Changes) == 0:
		p.Action = planUnchanged
	case r.plan.effects != nil:
		p.Effects = append(p.Effects, r.plan.effects(before, after, p.Changes)...)
	}
	return p, after, nil
}

func (p *putPlanner[T, V]) encode(v *V) (encoded jsondiff.Value, err error) {
	if v == nil {
		return encoded, nil
	}
	encoded.Whole, err = json.Marshal(v)
	if encoded.Shown = encoded.Whole; err == nil && p.mask != nil {
		encoded.Shown, err = json.Marshal(p.mask(*v))
	}
	return encoded, err
}

// store puts v. A conditional put that changes only the object's set has none of a put's other
// effects, so that adopting a schedule that the node has paused doesn't resume it.
func (r resource[T, V]) store(c *call, v T) (stored *V, isNew bool, index uint64, err error) {
	if r.plan == nil || r.plan.set(&v) == "" || c.etags == "" || c.etags == tenancy.NoEdition {
		return r.put(c.ctx(), c.actor(), v)
	}
	if p, _, err := r.planPut(v); err != nil || !p.onlyMoves() || strings.Trim(p.ETag, `"`) != c.etags {
		return r.put(c.ctx(), c.actor(), v) // which reports any error
	}
	id, _ := r.owner(&v)
	if index, err = r.plan.manage(c.ctx(), c.actor(), *id, r.plan.set(&v)); err != nil {
		return nil, false, index, err
	}
	stored, _, err = r.get(c.ctx(), storage.Read{MinIndex: index}, c.auth.TenantID, *id)
	return stored, false, index, err
}

// latest is how a plan reads: an outdated copy would report a changed object as unchanged.
func latest() storage.Read { return storage.Read{Consistency: storage.Linearizable} }

// storedOrNil returns the latest state of one of the tenant's objects, or nil if there is none.
func storedOrNil[V any](c *call, id string, get func(context.Context, storage.Read, string, string) (*V, uint64, error)) (*V, error) {
	v, _, err := get(c.ctx(), latest(), c.auth.TenantID, id)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	return v, err
}
