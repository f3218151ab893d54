package client

import (
	"context"
	"net/http"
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
}

// GetFileBucket returns the cluster's file bucket, or fault.NotFound.
func (c *Client) GetFileBucket(ctx context.Context) (*FileBucket, error) {
	return get[FileBucket](ctx, c, "file_bucket", "/v1/admin/file-bucket")
}

// PutFileBucket sets the bucket for new files. An access key always needs its SecretKey.
func (c *Client) PutFileBucket(ctx context.Context, s3 BackupS3) (*FileBucket, error) {
	body := map[string]map[string]BackupS3{"file_bucket": {"s3": s3}}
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
