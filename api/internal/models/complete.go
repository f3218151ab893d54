package models

import (
	"github.com/nexixai/agentos/agent/agentmodel"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// chatProducer produces the result of a chat request. If sink isn't nil, sink gets the fragments of the
// answer as they arrive; keep-alives may then be written concurrently.
type chatProducer func(sink func(model.Delta) error) (*model.ChatResult, error)

// producerFor returns the producer that answers a chat request, for every model API, and may set
// headers of the response. The caller has to call complete, and then written with the outcome of the
// response.
func (h Handler) producerFor(
	caller model.Caller, req *model.ChatRequest, chain agentmodel.Chain, streamed bool,
) (complete chatProducer, written func(error), err error) {
	distrustStates(req)
	if agentID, ok := h.agentNamed(caller.Tenant, req.ModelRef); ok {
		return h.agentProducer(caller, agentID, req, chain, streamed)
	}
	return h.modelProducer(caller, req), func(error) {}, nil
}

func (h Handler) modelProducer(caller model.Caller, req *model.ChatRequest) chatProducer {
	return func(sink func(model.Delta) error) (*model.ChatResult, error) {
		r, err := h.services.Models.Chat(h.Context(), caller, req, sink)
		if fault.Is(err, fault.NotFound) {
			err = h.suggestAgent(req.ModelRef, err)
		}
		return r, err
	}
}

// distrustStates makes policy scan the vendor states in a client's request.
func distrustStates(req *model.ChatRequest) {
	for i := range req.Messages {
		if v := req.Messages[i].Vendor; v != nil {
			v.Untrusted = true
		}
	}
}
