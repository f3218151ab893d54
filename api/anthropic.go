package api

import (
	"net/http"

	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy"
)

// Anthropic converts requests and responses in Anthropic's Messages format. Package api/anthropic
// implements it. A member that can't be supported is reported by name, as fault.InvalidRequest.
type Anthropic interface {
	// Messages decodes the body of POST /v1/messages.
	Messages(body *strictjson.Object) (Exchange, error)
	// Count decodes the body of POST /v1/messages/count_tokens, which needs no max_tokens.
	Count(body *strictjson.Object) (Exchange, error)
}

// anthropicRequestID is the header from which Anthropic's libraries read the id of a request.
const anthropicRequestID = "Request-Id"

func (c *call) createMessage() error {
	body, err := c.scanBody()
	if err != nil {
		return err
	}
	x, err := c.s.o.Anthropic.Messages(body)
	if err != nil {
		return err
	}
	c.w.Header().Set(anthropicRequestID, c.requestID)
	return c.serveExchange(x, c.answerInfo("msg_"), nil)
}

func (c *call) countTokens() error {
	body, err := c.scanBody()
	if err != nil {
		return err
	}
	x, err := c.s.o.Anthropic.Count(body)
	if err != nil {
		return err
	}
	caller, req, err := c.openExchange(x)
	if err != nil {
		return err
	}
	if agentID, ok := c.agentNamed(caller.Tenant, req.ModelRef); ok && c.auth.Has(tenancy.RunsCreate) {
		own, _, err := c.findAgent(agentID)
		if err != nil {
			return err
		}
		if req.ModelRef = model.DefaultModelRef; own != nil { // the model of an agent elsewhere isn't known
			req.ModelRef, caller.PolicyID = own.ModelRef, own.PolicyID
		}
	}
	distrustStates(req)
	tokens, err := c.s.o.Models.CountInput(c.ctx(), caller, req)
	if err != nil {
		return err
	}
	c.w.Header().Set(anthropicRequestID, c.requestID)
	return c.reply(http.StatusOK, member{"input_tokens", tokens})
}
