package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// FileBucket is the S3-compatible storage in which a cluster keeps the bytes of files.
type FileBucket struct {
	S3 BackupS3 `json:"s3"`
	// Folder follows the prefix in the names of the cluster's objects.
	Folder string `json:"folder"`
	// Files and Bytes count what is in the bucket, and EmbeddedFiles what the members still store.
	Files             int       `json:"files"`
	Bytes             int64     `json:"bytes"`
	EmbeddedFiles     int       `json:"embedded_files"`
	UnfinishedUploads int       `json:"unfinished_uploads"`
	PendingDeletions  int       `json:"pending_deletions"`
	CreatedAt         time.Time `json:"created_at"`
	UpdatedAt         time.Time `json:"updated_at"`
	// GracePeriodSeconds is how long the objects of deleted files stay. ReclaimableBytes is their size.
	GracePeriodSeconds int64 `json:"grace_period_seconds"`
	ReclaimableBytes   int64 `json:"reclaimable_bytes"`
	// RemovalSuspended says that another copy of the cluster may use the bucket. A put ends that.
	RemovalSuspended bool `json:"removal_suspended"`
	// MoreToPrune is set only by PruneFileBucket.
	MoreToPrune bool `json:"more_to_prune,omitempty"`
}

// GetFileBucket returns the cluster's file bucket, or fault.NotFound.
func (c *Client) GetFileBucket(ctx context.Context) (*FileBucket, error) {
	return get[FileBucket](ctx, c, "file_bucket", "/v1/admin/file-bucket")
}

// FileBucketSettings are the settings of a FileBucket.
type FileBucketSettings struct {
	S3 BackupS3 `json:"s3"`
	// GracePeriodSeconds is 0 to keep the current period.
	GracePeriodSeconds int64 `json:"grace_period_seconds,omitempty"`
}

// PutFileBucketSettings sets the bucket for new files. An access key always needs its SecretKey.
func (c *Client) PutFileBucketSettings(ctx context.Context, v FileBucketSettings) (*FileBucket, error) {
	body := map[string]FileBucketSettings{"file_bucket": v}
	return change[FileBucket](ctx, c, http.MethodPut, "file_bucket", "/v1/admin/file-bucket", body)
}

// DeleteFileBucket makes the members store new files again. It fails while the bucket holds files.
func (c *Client) DeleteFileBucket(ctx context.Context) error {
	return c.remove(ctx, "/v1/admin/file-bucket")
}

// MoveFiles moves files to the bucket for about ten seconds. Repeat it until EmbeddedFiles is 0.
func (c *Client) MoveFiles(ctx context.Context) (*FileBucket, error) {
	r := Request{Method: http.MethodPost, Path: "/v1/admin/file-bucket:move", Slow: true}
	return request[FileBucket](ctx, c, r, "file_bucket")
}

// AbandonFileBucket is like DeleteFileBucket, but leaves the objects of deleted files in the bucket.
func (c *Client) AbandonFileBucket(ctx context.Context) error {
	query := url.Values{"abandon": {"true"}}
	_, err := c.Do(ctx, Request{Method: http.MethodDelete, Path: "/v1/admin/file-bucket", Query: query})
	return err
}

// PruneFileBucket removes the objects of files that were deleted at least olderThan ago. Repeat it
// while MoreToPrune is set.
func (c *Client) PruneFileBucket(ctx context.Context, olderThan time.Duration) (*FileBucket, error) {
	body := map[string]int64{"older_than_seconds": int64(olderThan.Seconds())}
	r := Request{Method: http.MethodPost, Path: "/v1/admin/file-bucket:prune", Body: body, Slow: true}
	return request[FileBucket](ctx, c, r, "file_bucket")
}
