package api

import (
	"net/http"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// setRouteHeaders sets the headers that say which model answered, and what policy decided.
func (c *call) setRouteHeaders(r model.RouteTaken, o model.PolicyOutcome) {
	c.w.Header().Set("X-AgentOS-Route", r.Backend+"/"+r.Model)
	c.w.Header().Set("X-AgentOS-Policy", o.Decision)
}

// defaultRequestID uses the idempotency key as the request id of a call that has none. A model's answer is
// neither stored nor replayed, so each repetition is a call of its own, and counts.
func (c *call) defaultRequestID(requestID *string) {
	if *requestID == "" {
		*requestID = c.key
	}
}

func (c *call) chatCompletions() error {
	body, err := c.scanBody()
	if err != nil {
		return err
	}
	chat, err := c.s.o.OpenAI.Chat(body)
	if err != nil {
		return err
	}
	return c.serveExchange(chat, c.answerInfo("chatcmpl-"), nil)
}

func (c *call) embeddings() error {
	body, err := c.scanBody()
	if err != nil {
		return err
	}
	embed, err := c.s.o.OpenAI.Embeddings(body, c.embeddingModel)
	if err != nil {
		return err
	}
	c.ignored = embed.Ignored()
	caller, err := c.caller()
	if err != nil {
		return err
	}
	c.defaultRequestID(&embed.Request().RequestID)
	r, err := c.s.o.Models.Embed(c.ctx(), caller, embed.Request())
	if err != nil {
		return err
	}
	c.setRouteHeaders(r.Route, r.PolicyOutcome)
	return c.replyRaw(http.StatusOK, "application/json", embed.Whole(r, c.answerInfo("embd-")))
}

// embeddingModel returns the id of the first model that would embed for a name such as a tier's, or "".
func (c *call) embeddingModel(modelRef string) string {
	caller, err := c.caller()
	if err != nil {
		return ""
	}
	e, err := c.s.o.Models.ExplainEmbed(c.ctx(), caller, &model.EmbedRequest{ModelRef: modelRef, Texts: []string{"?"}})
	if err != nil || len(e.Decision.Candidates) == 0 {
		return ""
	}
	return e.Decision.Candidates[0].ID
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

// tenantModels returns the models that the tenant may use, according to a state that is as recent as r demands.
func (c *call) tenantModels(r storage.Read) ([]model.Info, error) {
	var t *tenancy.Tenant
	err := storage.Find(c.ctx(), c.s.o.Store, r, func(s storage.Snapshot) (err error) {
		c.index = s.Index()
		t, err = tenancy.GetTenant(s, c.auth.TenantID)
		return err
	})
	if err != nil {
		return nil, err
	}
	infos, err := c.s.o.Models.Models(c.ctx(), t)
	return c.withPrices(infos), err
}

// listModels responds with the API's own format and OpenAI's format in one object.
func (c *call) listModels() error {
	if c.fromAnthropicClient() {
		return c.listAnthropicModels()
	}
	read, _, limit, err := c.page()
	if err != nil {
		return err
	}
	list := c.modelsAndAgents
	if c.query.Has("limit") { // a page has the same entries in both formats
		list = c.tenantModels
	}
	infos, err := list(read)
	if err != nil {
		return err
	}
	if !c.query.Has("limit") { // OpenAI's clients don't paginate
		limit = len(infos)
	}
	infos, next, err := pageOf(c, "models", limit, infos, listPosition)
	if err != nil {
		return err
	}
	data := make([]openAIModel, 0, len(infos))
	for _, m := range infos {
		data = append(data, openAIModelOf(&m))
	}
	infos = orEmpty(slices.DeleteFunc(infos, isAgent)) // models:invoke doesn't take them
	return c.reply(http.StatusOK, member{"models", infos}, member{"object", "list"}, member{"data", data}, cursorOf(next))
}

func (c *call) getModel() error {
	read, err := c.read()
	if err != nil {
		return err
	}
	m, err := c.namedModel(read)
	if fault.Is(err, fault.NotFound) && read.Consistency == storage.Default { // another node may have just allowed it
		read.Consistency = storage.Linearizable
		m, err = c.namedModel(read)
	}
	if err != nil {
		return err
	}
	members := []member{{"model", m}, {"", openAIModelOf(m)}}
	if c.fromAnthropicClient() {
		members = append(members, member{"", anthropicModelOf(m)})
	}
	return c.reply(http.StatusOK, members...)
}

// namedModel returns the model named in the path.
func (c *call) namedModel(r storage.Read) (*model.Info, error) {
	infos, err := c.modelsAndAgents(r)
	if err != nil {
		return nil, err
	}
	for i := range infos {
		if infos[i].HasID(c.param("model_id")) {
			return &infos[i], nil
		}
	}
	return nil, fault.New(fault.NotFound, "There is no such model.").With("param", "model")
}
