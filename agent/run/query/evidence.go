package query

import (
	"encoding/json"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/outputlimit"
)

// Audience is the buyers for whom a failure marks an offer.
type Audience int

// The audiences of a failure.
const (
	Nobody Audience = iota
	// ItsBuyer is the tenant that has sent the run. It is the audience of what an input may have caused.
	ItsBuyer
	AllBuyers
)

// Purchase names an agent, and a buyer that uses it through a peering.
type Purchase struct{ TenantID, AgentID, PeeringID, BuyerID string }

// Among reports whether the buyer is in the audience of a failure. origin has sent the failed run, and is
// nil for one of the seller's own.
func (p Purchase) Among(a Audience, origin *run.Origin) bool {
	if a != ItsBuyer {
		return a == AllBuyers
	}
	return origin != nil && origin.PeeringID == p.PeeringID && origin.BuyerID() == p.BuyerID
}

// Evidence is what the end of a model call, a tool call or a run says about the health of an offer.
type Evidence struct {
	// Error is nil after a success.
	Error  *payload.Error
	ToolID string
	// Marks says for whom this failure alone marks the offer. That of a model does so only while its
	// backend has answered no call since the node started.
	Marks Audience
	// OfModel says that the failure is worth a probe of the model.
	OfModel bool
	// Unanswered says that the failure counts towards a buyer's runs that the model hasn't answered.
	Unanswered bool
}

// Circumstances are what Evidence depends on beside an event.
type Circumstances struct {
	// PassedOn says that a supplier executes the run.
	PassedOn bool
	// Ending says that the run had been canceled by the time of the event, or had reached its deadline.
	Ending bool
}

// ending has the fields of model.completed, tool.call.completed and run.failed that Evidence depends on.
type ending struct {
	Error *payload.Error `json:"error"`

	RetryInMS *int64    `json:"retry_in_ms"`
	Route     *struct{} `json:"route"`
	Lost      bool      `json:"lost"`

	ToolID     string `json:"tool_id"`
	DurationMS int64  `json:"duration_ms"`

	Unreachable bool `json:"unreachable"`
}

// EvidenceOf returns the evidence in an event's payload.
func EvidenceOf(t event.Type, body []byte, c Circumstances) Evidence {
	var end ending
	_ = json.Unmarshal(body, &end) // a supplier's fields that can't be decoded count as absent

	found := Evidence{Error: end.Error, ToolID: end.ToolID}
	switch {
	case end.Error == nil:
	case t == event.RunFailed:
		supplierDown := c.PassedOn && end.Error.Code == fault.Unavailable
		if end.Unreachable || supplierDown {
			found.Marks = ItsBuyer
		}
	case c.PassedOn:
	case t == event.ModelCompleted:
		end.judgeModel(&found)
	case t == event.ToolCallCompleted:
		found.Marks = end.audienceOfTool(c)
	}
	return found
}

func (end *ending) judgeModel(found *Evidence) {
	e := end.Error
	reason := e.Details["reason"]

	ofCaller := e.Cause() != "" || event.CallersLimit(e.Details) || e.Code == fault.Conflict
	noPause := end.RetryInMS != nil && *end.RetryInMS == 0
	repeatedAtOnce := noPause && e.Code != fault.RateLimited // as at another member; a limited call is queued
	ofNode := end.Lost || repeatedAtOnce || reason == outputlimit.ReasonDiscarded
	if ofCaller || ofNode {
		return
	}

	called := end.Route != nil
	silentOrDown := e.Code == fault.Unavailable || e.Code == fault.Timeout
	backendFailed := called && silentOrDown

	found.OfModel = !e.RunTimedOut()
	found.Unanswered = backendFailed || e.Code == fault.RateLimited

	switch {
	case !called || e.Code != fault.Unavailable:
	case reason == "key" || reason == "credit":
		found.Marks = AllBuyers
	default:
		found.Marks = ItsBuyer
	}
}

func (end *ending) audienceOfTool(c Circumstances) Audience {
	e := end.Error

	switch {
	case !e.OfTool() || end.toolStoppedByNode():
		return Nobody
	case e.Undelivered() && e.Code != fault.RateLimited: // a limit may be that of one buyer
		return AllBuyers
	case c.Ending: // the call was stopped
		return Nobody
	}
	return ItsBuyer
}

// toolStoppedByNode reports whether the node has ended a tool call itself, because its worker has stopped or
// the run has moved. Such an error names the worker or the tool's id, and no server.
func (end *ending) toolStoppedByNode() bool {
	service := end.Error.Details["service"]

	lostWorker := service == payload.ServiceWorker && end.DurationMS == 0 // a server may have that name too
	return lostWorker || service == end.ToolID
}
