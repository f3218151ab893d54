package api

import (
	"context"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent/run/toolqueue"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/caller"
	"github.com/nexixai/agentos/internal/fault"
)

// resolveBody limits the body of an outcome, in bytes. That of a tool worker may have the images of a whole MCP result.
const resolveBody = 6 << 20

// fetchCalls gives a tool worker its calls. The request may wait for one, until the node drains.
func (c *call) fetchCalls() error {
	var f toolqueue.Fetch
	if err := c.object("fetch", &f); err != nil {
		return err
	}
	allowed, err := c.recheckIfCurrent()
	if err != nil {
		return err
	}
	var tools []queueTool
	if f.ListTools { // before the fetch, so that a failure loses no calls
		if tools, err = c.queueTools(f.Queue); err != nil {
			return err
		}
	}
	place, err := c.s.fetches.begin(c.auth.TenantID)
	if err != nil {
		return err
	}
	defer place.end()
	defer context.AfterFunc(c.ctx(), place.cancel)()
	got, index, err := c.s.o.ToolQueue.FetchCalls(place.ctx, c.auth.TenantID, f, allowed)
	if err != nil && c.ctx().Err() == nil && place.ctx.Err() != nil {
		return fault.New(fault.Unavailable, "This node is stopping; try another node.").With("service", "node").After(time.Second)
	}
	if err != nil {
		return err
	}
	members := append(make([]member, 0, 4), listOf("calls", got.Calls), listOf("canceled", got.Canceled))
	if f.Sessions != nil {
		members = append(members, listOf("ended", got.Ended))
	}
	if f.ListTools {
		members = append(members, listOf("tools", tools))
	}
	return c.result(index, nil, http.StatusOK, members...)
}

// queueTool is what a worker may know of a tool that it serves.
type queueTool struct {
	ID         string          `json:"tool_id"`
	SendCaller bool            `json:"send_caller,omitempty"`
	Bind       caller.Bindings `json:"bind,omitempty"`
}

// queueTools returns the tenant's tools whose calls go to a queue.
func (c *call) queueTools(queue string) (tools []queueTool, err error) {
	for cursor := ""; ; {
		page, next, _, err := c.s.o.Catalog.ListTools(c.ctx(), latest(), c.auth.TenantID, cursor, 0)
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
