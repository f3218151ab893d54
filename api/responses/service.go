package responses

import (
	"cmp"
	"context"
	"strings"

	"github.com/nexixai/agentos/api/internal/models"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/responsestore"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// Policy decides what may be stored of a request. *model.Gateway implements it.
type Policy interface {
	Storable(context.Context, model.Caller, *model.ChatRequest, *model.PolicyOutcome) (*model.ChatRequest, error)
}

// Service implements models.Responses. It is safe for concurrent use.
type Service struct {
	*responsestore.Store
	Policy Policy
}

var _ models.Responses = Service{}

// Decode implements models.Responses.
func (s Service) Decode(ctx context.Context, body *strictjson.Object, call models.ResponseCall) (models.ResponseExchange, error) {
	x := &exchange{service: s, info: call.Info, store: true}
	stored := &history{
		load: func(q responsestore.Query) (responsestore.Content, error) {
			guard := ownership.Guard{ownership.Response: s}
			if err := guard.Check(ctx, storage.Read{}, call.Auth, ownership.Response, q.ID); err != nil {
				return responsestore.Content{}, err
			}
			return s.Load(ctx, q)
		},
		hold: call.Hold, tenantID: call.Auth.TenantID, bound: call.Auth.PolicyContext,
	}
	if x.decode(body, stored); body.Err() != nil {
		return nil, body.Err()
	}
	x.bound = stored.bound
	return x, nil
}

// exchange is one request, and the encoder of its response.
type exchange struct {
	service Service
	info    models.AnswerInfo
	req     model.ChatRequest
	bound   tenancy.PolicyContext
	ignored []string

	stream, store bool
	instructed    bool // the first message has the request's instructions
	previousID    string
	metadata      map[string]string
	tools         []toolOrigin // of req.Tools, in the same order

	output     output
	storeError *fault.Error // why the response wasn't stored, although the client asked for that
}

// Request implements models.Exchange.
func (x *exchange) Request() *model.ChatRequest { return &x.req }

// Ignored implements models.Exchange.
func (x *exchange) Ignored() []string { return x.ignored }

// FieldName implements models.Exchange.
func (*exchange) FieldName(parameter string) string {
	if parameter == "verbosity" {
		return "text.verbosity"
	}
	return strings.Replace(parameter, "reasoning_", "reasoning.", 1)
}

// Streams implements models.Exchange.
func (x *exchange) Streams() bool { return x.stream }

// PolicyContext implements models.ResponseExchange.
func (x *exchange) PolicyContext() tenancy.PolicyContext { return x.bound }

// Stores implements models.ResponseExchange.
func (x *exchange) Stores() bool { return x.store }

// PreviousID implements models.ResponseExchange.
func (x *exchange) PreviousID() string { return x.previousID }

// Save implements models.ResponseExchange.
func (x *exchange) Save(ctx context.Context, caller model.Caller, runID string, r *model.ChatResult) error {
	x.finish(r)
	err := x.save(ctx, caller, runID, r)
	if err != nil {
		x.store, x.storeError = false, fault.Of(err)
	}
	return err
}

func (x *exchange) save(ctx context.Context, caller model.Caller, runID string, r *model.ChatResult) error {
	passed := &r.PolicyOutcome
	if caller.AgentID != "" { // a run's outcome isn't about this request
		passed = nil
	}
	req, err := x.service.Policy.Storable(ctx, caller, &x.req, passed)
	if err != nil {
		return err
	}
	conversation := req.Messages
	if x.instructed { // instructions don't carry over to the next response
		conversation = conversation[1:]
	}
	auth := *caller.Auth
	if auth.PolicyContext, err = auth.PolicyContext.Join(r.RunContext); err != nil {
		return err
	}

	owners := []string{caller.Tenant.UserHash("", cmp.Or(caller.UserID, auth.Principal.ID))}
	if runID != "" {
		owners = append(owners, caller.Tenant.RunHash("", runID))
	}
	return x.service.Put(ctx, &auth, &responsestore.Response{
		Owners:      owners,
		ID:          x.info.ID,
		RetentionMS: caller.Tenant.RunRetentionMS,
		Input:       encodeMessages(conversation),
		Settings:    append(x.appendSettings([]byte{'{'}, req), '}'),
		Output:      append(x.appendResult([]byte{'{'}, resultOf(r)), '}'),
	})
}
