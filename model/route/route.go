package route

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/money"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy"
)

// Options configures a Router. Zero fields have their defaults.
type Options struct {
	// Tiers maps a tier to the models that serve it ("backend/model"), in the order in which they are tried. A tier that isn't
	// listed is served by every model that declares it, in the order of the backends.
	Tiers map[string][]string
	// Threshold is the number of consecutive failures that opens the circuit of a model or a backend; 0 means 5.
	Threshold int
	// Cooldown is how long an open circuit initially refuses calls; it doubles up to MaxCooldown. Their defaults are 2 s and 10 s: runs
	// wait for a backend that is away, and should go on soon after it is back.
	Cooldown, MaxCooldown time.Duration
	// Now is the clock; nil means time.Now.
	Now func() time.Time
}

// Router implements model.Router. It is safe for concurrent use.
type Router struct {
	tiers  map[string][]string
	health *health
}

var (
	_ model.Router      = (*Router)(nil)
	_ model.ModelRouter = (*Router)(nil)
)

// New returns a Router.
func New(o Options) *Router {
	tiers := make(map[string][]string, len(o.Tiers))
	for tier, models := range o.Tiers {
		tiers[tier] = slices.Clone(models)
	}
	return &Router{tiers: tiers, health: newHealth(o)}
}

// OpenCircuits returns how many circuits of a backend are open: its own, and those of its models that fail for more than one tenant. A
// circuit counts as open until a call succeeds.
func (r *Router) OpenCircuits(backend string) int { return r.health.open(backend) }

// TierPrefix is the prefix of a model_ref that names a tier.
const TierPrefix = "tier:"

// Decide implements model.Router.
func (r *Router) Decide(q model.RouteQuery) (model.Decision, error) {
	d := model.Decision{ModelRef: q.ModelRef, Considered: []model.Considered{}}
	named, canaryID := r.withCanary(q, r.named(q))
	if len(named) == 0 {
		return d, notFound(q.ModelRef)
	}
	var entitled, unfit []string
	var ready, waiting []model.Info
	vectors := r.vectorSpaceOf(q)
	for _, m := range named {
		c := considered{Considered: model.Considered{Backend: m.Backend, Model: m.Model}, all: q.Explain}
		switch {
		case !check(&c, r.entitlement(q, m)):
			// Models that a tenant may not use don't exist for it, not even in an explanation.
			continue
		case m.ID == canaryID && !check(&c, canaryReason(q)):
		case !check(&c, capability(q.Operation, m)):
			unfit = append(unfit, q.Operation)
		case !check(&c, r.requirements(q, m)...):
			entitled = append(entitled, m.ID)
		case !check(&c, vectors.reasons(m)...):
		default:
			entitled = append(entitled, m.ID)
			if check(&c, r.readiness(q, m)) {
				ready = append(ready, m)
			} else {
				waiting = append(waiting, m)
			}
		}
		if q.Explain || len(c.Reasons) > 0 {
			d.Considered = append(d.Considered, c.Considered)
		}
	}
	// An unhealthy backend is still tried if there is no other; its circuit has the final say.
	d.Candidates = append(ready, waiting...)
	if q.Explain {
		mark(&d)
	}
	switch {
	case len(d.Candidates) > 0:
		return d, nil
	case len(entitled) > 0:
		return d, unmet(q, d, entitled)
	case len(unfit) > 0 && !strings.HasPrefix(q.ModelRef, TierPrefix):
		return d, fault.Invalid("model",
			"The model %q does not support the operation %q; see GET /v1/models for each model's capabilities. If they are "+
				"wrong, ask the operator to correct the backend's model_settings.", q.ModelRef, q.Operation)
	case len(unfit) > 0:
		return d, fault.New(fault.NotFound,
			"No model in %q supports the operation %q; use another model, or ask the operator to add a suitable model to the tier.",
			q.ModelRef, q.Operation).With("param", "model")
	}
	return d, notFound(q.ModelRef)
}

// readiness checks that a model is neither paused nor failing.
func (r *Router) readiness(q model.RouteQuery, m model.Info) model.Reason {
	if q.Paused != nil {
		if wait := q.Paused(m); wait > 0 {
			detail := fmt.Sprintf("the model %q is rate limited for another %s", m.ID, wait.Round(time.Second))
			return model.Reason{Check: "health", Detail: detail}
		}
	}

	return r.health.reason(model.Target{TenantID: q.Tenant.ID, Backend: m.Backend, Model: m.Model, Sale: q.Sale})
}

