package api

import (
	"net/http"
	"strconv"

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
		return fault.Invalid("offset", "offset is the number of bytes of the file before this piece.")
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
