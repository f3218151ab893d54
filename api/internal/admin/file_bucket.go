package admin

import (
	"net/http"
	"time"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

const maxGraceSeconds = 365 * 24 * 60 * 60

// GetFileBucket responds with the settings and the status of the bucket for files.
func (h Handler) GetFileBucket() error {
	read, err := h.ReadOptions()
	if err != nil {
		return err
	}
	return h.replyFileBucket(read, http.StatusOK)
}

// PutFileBucket creates or updates the settings of the bucket for files.
func (h Handler) PutFileBucket() error {
	var v struct {
		S3           *backup.S3 `json:"s3"`
		GraceSeconds *int64     `json:"grace_period_seconds"`
	}
	if err := h.DecodeObject("file_bucket", &v); err != nil {
		return err
	}
	if v.S3 == nil {
		return fault.Invalid("file_bucket.s3", "file_bucket.s3 is required.")
	}
	var grace time.Duration
	if n := v.GraceSeconds; n != nil {
		if *n < 1 || *n > maxGraceSeconds {
			return fault.Invalid("file_bucket.grace_period_seconds",
				"grace_period_seconds must be from 1 to %d.", maxGraceSeconds)
		}
		grace = time.Duration(*n) * time.Second
	}
	isNew, index, err := h.services.FileBucket.Put(h.Context(), h.Actor(), *v.S3, grace)
	if err != nil {
		return err
	}
	return h.replyFileBucket(storage.Read{MinIndex: index}, reply.Created(isNew))
}

// DeleteFileBucket removes the settings of the bucket for files, unless the bucket still holds
// files.
func (h Handler) DeleteFileBucket() error {
	abandon, err := h.Flag("abandon")
	if err != nil {
		return err
	}
	return h.NoContent(h.services.FileBucket.Delete(h.Context(), h.Actor(), abandon))
}

// PruneFileBucket removes the objects of some files that were deleted at least the given time ago.
func (h Handler) PruneFileBucket() error {
	var body struct {
		Seconds *int64 `json:"older_than_seconds"`
	}
	if err := h.DecodeBody(&body); err != nil {
		return err
	}
	if n := body.Seconds; n == nil || *n < 0 || *n > maxGraceSeconds {
		return fault.Invalid("older_than_seconds", "older_than_seconds must be from 0 to %d.", maxGraceSeconds)
	}
	more, err := h.services.FileBucket.Prune(h.Context(), h.Actor(), time.Duration(*body.Seconds)*time.Second)
	if err != nil {
		return err
	}
	v, index, err := h.services.Files.BucketStatus(h.Context(), storage.Read{})
	v.MoreToPrune = more
	return h.Result(index, err, http.StatusOK, reply.Of("file_bucket", v))
}

// MoveFiles moves some files from the store to the bucket, and responds with the bucket's status.
func (h Handler) MoveFiles() error {
	if err := h.services.Files.Move(h.Context()); err != nil {
		return err
	}
	return h.replyFileBucket(storage.Read{}, http.StatusOK)
}

func (h Handler) replyFileBucket(read storage.Read, status int) error {
	v, index, err := h.services.Files.BucketStatus(h.Context(), read)
	if err != nil {
		return err
	}
	h.SetEdition(v.UpdatedAt)
	return h.Result(index, nil, status, reply.Of("file_bucket", v))
}
