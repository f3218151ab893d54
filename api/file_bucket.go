package api

import (
	"net/http"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

func (c *call) getFileBucket() error {
	read, err := c.read()
	if err != nil {
		return err
	}
	return c.replyFileBucket(read, http.StatusOK)
}

func (c *call) putFileBucket() error {
	var v struct {
		S3 *backup.S3 `json:"s3"`
	}
	if err := c.object("file_bucket", &v); err != nil {
		return err
	}
	if v.S3 == nil {
		return fault.Invalid("file_bucket.s3", "s3 is required.")
	}
	isNew, index, err := c.s.o.FileBucket.Put(c.ctx(), c.actor(), *v.S3)
	if err != nil {
		return err
	}
	return c.replyFileBucket(storage.Read{MinIndex: index}, created(isNew))
}

func (c *call) deleteFileBucket() error {
	return c.noContent(c.s.o.FileBucket.Delete(c.ctx(), c.actor()))
}

func (c *call) moveFiles() error {
	if err := c.s.o.Files.Move(c.ctx()); err != nil {
		return err
	}
	return c.replyFileBucket(storage.Read{}, http.StatusOK)
}

func (c *call) replyFileBucket(read storage.Read, status int) error {
	v, index, err := c.s.o.Files.BucketStatus(c.ctx(), read)
	if err != nil {
		return err
	}
	c.edition(v.UpdatedAt)
	return c.result(index, nil, status, member{"file_bucket", v})
}
