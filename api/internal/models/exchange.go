package models

import (
	"net/http"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
)

// Exchange is one chat request in a client's wire format, and the encoder of its response. It is
// used for one response, and isn't safe for concurrent use.
type Exchange interface {
	// Request returns the request in the gateway's form.
	Request() *model.ChatRequest
	// Ignored returns the paths of the body's fields that were dropped.
	Ignored() []string
	// FieldName returns the format's name for a parameter in model.RouteTaken.Ignored.
	FieldName(parameter string) string
	// Streams reports whether the response is to be streamed.
	Streams() bool
	// Whole returns the body of a response that isn't streamed.
	Whole(r *model.ChatResult, a AnswerInfo) []byte

	// First returns the server-sent events that begin a stream. It precedes the four methods below.
	First(a AnswerInfo) []byte
	// Delta returns the events for one fragment of the answer, if any.
	Delta(d model.Delta) []byte
	// KeepAlive returns what is sent while the model is silent.
	KeepAlive() []byte
	// Last returns the events that end a successful stream.
	Last(r *model.ChatResult, a AnswerInfo) []byte
	// Failed returns the events that end a stream that has failed after it began.
	Failed(f reply.Failure, a AnswerInfo) []byte
}

// AnswerInfo holds the fields of a response that don't come from the gateway.
type AnswerInfo struct {
	ID            string
	Created       time.Time
	CorrelationID string
	TenantID      string
	UserAgent     string
	// Input has the counts of a stream's input, if the counts are known when the stream begins.
	Input *model.Usage
}

// answerInfo returns the fields of a new response, whose id begins with prefix.
func (h Handler) answerInfo(prefix string) AnswerInfo {
	return AnswerInfo{
		ID: prefix + id.New(""), Created: time.Now(), CorrelationID: h.CorrelationID, TenantID: h.Auth.TenantID,
		UserAgent: h.Request.UserAgent(),
	}
}

// saveResult stores a result before the client gets its last bytes. An error fails the response.
type saveResult func(*model.ChatResult) error

// openExchange returns the caller and the request of x, unless the caller may not use the request's files.
func (h Handler) openExchange(x Exchange) (model.Caller, *model.ChatRequest, error) {
	h.Ignored, h.FieldName = x.Ignored(), x.FieldName
	caller, err := h.ModelCaller()
	if err != nil {
		return caller, nil, err
	}
	req := x.Request()
	return caller, req, h.checkFileScope(req)
}

// serveExchange responds to x, whole or as a stream. All chat routes in a client's wire format end
// here. save may be nil, and is never called concurrently with a method of x.
func (h Handler) serveExchange(x Exchange, info AnswerInfo, save saveResult) (err error) {
	caller, req, err := h.openExchange(x)
	if err != nil {
		return err
	}
	h.defaultRequestID(&req.RequestID)
	h.passThrough(req)
	complete, written, err := h.producerFor(caller, req, chainOf(x, info), x.Streams())
	if err != nil {
		return err
	}
	defer func() { written(err) }()
	if x.Streams() {
		stream := h.newChatStream(x, info, save)
		defer stream.close()
		return stream.end(complete(stream.delta))
	}
	r, err := complete(nil)
	if err == nil && save != nil {
		err = save(r)
	}
	if err != nil {
		return err
	}
	h.setRouteHeaders(r.Route, r.PolicyOutcome)
	h.ignoreParameters(r.Route.Ignored)
	return h.ReplyRaw(http.StatusOK, "application/json", x.Whole(r, info))
}

// ignoreParameters adds the parameters that the model didn't get to the ignored fields.
func (h Handler) ignoreParameters(parameters []string) {
	for _, parameter := range parameters {
		if h.FieldName != nil {
			parameter = h.FieldName(parameter)
		}
		h.Ignored = append(h.Ignored, parameter)
	}
}
