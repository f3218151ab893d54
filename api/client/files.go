package client

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"time"
)

// File is an uploaded file, which messages refer to by its id.
type File struct {
	ID        string    `json:"file_id"`
	TenantID  string    `json:"tenant_id"`
	Name      string    `json:"name"`
	MediaType string    `json:"media_type"`
	Charset   string    `json:"charset,omitempty"` // of a text that isn't in UTF-8 or marked as UTF-16
	Bytes     int64     `json:"bytes"`
	SHA256    string    `json:"sha256"`     // in hexadecimal digits
	ExpiresAt time.Time `json:"expires_at"` // moves with each use
	// PrincipalID is the tenant member that owns the file, or "".
	PrincipalID string `json:"principal_id,omitempty"`
}

// Files lists the tenant's files, the oldest first.
func (c *Client) Files() *List[File] {
	return &List[File]{c: c, path: "/v1/files", query: url.Values{}, plural: "files"}
}

// GetFile returns what is known of one file.
func (c *Client) GetFile(ctx context.Context, fileID string) (*File, error) {
	return get[File](ctx, c, "file", "/v1/files/{file_id}", fileID)
}

// CreateFile uploads a file, of up to 16 MiB. Unless the call has an idempotency key, one is made of the name and the content, so that the same
// file is uploaded only once.
func (c *Client) CreateFile(ctx context.Context, name string, content []byte) (*File, error) {
	return c.CreateFileAs(ctx, name, "", content)
}

// CreateFileAs is CreateFile with a declared media type, such as "text/csv; charset=windows-1251".
func (c *Client) CreateFileAs(ctx context.Context, name, mediaType string, content []byte) (*File, error) {
	if c.call.IdempotencyKey == "" {
		sum := sha256.Sum256(content)
		other := sha256.Sum256(append(sum[:], name+mediaType...))
		call := c.call
		call.IdempotencyKey = hex.EncodeToString(other[:])
		c = c.With(call)
	}
	return request[File](ctx, c, Request{
		Method: http.MethodPost, Path: "/v1/files", Query: url.Values{"name": {name}}, Slow: true, plain: content,
		plainType: mediaType,
	}, "file")
}

// FileContent returns the bytes of a file.
func (c *Client) FileContent(ctx context.Context, fileID string) ([]byte, error) {
	r, err := at(http.MethodGet, "/v1/files/{file_id}/content", nil, fileID)
	if err != nil {
		return nil, err
	}
	r.Slow = true
	a, err := c.Do(ctx, r)
	if err != nil {
		return nil, err
	}
	return a.Body, nil
}

// DeleteFile deletes a file. While an unfinished run names it, it fails with Conflict.
func (c *Client) DeleteFile(ctx context.Context, fileID string) error {
	return c.remove(ctx, "/v1/files/{file_id}", fileID)
}
