package models

import (
	"context"
	"encoding/json"
	"net/http"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// Responses converts OpenAI's Responses format, and keeps stored responses. Package api/responses
// implements it.
type Responses interface {
	ownership.Owners
	// Decode reads the body of POST /v1/responses, and the stored responses that it refers to.
	Decode(ctx context.Context, body *strictjson.Object, call ResponseCall) (ResponseExchange, error)
	// Get returns a stored response as JSON, or fault.NotFound. hold is like ResponseCall.Hold.
	Get(
		ctx context.Context, r storage.Read, tenantID, responseID string, hold func(bytes int64) error,
	) (body []byte, index uint64, err error)
	// Delete deletes a stored response, or returns fault.NotFound.
	Delete(ctx context.Context, by tenancy.Actor, responseID string) (index uint64, err error)
}

// ResponseCall describes the request that creates a response.
type ResponseCall struct {
	Auth *tenancy.Auth
	Info AnswerInfo
	// Hold reserves memory until the response has been sent, or returns fault.RateLimited.
	Hold func(bytes int64) error
}

// ResponseExchange is an Exchange whose response may be stored.
type ResponseExchange interface {
	Exchange
	// PolicyContext returns the caller's policy context, joined with the contexts of the responses
	// that the request continues.
	PolicyContext() tenancy.PolicyContext
	// Stores reports whether the response is to be stored.
	Stores() bool
	// PreviousID returns the id of the response that the request continues, or "".
	PreviousID() string
	// Save stores the response. If saving fails, the response says so, and can still be sent.
	Save(ctx context.Context, caller model.Caller, runID string, r *model.ChatResult) error
}

// CreateResponse serves a chat request in OpenAI's Responses format, and stores the response if the
// request asks for storage.
func (h Handler) CreateResponse() error {
	body, err := h.ScanBody()
	if err != nil {
		return err
	}
	info := h.answerInfo("resp_")
	call := ResponseCall{Auth: h.Auth, Info: info, Hold: h.HoldStored()}
	x, err := h.services.Responses.Decode(h.Context(), body, call)
	if err != nil {
		return err
	}
	bound := *h.Auth
	bound.PolicyContext = x.PolicyContext()
	h.Auth = &bound
	if !x.Stores() {
		return h.serveExchange(x, info, nil)
	}
	caller, err := h.storingCaller(x.Request().ModelRef)
	if err != nil {
		return err
	}
	return h.serveExchange(x, info, func(r *model.ChatResult) error {
		h.saveResponse(x, caller, r)
		return nil
	})
}

// storingCaller returns the caller under whose ruleset and retention a response is stored. If an
// agent answers, its ruleset and retention win over the tenant's, as they do for the agent's run.
func (h Handler) storingCaller(modelRef string) (model.Caller, error) {
	caller, err := h.ModelCaller()
	if err != nil {
		return caller, err
	}
	agentID, ok := h.agentNamed(caller.Tenant, modelRef)
	if !ok {
		return caller, nil
	}
	caller.AgentID = agentID
	own, _, err := h.services.Catalog.GetAgent(h.Context(), storage.Read{}, h.Auth.TenantID, agentID)
	switch {
	case fault.Is(err, fault.NotFound): // a partner's agent, or no agent
		own = nil
	case err != nil:
		return caller, err
	default:
		caller.PolicyID = own.PolicyID
	}

	tenant := *caller.Tenant
	tenant.RunRetentionMS, err = h.runRetention(caller.Tenant, agentID, own)
	caller.Tenant = &tenant
	return caller, err
}

// saveResponse stores a response if it can. The answer has been paid for, and clients ask for
// storage by default, so a failure doesn't fail the call.
func (h Handler) saveResponse(x ResponseExchange, caller model.Caller, r *model.ChatResult) {
	err := x.Save(h.Context(), caller, h.Writer.Header().Get(runHeader), r)
	if err == nil {
		return
	}
	h.Ignored = append([]string{"store"}, h.Ignored...)
	if fault.Is(err, fault.Internal) && h.Context().Err() == nil {
		h.Log.Error("failed to store model response for later retrieval through the Responses API",
			zap.String("tenant_id", h.Auth.TenantID),
			zap.String("correlation_id", h.CorrelationID), zap.Error(err))
	}
}

// GetResponse responds with the stored response that the path names.
func (h Handler) GetResponse() error {
	responseID, read, err := h.ReadOne("response_id")
	if err != nil {
		return err
	}
	if h.Query.Get("stream") == "true" {
		return fault.Invalid("stream",
			"Streaming is not supported when retrieving a stored model response; omit the stream parameter.")
	}
	body, index, err := h.services.Responses.Get(h.Context(), read, h.Auth.TenantID, responseID, h.HoldStored())
	return h.Result(index, err, http.StatusOK, reply.Inline(json.RawMessage(body)))
}

// DeleteResponse deletes the stored response that the path names.
func (h Handler) DeleteResponse() error {
	responseID, err := h.PathID("response_id")
	if err != nil {
		return err
	}
	index, err := h.services.Responses.Delete(h.Context(), h.Actor(), responseID)
	return h.Result(index, err, http.StatusOK,
		reply.Of("id", responseID), reply.Of("object", "response"), reply.Of("deleted", true))
}
