package federation

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
)

// ReceivePiece stores a piece of a file that goes with a run which the calling peer is forwarding.
func (h Handler) ReceivePiece() error {
	runID, err := h.PathID("run_id")
	if err != nil {
		return err
	}
	fileID, err := h.PathID("file_id")
	if err != nil {
		return err
	}
	offset, err := strconv.ParseInt(h.Query.Get("offset"), 10, 64)
	if err != nil || offset < 0 {
		return fault.Invalid("offset",
			"offset must be a non-negative integer: the byte position of the uploaded chunk in the file.")
	}
	body, err := h.OpenBody()
	if err != nil {
		return err
	}
	if err := h.HoldMemory(request.UploadMemory); err != nil {
		return err
	}
	piece, err := h.ReadAll(body, h.Request.ContentLength)
	if err != nil {
		return err
	}
	body.Received()
	received, index, err := h.services.Executor.ReceivePiece(h.Context(), h.sender(), runID, fileID, offset, piece)
	return h.Result(index, err, http.StatusOK, reply.Of("received", received))
}

// SendResult sends a file of a run's output to the peer that has forwarded the run.
func (h Handler) SendResult() error {
	if err := h.checkForwarded(nil); err != nil {
		return err
	}
	runID, read, err := h.ReadOne("run_id")
	if err != nil {
		return err
	}
	r, _, err := h.services.RunQueries.Get(h.Context(), read, h.Auth.TenantID, runID)
	if err != nil {
		return err
	}
	if !r.Status.Final() { // this node may lag behind the node that has streamed the run's end
		if r, _, err = h.services.RunQueries.Get(h.Context(), request.Latest(), h.Auth.TenantID, runID); err != nil {
			return err
		}
	}
	wanted := func(d file.Description) bool { return d.ID == h.Param("file_id") }
	if r.Output == nil || !slices.ContainsFunc(file.Results(runID, r.Output.Artifacts), wanted) {
		return fault.New(fault.NotFound, "The run's output has no such file.")
	}
	return h.runs().FileContent()
}
