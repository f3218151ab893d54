package models

import (
	"net/http"

	"github.com/nexixai/agentos/model"
)

// setRouteHeaders sets the headers that say which model answered, and what policy decided.
func (h Handler) setRouteHeaders(r model.RouteTaken, o model.PolicyOutcome) {
	h.Writer.Header().Set("X-AgentOS-Route", r.Backend+"/"+r.Model)
	h.Writer.Header().Set("X-AgentOS-Policy", o.Decision)
}

// defaultRequestID uses the idempotency key as the request id of a call that has none. A model's answer is
// neither stored nor replayed, so each repetition is a call of its own, and counts.
func (h Handler) defaultRequestID(requestID *string) {
	if *requestID == "" {
		*requestID = h.IdempotencyKey
	}
}

// ChatCompletions serves a chat request in OpenAI's Chat Completions format.
func (h Handler) ChatCompletions() error {
	body, err := h.ScanBody()
	if err != nil {
		return err
	}
	chat, err := h.services.OpenAI.Chat(body)
	if err != nil {
		return err
	}
	return h.serveExchange(chat, h.answerInfo("chatcmpl-"), nil)
}

// Embeddings responds with the embeddings of texts, in OpenAI's format.
func (h Handler) Embeddings() error {
	body, err := h.ScanBody()
	if err != nil {
		return err
	}
	embed, err := h.services.OpenAI.Embeddings(body, h.embeddingModel)
	if err != nil {
		return err
	}
	h.Ignored = embed.Ignored()
	caller, err := h.ModelCaller()
	if err != nil {
		return err
	}
	h.defaultRequestID(&embed.Request().RequestID)
	r, err := h.services.Models.Embed(h.Context(), caller, embed.Request())
	if err != nil {
		return err
	}
	h.setRouteHeaders(r.Route, r.PolicyOutcome)
	return h.ReplyRaw(http.StatusOK, "application/json", embed.Whole(r, h.answerInfo("embd-")))
}

// embeddingModel returns the id of the first model that would embed for a name such as a tier's, or "".
func (h Handler) embeddingModel(modelRef string) string {
	caller, err := h.ModelCaller()
	if err != nil {
		return ""
	}
	req := &model.EmbedRequest{ModelRef: modelRef, Texts: []string{"?"}}
	e, err := h.services.Models.ExplainEmbed(h.Context(), caller, req)
	if err != nil || len(e.Decision.Candidates) == 0 {
		return ""
	}
	return e.Decision.Candidates[0].ID
}