func notFound(ref string) error {
	hint := ""
	if name := ref[strings.LastIndexAny(ref, "/:")+1:]; slices.Contains(model.Tiers(), name) && ref != TierPrefix+name {
		hint = " Did you mean " + TierPrefix + name + "?"
	} else if slices.Contains(model.Tiers(), name) {
		hint = " A platform administrator must connect a model for this tenant."
	}
	return fault.New(fault.NotFound,
		"There is no model %q that this tenant may use; see GET /v1/models for the available models.%s", ref, hint).
		With("param", "model")
}

// inputCheck begins the names of the checks of what a model takes beside text.
const inputCheck = "input:"

func unmet(q model.RouteQuery, d model.Decision, candidates []string) error {
	var missing []string
	for _, c := range d.Considered {
		if !slices.Contains(candidates, c.Backend+"/"+c.Model) {
			continue // it can't perform the operation at all, whatever is required
		}
		for _, reason := range c.Reasons {
			if !reason.OK && !slices.Contains(missing, reason.Check) {
				missing = append(missing, reason.Check)
			}
		}
	}
	if slices.Equal(missing, []string{inputCheck + model.InputTools}) {
		return fault.New(fault.UnsupportedCapability,
			"No model for %q can call tools; use a model that can, or remove the tools.", q.ModelRef).
			With("missing", missing).With("candidates", candidates).With("reason", model.ReasonNoTools)
	}

	text := "No model for %q meets the requirements; relax the requirements or use another model."
	if len(missing) > 0 && !slices.ContainsFunc(missing, func(check string) bool { return !strings.HasPrefix(check, inputCheck) }) {
		text = "No model for %q supports the images or files in this request; remove them or use another model."
		if slices.Contains(missing, inputCheck+model.InputTools) {
			text = "No model for %q supports both the tools and the images or files in this request; use another model."
		}
	}
	return fault.New(fault.UnsupportedCapability, text, q.ModelRef).
		With("missing", missing).With("candidates", candidates)
}

// considered collects the reasons against a model or, if all is set, all reasons.
type considered struct {
	model.Considered
	all bool
}

func check(c *considered, reasons ...model.Reason) bool {
	ok := true
	for _, reason := range reasons {
		if c.all || !reason.OK {
			c.Reasons = append(c.Reasons, reason)
		}
		ok = ok && reason.OK
	}
	return ok
}

func mark(d *model.Decision) {
	for i, m := range d.Candidates {
		for j := range d.Considered {
			if c := &d.Considered[j]; c.Backend == m.Backend && c.Model == m.Model {
				c.Chosen, c.Order = i == 0, i+1
			}
		}
	}
}

// named returns the models that q.ModelRef may refer to, best first.
func (r *Router) named(q model.RouteQuery) []model.Info {
	if tier, ok := strings.CutPrefix(q.ModelRef, TierPrefix); ok {
		return r.ofTier(tier, q)
	}
	if backend, name, ok := strings.Cut(q.ModelRef, "/"); ok {
		for _, b := range q.Backends {
			if b.Name == backend {
				return r.at(q, b, name)
			}
		}
	}
	var list []model.Info
	for _, b := range q.Backends {
		if slices.ContainsFunc(b.Models, func(m model.Info) bool { return m.Named(q.ModelRef) }) {
			list = append(list, r.at(q, b, q.ModelRef)...)
		}
	}
	return list
}

// at returns the model called name at b. A backend that hasn't reported its models is assumed to serve it; it will reject unknown
// models itself.
func (r *Router) at(q model.RouteQuery, b model.Backend, name string) []model.Info {
	i := slices.IndexFunc(b.Models, func(m model.Info) bool { return m.Model == name })
	if i < 0 {
		i = slices.IndexFunc(b.Models, func(m model.Info) bool { return m.Named(name) })
	}
	if i >= 0 {
		m := b.Models[i]
		m.Tiers = r.tiersOf(m)
		return []model.Info{m}
	}
	if b.Known || name == "" {
		return nil
	}
	m := model.Info{ID: b.Name + "/" + name, Backend: b.Name, Model: name}
	for _, tier := range model.Tiers() { // entitlements to tiers bind a model that isn't listed, too
		if slices.ContainsFunc(q.Tiers[tier], func(id string) bool { return m.HasID(id) || (&model.Info{ID: id}).HasID(m.ID) }) {
			m.Tiers = append(m.Tiers, tier)
		}
	}
	m.Tiers = r.tiersOf(m)
	return []model.Info{m}
}

