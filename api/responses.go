package api

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"go.uber.org/zap"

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
	// Hold reserves memory until the request has been answered, or returns fault.RateLimited.
	Hold func(bytes int64) error
}

// ResponseExchange is an Exchange whose response may be stored.
type ResponseExchange interface {
	Exchange
	// PolicyContext returns the caller's, joined with those of the responses that the request continues.
	PolicyContext() tenancy.PolicyContext
	// Stores reports whether the response is to be stored.
	Stores() bool
	// PreviousID returns the id of the response that the request continues, or "".
	PreviousID() string
	// Save stores the response. If it fails, the response says so, and can still be sent.
	Save(ctx context.Context, caller model.Caller, r *model.ChatResult) error
}

const responsesPath = "/v1/responses"

func (c *call) createResponse() error {
	body, err := c.scanBody()
	if err != nil {
		return err
	}
	info := c.answerInfo("resp_")
	x, err := c.s.o.Responses.Decode(c.ctx(), body, ResponseCall{Auth: c.auth, Info: info, Hold: c.holdStored()})
	if err != nil {
		return err
	}
	bound := *c.auth
	bound.PolicyContext = x.PolicyContext()
	c.auth = &bound
	if !x.Stores() {
		return c.serveExchange(x, info, nil)
	}
	caller, err := c.storingCaller(x.Request().ModelRef)
	if err != nil {
		return err
	}
	return c.serveExchange(x, info, func(r *model.ChatResult) error {
		c.saveResponse(x, caller, r)
		return nil
	})
}

// storingCaller returns the caller under whose ruleset and retention a response is stored. Those of
// an agent that answers win over the tenant's, as they do for its run.
func (c *call) storingCaller(modelRef string) (model.Caller, error) {
	caller, err := c.caller()
	if err != nil {
		return caller, err
	}
	agentID, ok := c.agentNamed(caller.Tenant, modelRef)
	if !ok {
		return caller, nil
	}
	caller.AgentID = agentID
	own, _, err := c.s.o.Catalog.GetAgent(c.ctx(), storage.Read{}, c.auth.TenantID, agentID)
	switch {
	case fault.Is(err, fault.NotFound): // a partner's, or none
		own = nil
	case err != nil:
		return caller, err
	default:
		caller.PolicyID = own.PolicyID
	}

	tenant := *caller.Tenant
	tenant.RunRetentionMS, err = c.runRetention(caller.Tenant, agentID, own)
	caller.Tenant = &tenant
	return caller, err
}

// saveResponse stores a response if it can. The answer has been paid for, and clients ask for
// storage by default, so a failure doesn't fail the call.
func (c *call) saveResponse(x ResponseExchange, caller model.Caller, r *model.ChatResult) {
	err := x.Save(c.ctx(), caller, r)
	if err == nil {
		return
	}
	c.ignored = append([]string{"store"}, c.ignored...)
	if fault.Is(err, fault.Internal) && c.ctx().Err() == nil {
		c.s.log.Error("failed to store model response for later retrieval through the Responses API",
			zap.String("tenant_id", c.auth.TenantID),
			zap.String("correlation_id", c.correlationID), zap.Error(err))
	}
}

func (c *call) getResponse() error {
	responseID, read, err := c.readOne("response_id")
	if err != nil {
		return err
	}
	if c.query.Get("stream") == "true" {
		return fault.Invalid("stream",
			"Streaming is not supported when retrieving a stored model response; omit the stream parameter.")
	}
	body, index, err := c.s.o.Responses.Get(c.ctx(), read, c.auth.TenantID, responseID, c.holdStored())
	return c.result(index, err, http.StatusOK, member{"", json.RawMessage(body)})
}

func (c *call) deleteResponse() error {
	responseID, err := c.ident("response_id")
	if err != nil {
		return err
	}
	index, err := c.s.o.Responses.Delete(c.ctx(), c.actor(), responseID)
	return c.result(index, err, http.StatusOK, member{"id", responseID}, member{"object", "response"}, member{"deleted", true})
}

// longestRetryWait is the longest wait after which a client library should repeat a call by itself.
const longestRetryWait = time.Minute

// responsesStatus adapts an error of POST /v1/responses to its clients, and returns the status.
// They decide by the status whether to repeat a call: Codex repeats 403, and all repeat 409 and 5xx.
func (c *call) responsesStatus(b *errorBody, f *fault.Error, status int) int {
	if c.served.Template != responsesPath {
		return status
	}
	if b.Details["reason"] == fault.ContextLengthExceeded {
		b.Code = fault.ContextLengthExceeded
	}
	waitsLong := f.RetryAfter > longestRetryWait || b.Code == fault.QuotaExceeded && f.RetryAfter == 0
	c.w.Header().Set("X-Should-Retry", strconv.FormatBool(b.Retryable && !waitsLong))
	if b.Retryable || b.Code != fault.PolicyBlocked && status != http.StatusConflict && status < 500 {
		return status
	}
	b.Type = openAIType(fault.InvalidRequest)
	return http.StatusBadRequest
}
