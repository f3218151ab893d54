package models

import (
	"net/http"
	"slices"

	"github.com/nexixai/agentos/agent/agentmodel"
	"github.com/nexixai/agentos/api/internal/callable"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// isAgent reports whether an entry of modelsAndAgents stands for an agent.
func isAgent(m model.Info) bool { return m.Backend == agentmodel.Backend && m.Model == "" }

// listPosition orders the list of models. Agents come last, because clients take the first entry as
// their default.
func listPosition(m model.Info) string {
	if isAgent(m) {
		return "~" + m.ID
	}
	return m.ID
}

// positionOf returns the listPosition of a model's id.
func positionOf(infos []model.Info, modelID string) string {
	if i := slices.IndexFunc(infos, func(m model.Info) bool { return m.ID == modelID }); i >= 0 {
		return listPosition(infos[i])
	}
	return modelID
}

// modelsAndAgents is TenantModels, followed by the agents that the caller may use as models.
func (h Handler) modelsAndAgents(read storage.Read) ([]model.Info, error) {
	infos, err := h.TenantModels(read)
	if err != nil || !h.Auth.Has(tenancy.RunsCreate) {
		return infos, err
	}
	agents, err := callable.List(h.Context(), h.services.Catalog, h.services.Placement, h.Auth)
	all := slices.Clone(infos)
	for _, a := range agents {
		info := model.Info{
			ID: agentmodel.Prefix + a.ID, Backend: agentmodel.Backend,
			Capabilities: []string{"chat"}, OwnedBy: a.Organization,
		}
		if a.Organization == "" {
			info.OwnedBy, info.Created = h.services.Organization, a.CreatedAt.Unix()
		}
		if !slices.ContainsFunc(infos, func(m model.Info) bool { return m.ID == info.ID }) {
			all = append(all, info)
		}
	}
	return all, err
}

// openAIModel is a model in OpenAI's format.
type openAIModel struct {
	ID      string `json:"id"`
	Object  string `json:"object"`
	Created int64  `json:"created"`
	OwnedBy string `json:"owned_by"`
}

func openAIModelOf(m *model.Info) openAIModel {
	return openAIModel{ID: m.ID, Object: "model", Created: m.Created, OwnedBy: m.OwnedBy}
}

// TenantModels returns the models that the tenant may use, according to a state that is as recent as
// r demands.
func (h Handler) TenantModels(r storage.Read) ([]model.Info, error) {
	var t *tenancy.Tenant
	err := storage.Find(h.Context(), h.services.Store, r, func(s storage.Snapshot) (err error) {
		h.Index = s.Index()
		t, err = tenancy.GetTenant(s, h.Auth.TenantID)
		return err
	})
	if err != nil {
		return nil, err
	}
	infos, err := h.services.Models.Models(h.Context(), t)
	return h.withPrices(infos), err
}

// ListModels responds with the API's own format and OpenAI's format in one object.
func (h Handler) ListModels() error {
	if h.FromAnthropicClient() {
		return h.listAnthropicModels()
	}
	read, _, limit, err := h.Page()
	if err != nil {
		return err
	}
	list := h.modelsAndAgents
	if h.Query.Has("limit") { // a page has the same entries in both formats
		list = h.TenantModels
	}
	infos, err := list(read)
	if err != nil {
		return err
	}
	if !h.Query.Has("limit") { // OpenAI's clients don't paginate
		limit = len(infos)
	}
	infos, next, err := request.PageOf(h.Call, "models", limit, infos, listPosition)
	if err != nil {
		return err
	}
	data := make([]openAIModel, 0, len(infos))
	for _, m := range infos {
		data = append(data, openAIModelOf(&m))
	}
	infos = reply.OrEmpty(slices.DeleteFunc(infos, isAgent)) // models:invoke doesn't take agents
	return h.Reply(http.StatusOK,
		reply.Of("models", infos), reply.Of("object", "list"), reply.Of("data", data), reply.Cursor(next))
}

// GetModel responds with the model or the agent that the path names.
func (h Handler) GetModel() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	m, err := h.namedModel(read)
	if fault.Is(err, fault.NotFound) && read.Consistency == storage.Default {
		// Another node may have just allowed the model.
		read.Consistency = storage.Linearizable
		m, err = h.namedModel(read)
	}
	if err != nil {
		return err
	}
	fields := []reply.Field{reply.Of("model", m), reply.Inline(openAIModelOf(m))}
	if h.FromAnthropicClient() {
		fields = append(fields, reply.Inline(anthropicModelOf(m)))
	}
	return h.Reply(http.StatusOK, fields...)
}

// namedModel returns the model named in the path.
func (h Handler) namedModel(r storage.Read) (*model.Info, error) {
	infos, err := h.modelsAndAgents(r)
	if err != nil {
		return nil, err
	}
	for i := range infos {
		if infos[i].HasID(h.Param("model_id")) {
			return &infos[i], nil
		}
	}
	return nil, fault.New(fault.NotFound, "There is no such model.").With("param", "model")
}