func (r *Router) ofTier(tier string, q model.RouteQuery) []model.Info {
	var list []model.Info
	configured, ok := r.tiers[tier]
	if !ok {
		configured, ok = q.Tiers[tier]
	}
	if ok {
		return r.ofIDs(configured, q)
	}
	for _, b := range q.Backends {
		for _, m := range b.Models {
			if slices.Contains(m.Tiers, tier) {
				m.Tiers = r.tiersOf(m)
				list = append(list, m)
			}
		}
	}
	return r.withoutPlaceholders(q, list)
}

// ofIDs returns those of the models ("backend/model") that exist.
func (r *Router) ofIDs(ids []string, q model.RouteQuery) (list []model.Info) {
	for _, id := range ids {
		backend, name, _ := strings.Cut(id, "/")
		for _, b := range q.Backends {
			if b.Name == backend {
				list = append(list, r.at(q, b, name)...)
			}
		}
	}
	return list
}

// withoutPlaceholders returns the real models of list, unless the tenant can use none of them for the operation. A placeholder would
// otherwise answer whenever the real models fail.
func (r *Router) withoutPlaceholders(q model.RouteQuery, list []model.Info) []model.Info {
	real := func(m model.Info) bool {
		return !m.Placeholder && r.entitlement(q, m).OK && capability(q.Operation, m).OK
	}
	if !slices.ContainsFunc(list, real) {
		return list
	}
	return slices.DeleteFunc(list, func(m model.Info) bool { return m.Placeholder })
}

// tiersOf returns the tiers that m serves: the configured tiers that list it, and those it declares that aren't configured.
func (r *Router) tiersOf(m model.Info) []string {
	if len(r.tiers) == 0 {
		return m.Tiers
	}
	var tiers []string
	for _, tier := range m.Tiers {
		if _, configured := r.tiers[tier]; !configured {
			tiers = append(tiers, tier)
		}
	}
	for tier, models := range r.tiers {
		if slices.ContainsFunc(models, m.HasID) {
			tiers = append(tiers, tier)
		}
	}
	slices.Sort(tiers)
	return tiers
}

// entitlement checks whether the tenant may use a model. The tenant must be entitled to its backend and to a tier: the requested
// one or, if the model is requested by name, any of those it serves. So a premium model isn't available by name either.
func (r *Router) entitlement(q model.RouteQuery, m model.Info) model.Reason {
	reason := model.Reason{Check: "entitlement", OK: true, Detail: "allowed for the tenant"}
	if t := q.Tenant; !allowed(t.Entitlements.ModelBackendsAllowed, m.Backend) {
		reason.OK, reason.Detail = false, fmt.Sprintf("the tenant may not use the backend %q", m.Backend)
	} else if tier, ok := strings.CutPrefix(q.ModelRef, TierPrefix); ok {
		if !allowed(t.Entitlements.ModelTiersAllowed, tier) {
			reason.OK, reason.Detail = false, fmt.Sprintf("the tenant may not use the tier %q", tier)
		}
	} else if !tierAllowed(t, m) {
		reason.OK, reason.Detail = false, "the tenant may not use any of the model's tiers"
	}
	return reason
}

func tierAllowed(t *tenancy.Tenant, m model.Info) bool {
	if len(m.Tiers) == 0 {
		return true // it belongs to no tier, so only the backend entitlement matters
	}
	return slices.ContainsFunc(m.Tiers, func(tier string) bool { return allowed(t.Entitlements.ModelTiersAllowed, tier) })
}

// allowed reports whether an entitlement list permits name: nil means no restriction, an empty list allows nothing.
func allowed(list []string, name string) bool { return list == nil || slices.Contains(list, name) }

func capability(op string, m model.Info) model.Reason {
	if len(m.Capabilities) == 0 || slices.Contains(m.Capabilities, op) {
		return model.Reason{Check: "capability", OK: true, Detail: "supports " + op}
	}
	return model.Reason{Check: "capability", Detail: "does not support " + op}
}

