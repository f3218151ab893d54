package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

func (c *call) listBackends() error {
	_, _, limit, err := c.page()
	if err != nil {
		return err
	}
	t, err := c.s.o.Tenants.Tenant(c.ctx(), c.auth.TenantID)
	if err != nil {
		return err
	}
	brief, err := c.flag("brief")
	if err != nil {
		return err
	}

	var health map[string]error
	if brief {
		health = c.s.probes.get(c.ctx(), c.s.o.Models.Health)
	} else {
		health = c.s.o.Models.Health(c.ctx())
	}
	outcomes, members := c.s.backendOutcomes(c.ctx(), !brief)
	gaps := c.backendGaps()
	type listed struct {
		Name    string `json:"name"`
		Healthy bool   `json:"healthy"`
		Reason  string `json:"reason,omitempty"`
		Kind    string `json:"kind"`
	}
	out := []listed{}
	for name, err := range health {
		if !c.auth.Has(tenancy.PlatformRead) && !c.s.o.Models.MayUse(t, name) { // which can bear the name of another tenant
			continue
		}

		facts := backendFacts{name: name, probed: err, last: outcomes[name], inCluster: members > 1}
		if gap, ok := gaps[name]; ok {
			facts.gap = &gap
		}

		b := listed{Name: name, Kind: c.s.o.Backends.Kind(name)}
		b.Healthy, b.Reason = c.judgeBackend(facts)
		out = append(out, b)
	}
	page, next, err := pageOf(c, "backends", limit, out, func(b listed) string { return b.Name })
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, listOf("backends", page), cursorOf(next))
}

func (c *call) getBackend() error {
	name, read, err := c.readOne("name")
	if err != nil {
		return err
	}
	d, index, err := c.s.o.Backends.Get(c.ctx(), read, name)
	if err != nil {
		return err
	}
	c.index, d.Models = index, c.modelsAt(name)
	if c.isViewer() {
		hideCredentials(d)
	}
	c.backendEdition(d)
	return c.reply(http.StatusOK, member{"backend", d})
}

// modelsAt returns the models that the gateway knows of a backend.
func (c *call) modelsAt(name string) []model.Info {
	for _, b := range c.s.o.Models.Backends() {
		if b.Name == name && b.Models != nil {
			return c.withPrices(b.Models)
		}
	}
	return []model.Info{}
}

