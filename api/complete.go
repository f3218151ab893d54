package api

import (
	"github.com/nexixai/agentos/agent/agentmodel"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// chatProducer produces the result of a chat request. If sink isn't nil, it gets the fragments of the
// answer as they arrive; keep-alives may then be written concurrently.
type chatProducer func(sink func(model.Delta) error) (*model.ChatResult, error)

// producerFor returns what answers a chat request, for every model API, and may set headers of the
// response. The caller has to call complete, and then written with the outcome of the response.
func (c *call) producerFor(
	caller model.Caller, req *model.ChatRequest, chain agentmodel.Chain, streamed bool,
) (complete chatProducer, written func(error), err error) {
	distrustStates(req)
	if agentID, ok := c.agentNamed(caller.Tenant, req.ModelRef); ok {
		return c.agentProducer(caller, agentID, req, chain, streamed)
	}
	return c.modelProducer(caller, req), func(error) {}, nil
}

func (c *call) modelProducer(caller model.Caller, req *model.ChatRequest) chatProducer {
	return func(sink func(model.Delta) error) (*model.ChatResult, error) {
		r, err := c.s.o.Models.Chat(c.ctx(), caller, req, sink)
		if fault.Is(err, fault.NotFound) {
			err = c.suggestAgent(req.ModelRef, err)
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
