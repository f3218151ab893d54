package models

import (
	"net/http"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy"
)

// Anthropic converts requests and responses in Anthropic's Messages format. Package api/anthropic
// implements it. A field that can't be supported is reported by name, as fault.InvalidRequest.
type Anthropic interface {
	// Messages decodes the body of POST /v1/messages.
	Messages(body *strictjson.Object) (Exchange, error)
	// Count decodes the body of POST /v1/messages/count_tokens, which needs no max_tokens.
	Count(body *strictjson.Object) (Exchange, error)
}

// CreateMessage serves a chat request in Anthropic's Messages format.
func (h Handler) CreateMessage() error {
	body, err := h.ScanBody()
	if err != nil {
		return err
	}
	x, err := h.services.Anthropic.Messages(body)
	if err != nil {
		return err
	}
	h.Writer.Header().Set(request.AnthropicRequestID, h.RequestID)
	return h.serveExchange(x, h.answerInfo("msg_"), nil)
}

// CountTokens responds with the number of input tokens of a request in Anthropic's Messages format.
func (h Handler) CountTokens() error {
	body, err := h.ScanBody()
	if err != nil {
		return err
	}
	x, err := h.services.Anthropic.Count(body)
	if err != nil {
		return err
	}
	caller, req, err := h.openExchange(x)
	if err != nil {
		return err
	}
	if agentID, ok := h.agentNamed(caller.Tenant, req.ModelRef); ok && h.Auth.Has(tenancy.RunsCreate) {
		own, _, err := h.findAgent(agentID)
		if err != nil {
			return err
		}
		req.ModelRef = model.DefaultModelRef // the model of an agent elsewhere isn't known
		if own != nil {
			req.ModelRef, caller.PolicyID = own.ModelRef, own.PolicyID
		}
	}
	distrustStates(req)
	tokens, err := h.services.Models.CountInput(h.Context(), caller, req)
	if err != nil {
		return err
	}
	h.Writer.Header().Set(request.AnthropicRequestID, h.RequestID)
	return h.Reply(http.StatusOK, reply.Of("input_tokens", tokens))
}
