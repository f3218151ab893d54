package api

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/fault"
)

// receivePiece stores a piece of a file that goes with a run which the calling peer is forwarding.
func (c *call) receivePiece() error {
	runID, err := c.ident("run_id")
	if err != nil {
		return err
	}
	fileID, err := c.ident("file_id")
	if err != nil {
		return err
	}
	offset, err := strconv.ParseInt(c.query.Get("offset"), 10, 64)
	if err != nil || offset < 0 {
		return fault.Invalid("offset", "offset must be a non-negative integer: the byte position of the uploaded chunk in the file.")
	}
	body, err := c.openBody()
	if err != nil {
		return err
	}
	if err := c.hold(uploadMemory); err != nil {
		return err
	}
	piece, err := c.readAll(body, c.r.ContentLength)
	if err != nil {
		return err
	}
	body.received()
	received, index, err := c.s.o.Executor.ReceivePiece(c.ctx(), c.sender(), runID, fileID, offset, piece)
	return c.result(index, err, http.StatusOK, member{"received", received})
}

// sendResult sends a file of a run's output to the peer that has forwarded the run.
func (c *call) sendResult() error {
	if err := c.checkForwarded(nil); err != nil {
		return err
	}
	runID, read, err := c.readOne("run_id")
	if err != nil {
		return err
	}
	r, _, err := c.s.o.RunQueries.Get(c.ctx(), read, c.auth.TenantID, runID)
	if err != nil {
		return err
	}
	if !r.Status.Final() { // this node may lag behind the one that has streamed the run's end
		if r, _, err = c.s.o.RunQueries.Get(c.ctx(), latest(), c.auth.TenantID, runID); err != nil {
			return err
		}
	}
	wanted := func(d file.Description) bool { return d.ID == c.param("file_id") }
	if r.Output == nil || !slices.ContainsFunc(file.Results(runID, r.Output.Artifacts), wanted) {
		return fault.New(fault.NotFound, "The run's output has no such file.")
	}
	return c.fileContent()
}
