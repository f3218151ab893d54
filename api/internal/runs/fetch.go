package runs

import (
	"context"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent/caller"
	"github.com/nexixai/agentos/agent/run/toolqueue"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
)

// FetchCalls gives a tool worker its calls. The request may wait for a call, until the node drains.
func (h Handler) FetchCalls() error {
	var f toolqueue.Fetch
	if err := h.DecodeObject("fetch", &f); err != nil {
		return err
	}
	allowed, err := h.RecheckIfCurrent()
	if err != nil {
		return err
	}
	var tools []queueTool
	if f.ListTools { // before the fetch, so that a failure loses no calls
		if tools, err = h.queueTools(f.Queue); err != nil {
			return err
		}
	}
	place, err := h.services.Fetches.Begin(h.Auth.TenantID)
	if err != nil {
		return err
	}
	defer place.End()
	defer context.AfterFunc(h.Context(), place.Cancel)()
	got, index, err := h.services.ToolQueue.FetchCalls(place.Context, h.Auth.TenantID, f, allowed)
	if err != nil && h.Context().Err() == nil && place.Context.Err() != nil {
		return fault.New(fault.Unavailable, "This node is stopping; try another node.").
			With("service", "node").After(time.Second)
	}
	if err != nil {
		return err
	}
	fields := append(make([]reply.Field, 0, 4),
		reply.List("calls", got.Calls), reply.List("canceled", got.Canceled))
	if f.Sessions != nil {
		fields = append(fields, reply.List("ended", got.Ended))
	}
	if f.ListTools {
		fields = append(fields, reply.List("tools", tools))
	}
	return h.Result(index, nil, http.StatusOK, fields...)
}

// queueTool is what a worker may know of a tool that it serves.
type queueTool struct {
	ID         string          `json:"tool_id"`
	SendCaller bool            `json:"send_caller,omitempty"`
	Bind       caller.Bindings `json:"bind,omitempty"`
}

// queueTools returns the tenant's tools whose calls go to a queue.
func (h Handler) queueTools(queue string) (tools []queueTool, err error) {
	for cursor := ""; ; {
		page, next, _, err := h.services.Catalog.ListTools(h.Context(), request.Latest(), h.Auth.TenantID, cursor, 0)
		if err != nil {
			return nil, err
		}
		for i := range page {
			if served, ok := tool.ServedBy(&page[i]); ok && served.Queue == queue {
				tools = append(tools, queueTool{ID: page[i].ID, SendCaller: page[i].SendCaller, Bind: page[i].Bind})
			}
		}
		if cursor = next; cursor == "" {
			return tools, nil
		}
	}
}
