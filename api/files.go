package api

import (
	"context"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/ownership"
)

// uploadMemory is what a node needs for an upload in progress, whatever its size, in bytes.
const uploadMemory = 1 << 20

func (c *call) createFile() error {
	if kind := c.r.Header.Get("Content-Type"); strings.HasPrefix(strings.ToLower(kind), "multipart/") {
		return fault.New(fault.UnsupportedMediaType,
			"Form uploads are not supported; send the raw file as the body, for example with curl --data-binary @FILE.")
	}
	body, err := c.openBody()
	if err != nil {
		return err
	}
	if err := c.hold(uploadMemory); err != nil {
		return err
	}
	f, replayed, index, err := c.s.o.Files.Create(c.ctx(), c.actor(), file.Upload{
		Name: c.query.Get("name"), MediaType: c.r.Header.Get("Content-Type"), Size: c.r.ContentLength, Body: body,
	})
	if err != nil {
		return err
	}
	body.received()
	return c.result(index, nil, c.posted(replayed), member{"file", f})
}

func (c *call) listFiles() error {
	return listSome(c, "files", func(ctx context.Context, r storage.Read, tenantID, cursor string, limit int) ([]file.File, string, uint64, error) {
		return c.s.o.Files.ListOwned(ctx, r, tenantID, c.auth.Owner(), cursor, limit)
	})
}

func (c *call) getFile() error { return getOne(c, "file", "file_id", c.s.o.Files.Get) }

func (c *call) deleteFile() error { return c.deleteOne("file_id", c.s.o.Files.Delete) }

// fileContent sends a file's bytes. Whoever uploaded them may have been anybody, so browsers are told to save them, and neither to guess what
// they are nor to execute them.
func (c *call) fileContent() error {
	name, read, err := c.readOne("file_id")
	if err != nil {
		return err
	}
	f, index, err := c.s.o.Files.Get(c.ctx(), read, c.auth.TenantID, name)
	if err != nil {
		return err
	}
	c.index = index
	if c.r.Method == http.MethodHead {
		c.fileHeaders(f)
		c.w.WriteHeader(http.StatusOK)
		return nil
	}
	rc := http.NewResponseController(c.w)
	err = c.s.o.Files.Content(c.ctx(), f, func(piece []byte) error {
		if !c.wrote {
			c.fileHeaders(f)
		}
		_ = rc.SetWriteDeadline(time.Now().Add(writeTimeout))
		_, err := c.w.Write(piece)
		return err
	})
	if !c.wrote {
		return err
	}
	if err != nil {
		panic(http.ErrAbortHandler) // the reader must not take a part for the whole
	}
	_ = rc.SetWriteDeadline(time.Time{})
	return nil
}

// fileHeaders begins the response with a file's bytes.
func (c *call) fileHeaders(f *file.File) {
	c.outHeaders()
	h := c.w.Header()
	h.Set("Content-Type", f.ContentType())
	h.Set("Content-Length", strconv.FormatInt(f.Bytes, 10))
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": f.Name}))
	h.Set("Content-Security-Policy", "default-src 'none'; sandbox")
	c.wrote, c.status = true, http.StatusOK
}

// checkFileScope refuses a model call with uploaded files if the caller may not read them, because
// the model could repeat their content.
func (c *call) checkFileScope(req *model.ChatRequest) error {
	if c.auth.Has(tenancy.RunsRead) || !req.UsesUploads() {
		return c.checkFileOwners(req.Messages)
	}
	return fault.New(fault.Forbidden, "The credential lacks the scope %s, which is required to use uploaded files in messages.",
		tenancy.RunsRead).With("scope", string(tenancy.RunsRead))
}

// checkFileOwners refuses a member's messages if they name an uploaded file that isn't its own.
func (c *call) checkFileOwners(messages []model.Message) error {
	for i := range messages {
		for _, f := range messages[i].Files {
			if f.Inline() {
				continue
			}
			if err := c.s.guard.Check(c.ctx(), storage.Read{}, c.auth, ownership.File, f.ID); err != nil {
				return err
			}
		}
	}
	return nil
}
