package api

import (
	"net/http"
	"time"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

const maxGraceSeconds = 365 * 24 * 60 * 60

func (c *call) getFileBucket() error {
	read, err := c.read()
	if err != nil {
		return err
	}
	return c.replyFileBucket(read, http.StatusOK)
}

func (c *call) putFileBucket() error {
	var v struct {
		S3           *backup.S3 `json:"s3"`
		GraceSeconds *int64     `json:"grace_period_seconds"`
	}
	if err := c.object("file_bucket", &v); err != nil {
		return err
	}
	if v.S3 == nil {
		return fault.Invalid("file_bucket.s3", "file_bucket.s3 is required.")
	}
	var grace time.Duration
	if n := v.GraceSeconds; n != nil {
		if *n < 1 || *n > maxGraceSeconds {
			return fault.Invalid("file_bucket.grace_period_seconds", "grace_period_seconds must be from 1 to %d.", maxGraceSeconds)
		}
		grace = time.Duration(*n) * time.Second
	}
	isNew, index, err := c.s.o.FileBucket.Put(c.ctx(), c.actor(), *v.S3, grace)
	if err != nil {
		return err
	}
	return c.replyFileBucket(storage.Read{MinIndex: index}, created(isNew))
}

func (c *call) deleteFileBucket() error {
	abandon, err := c.flag("abandon")
	if err != nil {
		return err
	}
	return c.noContent(c.s.o.FileBucket.Delete(c.ctx(), c.actor(), abandon))
}

func (c *call) pruneFileBucket() error {
	var body struct {
		Seconds *int64 `json:"older_than_seconds"`
	}
	if err := c.body(&body); err != nil {
		return err
	}
	if n := body.Seconds; n == nil || *n < 0 || *n > maxGraceSeconds {
		return fault.Invalid("older_than_seconds", "older_than_seconds must be from 0 to %d.", maxGraceSeconds)
	}
	more, err := c.s.o.FileBucket.Prune(c.ctx(), c.actor(), time.Duration(*body.Seconds)*time.Second)
	if err != nil {
		return err
	}
	v, index, err := c.s.o.Files.BucketStatus(c.ctx(), storage.Read{})
	v.MoreToPrune = more
	return c.result(index, err, http.StatusOK, member{"file_bucket", v})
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
