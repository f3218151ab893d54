package models

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/api/internal/warnings"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// ListBackends responds with one page of the backends that the caller may see, and their health.
func (h Handler) ListBackends() error {
	_, _, limit, err := h.Page()
	if err != nil {
		return err
	}
	t, err := h.services.Tenants.Tenant(h.Context(), h.Auth.TenantID)
	if err != nil {
		return err
	}
	brief, err := h.Flag("brief")
	if err != nil {
		return err
	}

	var health map[string]error
	if brief {
		health = h.services.probes.get(h.Context(), h.services.Models.Health)
	} else {
		health = h.services.Models.Health(h.Context())
	}
	outcomes, members := h.services.LastOutcomes(h.Context(), !brief)
	gaps := h.backendGaps()
	type listedBackend struct {
		Name          string   `json:"name"`
		Healthy       bool     `json:"healthy"`
		Reason        string   `json:"reason,omitempty"`
		Kind          string   `json:"kind"`
		FailingModels []string `json:"failing_models,omitempty"`
	}
	out := []listedBackend{}
	for name, err := range health {
		// A backend that the tenant may not use is hidden, because it can bear the name of another tenant.
		if !h.Auth.Has(tenancy.PlatformRead) && !h.services.Models.MayUse(t, name) {
			continue
		}

		facts := backendFacts{name: name, probed: err, last: outcomes[name], inCluster: members > 1}
		if gap, ok := gaps[name]; ok {
			facts.gap = &gap
		}

		b := listedBackend{Name: name, Kind: h.services.Backends.Kind(name)}
		b.Healthy, b.Reason = h.judgeBackend(facts)
		b.FailingModels = h.failingModels(facts)
		out = append(out, b)
	}
	page, next, err := request.PageOf(h.Call, "backends", limit, out, func(b listedBackend) string { return b.Name })
	if err != nil {
		return err
	}
	return h.Reply(http.StatusOK, reply.List("backends", page), reply.Cursor(next))
}

// GetBackend responds with the backend that the path names, and its models.
func (h Handler) GetBackend() error {
	name, read, err := h.ReadOne("name")
	if err != nil {
		return err
	}
	d, index, err := h.services.Backends.Get(h.Context(), read, name)
	if err != nil {
		return err
	}
	h.Index = index
	d.Models = h.modelsAt(name)
	if h.IsViewer() {
		hideCredentials(d)
	}
	h.backendEdition(d)
	return h.Reply(http.StatusOK, reply.Of("backend", d))
}

// modelsAt returns the models that the gateway knows of a backend.
func (h Handler) modelsAt(name string) []model.Info {
	for _, b := range h.services.Models.Backends() {
		if b.Name == name && b.Models != nil {
			return h.withPrices(b.Models)
		}
	}
	return []model.Info{}
}

// PutBackend connects a backend, or changes a connected backend.
func (h Handler) PutBackend() error {
	name, err := h.PathID("name")
	if err != nil {
		return err
	}
	var body struct {
		Backend *struct {
			backend.Request
			// A backend that was read has these fields.
			Tenants []string `json:"tenants"`
			Source  string   `json:"source"`
		} `json:"backend"`
		Tenants []string `json:"tenants"`
	}
	if err := h.DecodeBody(&body); err != nil {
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
	body.Backend.Owners = body.Tenants
	if body.Tenants == nil {
		body.Tenants = []string{h.Auth.TenantID}
	}
	done, index, err := h.services.Backends.Connect(h.Context(), h.Actor(), name, body.Backend.Request, body.Tenants)
	if err != nil {
		return err
	}
	if body.Backend.Owners == nil && len(done.Tenants) > 0 {
		body.Tenants = done.Tenants
	}
	done.Models, done.EmbeddingModels = h.modelsAt(name), h.services.Memory.Models(h.Context(), body.Tenants)
	done.Warnings = append(done.Warnings, toollessWarnings(done.Models)...)
	done.Warnings = append(done.Warnings, h.unpricedWarning(done.Kind, done.Models)...)
	done.Warnings = append(done.Warnings,
		warnings.OfVariables("headers.", body.Backend.Headers, "use the literal value")...)
	h.backendEdition(done.Description)
	return h.Result(index, nil, reply.Created(done.New),
		reply.Of("backend", done.Description), reply.Warnings(done.Warnings))
}

// backendEdition sets the ETag of a backend, unless the backend comes from the node's settings.
func (h Handler) backendEdition(d *backend.Description) {
	if d.UpdatedAt != nil {
		h.SetEdition(*d.UpdatedAt)
	}
}

// DeleteBackend disconnects the backend that the path names.
func (h Handler) DeleteBackend() error { return h.DeleteOne("name", h.services.Backends.Disconnect) }

// TestBackend calls a model of a backend, and responds with the result.
func (h Handler) TestBackend() error {
	name, err := h.PathID("name")
	if err != nil {
		return err
	}
	var body struct {
		Model string `json:"model"`
	}
	if err := h.DecodeOptionalBody(&body); err != nil {
		return err
	}
	caller, err := h.testCaller(name)
	if err != nil {
		return err
	}

	tested := body.Model
	gateway, replaces := h.services.Models.(modelReplacer)
	automatic := replaces && body.Model == ""
	if automatic {
		tested = gateway.Successor(h.Context(), name)
	}
	if tested == "" { // another model's answer would say nothing about a repair
		outcomes, _ := h.services.LastOutcomes(h.Context(), false)
		if failing := outcomes[name].Circuits; len(failing) > 0 {
			tested = failing[0].Model
		}
	}

	var successor string // of an automatic model that the test finds retired
	probe := func(ctx context.Context, modelName string) error {
		err := h.services.Models.Probe(ctx, caller, name, modelName)
		if automatic && err != nil {
			successor, err = gateway.Exchange(ctx, name, modelName, err)
		}
		return err
	}

	done, err := h.services.Backends.Test(h.Context(), name, tested, probe)
	if err == nil && successor != "" {
		done, err = h.services.Backends.Test(h.Context(), name, successor, probe)
	}
	if err != nil {
		return err
	}

	others := func(m model.Info) bool { return !m.HasID(done.Model) }
	found := toollessWarnings(slices.DeleteFunc(slices.Clone(h.modelsAt(name)), others))
	return h.Result(0, nil, http.StatusOK, reply.Of("backend_test", done), reply.Warnings(found))
}

// modelReplacer is a gateway that replaces retired automatic models.
type modelReplacer interface {
	Exchange(ctx context.Context, backend, name string, failure error) (successor string, err error)
	Successor(ctx context.Context, backend string) string
}

// testCaller returns the caller whose runs a test of a backend stands for. The caller is the
// request's tenant, unless the backend belongs to other tenants.
func (h Handler) testCaller(name string) (model.Caller, error) {
	d, _, err := h.services.Backends.Get(h.Context(), storage.Read{Consistency: storage.Stale}, name)
	if err == nil && !slices.Contains(d.Tenants, h.Auth.TenantID) {
		for _, owner := range d.Tenants {
			if t, err := h.services.Tenants.Tenant(h.Context(), owner); err == nil {
				return model.Caller{Auth: h.Auth, Tenant: t}, nil
			}
		}
	}
	return h.ModelCaller()
}

// toollessWarnings warns of the models of one backend that can't call tools.
func toollessWarnings(models []model.Info) []string {
	var ids []string
	for i := range models {
		if models[i].LacksTools() {
			ids = append(ids, models[i].ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}

	return []string{fmt.Sprintf("%s can't call tools, which agents with tools need. "+
		"Unless the tier has a model that can, calls with tools fail.", fault.Enumerate(ids))}
}
