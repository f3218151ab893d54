package runs

import (
	"context"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// CreateFile stores the request's body as a file.
func (h Handler) CreateFile() error {
	if kind := h.Request.Header.Get("Content-Type"); strings.HasPrefix(strings.ToLower(kind), "multipart/") {
		return fault.New(fault.UnsupportedMediaType,
			"Form uploads are not supported; send the raw file as the body, for example with curl --data-binary @FILE.")
	}
	body, err := h.OpenBody()
	if err != nil {
		return err
	}
	if err := h.HoldMemory(request.UploadMemory); err != nil {
		return err
	}
	f, replayed, index, err := h.services.Files.Create(h.Context(), h.Actor(), file.Upload{
		Name: h.Query.Get("name"), MediaType: h.Request.Header.Get("Content-Type"),
		Size: h.Request.ContentLength, Body: body,
	})
	if err != nil {
		return err
	}
	body.Received()
	return h.Result(index, nil, h.Posted(replayed), reply.Of("file", f))
}

// ListFiles responds with a page of the files that the caller may see.
func (h Handler) ListFiles() error {
	list := func(
		ctx context.Context, r storage.Read, tenantID, cursor string, limit int,
	) ([]file.File, string, uint64, error) {
		return h.services.Files.ListOwned(ctx, r, tenantID, h.Auth.Owner(), cursor, limit)
	}
	return request.ListPage(h.Call, "files", list)
}

// GetFile responds with the metadata of a file.
func (h Handler) GetFile() error {
	return request.GetOne(h.Call, "file", "file_id", h.services.Files.Get)
}

// DeleteFile deletes a file.
func (h Handler) DeleteFile() error { return h.DeleteOne("file_id", h.services.Files.Delete) }

// FileContent sends a file's bytes. Anybody may have uploaded the file, so browsers are told to
// save it, and neither to guess its type nor to execute it.
func (h Handler) FileContent() error {
	name, read, err := h.ReadOne("file_id")
	if err != nil {
		return err
	}
	f, index, err := h.services.Files.Get(h.Context(), read, h.Auth.TenantID, name)
	if err != nil {
		return err
	}
	h.Index = index
	if h.Request.Method == http.MethodHead {
		h.fileHeaders(f)
		h.Writer.WriteHeader(http.StatusOK)
		return nil
	}
	if err := h.HoldTotal(min(f.Bytes, bucket.PieceBytes)); err != nil {
		return err
	}

	rc := http.NewResponseController(h.Writer)
	err = h.services.Files.Content(h.Context(), f, func(piece []byte) error {
		if !h.Wrote {
			h.fileHeaders(f)
		}
		_ = rc.SetWriteDeadline(time.Now().Add(request.WriteTimeout))
		_, err := h.Writer.Write(piece)
		return err
	})
	if !h.Wrote {
		return err
	}
	if err != nil {
		panic(http.ErrAbortHandler) // the reader must not take a part for the whole
	}
	_ = rc.SetWriteDeadline(time.Time{})
	return nil
}

// fileHeaders sets the headers of a response that has a file's bytes.
func (h Handler) fileHeaders(f *file.File) {
	h.SetStandardHeaders()
	header := h.Writer.Header()
	header.Set("Content-Type", f.ContentType())
	header.Set("Content-Length", strconv.FormatInt(f.Bytes, 10))
	header.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": f.Name}))
	header.Set("Content-Security-Policy", "default-src 'none'; sandbox")
	h.Wrote, h.Status = true, http.StatusOK
}