func (c *call) putBackend() error {
	name, err := c.ident("name")
	if err != nil {
		return err
	}
	var body struct {
		Backend *struct {
			backend.Request
			// A backend that was read has these.
			Tenants []string `json:"tenants"`
			Source  string   `json:"source"`
		} `json:"backend"`
		Tenants []string `json:"tenants"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	if body.Backend == nil {
		return fault.Invalid("backend", "The body must have the form {\"backend\": {…}}.")
	}
	if key := body.Backend.Key; key != nil && body.Backend.Source != "" && backend.IsKeyPlace(*key) {
		body.Backend.Key = nil
	}
	if body.Tenants == nil && len(body.Backend.Tenants) > 0 {
		body.Tenants = body.Backend.Tenants
	}
	if body.Backend.Owners = body.Tenants; body.Tenants == nil {
		body.Tenants = []string{c.auth.TenantID}
	}
	done, index, err := c.s.o.Backends.Connect(c.ctx(), c.actor(), name, body.Backend.Request, body.Tenants)
	if err != nil {
		return err
	}
	if body.Backend.Owners == nil && len(done.Tenants) > 0 {
		body.Tenants = done.Tenants
	}
	done.Models, done.EmbeddingModels = c.modelsAt(name), c.s.o.Memory.Models(c.ctx(), body.Tenants)
	done.Warnings = append(done.Warnings, toollessWarnings(done.Models)...)
	done.Warnings = append(done.Warnings, c.unpricedWarning(done.Kind, done.Models)...)
	done.Warnings = append(done.Warnings, variableWarnings("headers.", body.Backend.Headers, "use the literal value")...)
	c.backendEdition(done.Description)
	return c.result(index, nil, created(done.New), member{"backend", done.Description}, warnings(done.Warnings))
}

// backendEdition sets the ETag of a backend, unless it comes from the node's settings.
func (c *call) backendEdition(d *backend.Description) {
	if d.UpdatedAt != nil {
		c.edition(*d.UpdatedAt)
	}
}

func (c *call) deleteBackend() error { return c.deleteOne("name", c.s.o.Backends.Disconnect) }

func (c *call) testBackend() error {
	name, err := c.ident("name")
	if err != nil {
		return err
	}
	var body struct {
		Model string `json:"model"`
	}
	if err := c.optionalBody(&body); err != nil {
		return err
	}
	caller, err := c.testCaller(name)
	if err != nil {
		return err
	}

	tested := body.Model
	gateway, exchanges := c.s.o.Models.(modelReplacer)
	automatic := exchanges && body.Model == ""
	if automatic {
		tested = gateway.Successor(c.ctx(), name)
	}

	var successor string // of an automatic model that the test finds retired
	probe := func(ctx context.Context, modelName string) error {
		err := c.s.o.Models.Probe(ctx, caller, name, modelName)
		if automatic && err != nil {
			successor, err = gateway.Exchange(ctx, name, modelName, err)
		}
		return err
	}

	done, err := c.s.o.Backends.Test(c.ctx(), name, tested, probe)
	if err == nil && successor != "" {
		done, err = c.s.o.Backends.Test(c.ctx(), name, successor, probe)
	}
	if err != nil {
		return err
	}

	others := func(m model.Info) bool { return !m.HasID(done.Model) }
	found := toollessWarnings(slices.DeleteFunc(slices.Clone(c.modelsAt(name)), others))
	return c.result(0, nil, http.StatusOK, member{"backend_test", done}, warnings(found))
}

// modelReplacer is a gateway that exchanges retired automatic models.
type modelReplacer interface {
	Exchange(ctx context.Context, backend, name string, failure error) (successor string, err error)
	Successor(ctx context.Context, backend string) string
}

// testCaller returns whose runs a test of a backend stands for: those of the request's tenant, unless
// the backend belongs to others.
func (c *call) testCaller(name string) (model.Caller, error) {
	d, _, err := c.s.o.Backends.Get(c.ctx(), storage.Read{Consistency: storage.Stale}, name)
	if err == nil && !slices.Contains(d.Tenants, c.auth.TenantID) {
		for _, owner := range d.Tenants {
			if t, err := c.s.o.Tenants.Tenant(c.ctx(), owner); err == nil {
				return model.Caller{Auth: c.auth, Tenant: t}, nil
			}
		}
	}
	return c.caller()
}

// tiers returns all tiers. Where an operator has decided nothing, it lists the models by which the connected backends serve the tier.
func (c *call) tiers(read storage.Read) ([]backend.Tier, error) {
	all, index, err := c.s.o.Backends.Tiers(c.ctx(), read)
	if err != nil {
		return nil, err
	}
	c.index = index

	var listed []model.Info
	for _, b := range c.s.o.Models.Backends() {
		listed = append(listed, b.Models...)
	}
	for i := range all {
		all[i].Resolve(listed)
	}
	return all, nil
}

func (c *call) listTiers() error {
	read, _, limit, err := c.page()
	if err != nil {
		return err
	}
	all, err := c.tiers(read)
	if err != nil {
		return err
	}
	c.w.Header().Set("ETag", `"`+all[0].Edition+`"`)

	page, next, err := pageOf(c, "tiers", limit, all, func(t backend.Tier) string { return t.Tier })
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, listOf("tiers", page), cursorOf(next))
}

func (c *call) putTier() error {
	name, err := c.ident("tier")
	if err != nil {
		return err
	}
	var body struct {
		Tier *struct {
			Models []string      `json:"models"`
			Canary *model.Canary `json:"canary"`
		} `json:"tier"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	if body.Tier == nil || body.Tier.Models == nil {
		return fault.Invalid("tier.models", "The body must have the form {\"tier\": {\"models\": […]}}.")
	}
	if c.index, err = c.s.o.Backends.SetTier(c.ctx(), c.actor(), name, body.Tier.Models, body.Tier.Canary); err != nil {
		return err
	}
	return c.reply(http.StatusOK, member{"tier", backend.Tier{Tier: name, Set: true, Models: body.Tier.Models, Canary: body.Tier.Canary}})
}

func (c *call) deleteTier() error {
	return c.deleteOne("tier", func(ctx context.Context, by tenancy.Actor, tier string) (uint64, error) {
		return c.s.o.Backends.SetTier(ctx, by, tier, nil, nil)
	})
}
