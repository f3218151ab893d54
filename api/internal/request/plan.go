package request

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// PutPlanner is the part of a resource that says what a put would do.
type PutPlanner[T, V any] struct {
	// Compare validates an object as a put does, without contacting a server. It returns the stored
	// object, or nil, and the object that would replace it.
	Compare func(T) (before, after *V, err error)
	// Mask, if set, returns an object with its secrets masked.
	Mask func(V) *V
	// ReadScope, if set, is what a caller needs to see stored values.
	ReadScope tenancy.Scope
	// Effects, if set, describes what an update does beside changing the definition.
	Effects func(before, after *V, changes []jsondiff.Change) []string

	// Set and ManagedBy return the managed_by of an object as it is sent and as it is stored.
	Set       func(*T) string
	ManagedBy func(*V) *string
	// Manage moves an object into a set, and changes nothing else.
	Manage func(ctx context.Context, by tenancy.Actor, id, set string) (uint64, error)
}

// PlannedObjects names the objects that the caller is going to put first. References to them are valid.
type PlannedObjects struct {
	Agents   []string `json:"agents"`
	Tools    []string `json:"tools"`
	Rulesets []string `json:"rulesets"`
	// Contacts has the contact data in the instructions of those agents, by agent.
	Contacts map[string][]string `json:"contacts"`
	// ReplacedTool is going to give up its function names first.
	ReplacedTool string `json:"replaced_tool"`
}

// HasAgent reports whether the caller is going to put the agent. p may be nil.
func (p *PlannedObjects) HasAgent(agentID string) bool {
	return p != nil && slices.Contains(p.Agents, agentID)
}

// HasRuleset reports whether the caller is going to put the ruleset. p may be nil.
func (p *PlannedObjects) HasRuleset(policyID string) bool {
	return p != nil && slices.Contains(p.Rulesets, policyID)
}

// HasTool reports whether the caller is going to put the tool. p may be nil.
func (p *PlannedObjects) HasTool(toolID string) bool {
	return p != nil && slices.Contains(p.Tools, toolID)
}

// The actions of a plan.
const (
	PlanCreate    = "create"
	PlanUpdate    = "update"
	PlanUnchanged = "unchanged"
)

// PutPlan is what a put would do.
type PutPlan struct {
	Action  string            `json:"action"`
	Changes []jsondiff.Change `json:"changes"`
	Effects []string          `json:"effects"`
	// ETag and ManagedBy describe the stored object.
	ETag      string `json:"etag,omitempty"`
	ManagedBy string `json:"managed_by,omitempty"`
}

// onlyMoves reports whether nothing but the object's set changes.
func (p *PutPlan) onlyMoves() bool {
	return p.Action == PlanUpdate && len(p.Changes) == 1 && p.Changes[0].Member == "managed_by"
}

// ServePlan responds with what a put of the same body would do.
func (r Resource[T, V]) ServePlan(c *Call) error {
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
	if scope := r.Plan.ReadScope; scope != "" && !c.Auth.Has(scope) {
		for i := range p.Changes {
			p.Changes[i].Before = nil
		}
	}
	if r.Warnings != nil {
		c.BodyWarnings = append(c.BodyWarnings, r.Warnings(after)...)
	}

	fields := []reply.Field{reply.Of("plan", p), reply.Warnings(c.BodyWarnings)}
	if notices := r.noticesOf(after); len(notices) > 0 {
		fields = append(fields, reply.Of("notices", notices))
	}
	return c.Reply(http.StatusOK, fields...)
}

// planPut returns what a put of v would do, and what it would store.
func (r Resource[T, V]) planPut(v T) (*PutPlan, *V, error) {
	before, after, err := r.Plan.Compare(v)
	if err != nil {
		return nil, nil, err
	}
	p := &PutPlan{Action: PlanCreate, Effects: []string{}}
	if before != nil {
		p.Action = PlanUpdate
		p.ETag = `"` + tenancy.Edition(r.Updated(before)) + `"`
		p.ManagedBy = *r.Plan.ManagedBy(before)
	}
	*r.Plan.ManagedBy(after) = tenancy.ManagedByAfterPut(p.ManagedBy, r.Plan.Set(&v))
	old, errOld := r.Plan.encode(before)
	now, errNow := r.Plan.encode(after)
	if err := cmp.Or(errOld, errNow); err != nil {
		return nil, nil, fmt.Errorf("api: failed to encode %s: %w", r.Noun, err)
	}
	kind := resourcekind.Of(r.Noun)
	p.Changes = jsondiff.Compare(old, now, append(kind.ReadOnly, kind.IDField))
	switch {
	case before == nil, p.onlyMoves():
	case len(p.Changes) == 0:
		p.Action = PlanUnchanged
	case r.Plan.Effects != nil:
		p.Effects = append(p.Effects, r.Plan.Effects(before, after, p.Changes)...)
	}
	return p, after, nil
}

func (p *PutPlanner[T, V]) encode(v *V) (encoded jsondiff.Value, err error) {
	if v == nil {
		return encoded, nil
	}
	encoded.Whole, err = json.Marshal(v)
	encoded.Shown = encoded.Whole
	if err == nil && p.Mask != nil {
		encoded.Shown, err = json.Marshal(p.Mask(*v))
	}
	return encoded, err
}

// store puts v. A conditional put that changes only the object's set has none of a put's other
// effects, so that adopting a schedule that the node has paused doesn't resume it.
func (r Resource[T, V]) store(c *Call, v T) (stored *V, isNew bool, index uint64, err error) {
	if r.Plan == nil || r.Plan.Set(&v) == "" || c.ETags == "" || c.ETags == tenancy.NoEdition {
		return r.Put(c.Context(), c.Actor(), v)
	}
	if p, _, err := r.planPut(v); err != nil || !p.onlyMoves() || strings.Trim(p.ETag, `"`) != c.ETags {
		return r.Put(c.Context(), c.Actor(), v) // which reports any error
	}
	id, _ := r.Owner(&v)
	if index, err = r.Plan.Manage(c.Context(), c.Actor(), *id, r.Plan.Set(&v)); err != nil {
		return nil, false, index, err
	}
	stored, _, err = r.Get(c.Context(), storage.Read{MinIndex: index}, c.Auth.TenantID, *id)
	return stored, false, index, err
}

// Latest returns the options with which a plan reads: an outdated copy would report a changed object
// as unchanged.
func Latest() storage.Read { return storage.Read{Consistency: storage.Linearizable} }

// StoredOrNil returns the latest state of one of the tenant's objects, or nil if there is none.
func StoredOrNil[V any](
	c *Call, id string, get func(context.Context, storage.Read, string, string) (*V, uint64, error),
) (*V, error) {
	v, _, err := get(c.Context(), Latest(), c.Auth.TenantID, id)
	if fault.Is(err, fault.NotFound) {
		return nil, nil
	}
	return v, err
}