// input checks whether a model takes a kind of input.
func input(m model.Info, kind string) model.Reason {
	reason := model.Reason{Check: inputCheck + kind, OK: true}
	plural := strings.TrimSuffix(kind, "s") + "s"
	reason.Detail = "the model may support " + plural

	if slices.Contains(m.UnsupportedInputs, kind) {
		reason.OK = false
		reason.Detail = "the model does not support " + plural
	}
	return reason
}

func (r *Router) requirements(q model.RouteQuery, m model.Info) []model.Reason {
	var list []model.Reason
	for _, kind := range q.Inputs {
		list = append(list, input(m, kind))
	}
	if least := q.Requirements.MinContextTokens; least > 0 {
		known := m.ContextWindowTokens > 0
		list = append(list, model.Reason{
			Check: "min_context_tokens", OK: !known || m.ContextWindowTokens >= least,
			Detail: bound(known, "the context window is %d tokens; %d are required", m.ContextWindowTokens, least),
		})
	}
	if most := q.Requirements.MaxCostUSD; most > 0 && q.Cost != nil {
		cost := money.USD(q.Cost(m))
		list = append(list, model.Reason{
			Check: "max_cost_usd", OK: cost <= most, Detail: fmt.Sprintf("the call may cost %.9f USD; the limit is %.9f", cost, most),
		})
	}
	if most := q.Requirements.MaxLatencyMS; most > 0 {
		seen, known := r.health.latency(m.ID)
		list = append(list, model.Reason{
			Check: "max_latency_ms", OK: !known || seen.Milliseconds() <= most,
			Detail: bound(known, "recent latency is %d ms; the limit is %d", seen.Milliseconds(), most),
		})
	}
	return list
}

func bound(known bool, format string, has, wants int64) string {
	if !known {
		return "not known"
	}
	return fmt.Sprintf(format, has, wants)
}

// Visible implements model.Router.
func (r *Router) Visible(t *tenancy.Tenant, backends []model.Backend) []model.Info {
	list := []model.Info{}
	for _, b := range backends {
		if !allowed(t.Entitlements.ModelBackendsAllowed, b.Name) {
			continue
		}
		for _, m := range b.Models {
			m.Tiers = r.tiersOf(m)
			if !tierAllowed(t, m) {
				continue
			}
			m.Tiers = slices.DeleteFunc(slices.Clone(m.Tiers), func(tier string) bool { return !allowed(t.Entitlements.ModelTiersAllowed, tier) })
			list = append(list, m)
		}
	}
	return list
}

// Begin implements model.Router.
func (r *Router) Begin(backend string) error {
	return r.health.begin(model.Target{Backend: backend})
}

// End implements model.Router.
func (r *Router) End(backend, name string, rep model.Report) {
	r.health.end(model.Target{TenantID: rep.TenantID, Backend: backend, Model: name, Sale: rep.Sale}, rep)
}

// BeginModel implements model.ModelRouter.
func (r *Router) BeginModel(t model.Target) error { return r.health.begin(t) }

// Unusable reports whether the circuit of a model, or of its backend, is open.
func (r *Router) Unusable(t model.Target) bool { return r.health.unusable(t) }

// Forget discards what calls have revealed about a backend, because it has another server or account now.
func (r *Router) Forget(backend string) { r.health.forget(backend) }

// Answers implements model.ModelRouter.
func (r *Router) Answers(t model.Target) { r.health.answers(t) }

// withCanary puts the tier's canary in front of named if the caller is in its share, or wants to know
// why not. It returns the canary's id, or "" if it hasn't put it there.
func (r *Router) withCanary(q model.RouteQuery, named []model.Info) (all []model.Info, canaryID string) {
	if q.Canary == nil || !q.Explain && !selected(q) {
		return named, ""
	}
	found := r.ofIDs([]string{q.Canary.Model}, q)
	if len(found) == 0 {
		return named, ""
	}
	same := func(m model.Info) bool { return m.ID == found[0].ID }
	if !selected(q) && slices.ContainsFunc(named, same) { // it keeps its place as a fallback
		return named, ""
	}
	return append(found, slices.DeleteFunc(named, same)...), found[0].ID
}

func selected(q model.RouteQuery) bool { return q.CanaryBucket <= q.Canary.Percent }

func canaryReason(q model.RouteQuery) model.Reason {
	return model.Reason{
		Check: "canary", OK: selected(q),
		Detail: fmt.Sprintf("the model is the canary for %d%% of traffic, split by %s; the caller is in bucket %d of 100",
			q.Canary.Percent, q.Canary.By, q.CanaryBucket),
	}
}
