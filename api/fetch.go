package api

import (
	"context"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent/run/toolqueue"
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
	allowed, err := c.againIfCurrent()
	if err != nil {
		return err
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
	calls, canceled := listOf("calls", got.Calls), listOf("canceled", got.Canceled)
	if f.Sessions != nil {
		return c.result(index, nil, http.StatusOK, calls, canceled, listOf("ended", got.Ended))
	}
	return c.result(index, nil, http.StatusOK, calls, canceled)
}
