package file

import (
	"cmp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/bucket"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// MaxBytes is the size of the largest file.
	MaxBytes = 16 << 20
	// Kept is how long a file stays after its last use.
	Kept = 30 * 24 * time.Hour
	// MaxName is the length of the longest name, in bytes.
	MaxName = 255
	// maxMediaType is the length of the longest media type, in bytes.
	maxMediaType = 100
	// pieceBytes is how much of a file one command stores. Other commands wait that long.
	pieceBytes = bucket.PieceBytes
	// leastBytes is what a file counts at least towards the tenant's quota, because its record takes space, too.
	leastBytes = 4 << 10
)

// File describes an uploaded file.
type File struct {
	ID       string `json:"file_id"`
	TenantID string `json:"tenant_id"`
	Name     string `json:"name"`
	// MediaType is what the bytes are, not what the uploader called them, as far as they show it.
	MediaType string `json:"media_type"`
	// Charset is the encoding of a text that isn't in UTF-8 and has no byte order mark.
	Charset   string    `json:"charset,omitempty"`
	Bytes     int64     `json:"bytes"`
	SHA256    string    `json:"sha256"` // in hexadecimal digits
	ExpiresAt time.Time `json:"expires_at"`
	// Owner is the tenant member that has uploaded the file, or whose run has produced it; "" for none.
	Owner string `json:"principal_id,omitempty"`
}

// stored is the record of a file.
type stored struct {
	File
	// Key is the key of the idempotency record, or "" for none.
	Key string `json:"key,omitempty"`
	// Received is set if the file came with a run of another organisation.
	Received bool `json:"received,omitempty"`
	// Result is set if a run has produced the file.
	Result bool `json:"result,omitempty"`
	// KeepMS is Upload.Keep.
	KeepMS int64 `json:"keep_ms,omitempty"`
}

// auditDetails describes a new file of a run with this origin, which may be "". The name of a local
// buyer's file is left out, because nothing can be erased from the audit log.
func (f *stored) auditDetails(origin string) map[string]any {
	details := map[string]any{"bytes": f.Bytes}
	if tenancy.LocalBuyerOf(origin, "").IsZero() {
		details["name"] = f.Name
	}
	return details
}

// period returns how long the file stays after its last use.
func (f *stored) period() time.Duration {
	return cmp.Or(time.Duration(f.KeepMS)*time.Millisecond, Kept)
}

// unusedPeriod returns how long the file stays after its upload.
func (f *stored) unusedPeriod() time.Duration {
	if f.KeepMS != 0 && !f.Result {
		return min(f.period(), UploadTime())
	}
	return f.period()
}

// charged returns how many bytes a file of n bytes counts towards the quota.
func charged(n int64) int64 { return max(n, leastBytes) }

// cleanName returns the last part of a path, whatever system it is from.
func cleanName(name string) (string, error) {
	name = name[strings.LastIndexAny(name, `/\`)+1:]
	switch {
	case name == "" || len(name) > MaxName:
		return "", fault.Invalid("name",
			"The query parameter \"name\" must be a file name of 1 to %d bytes, such as ?name=invoice.pdf.", MaxName)
	case name == "." || name == "..":
		return "", fault.Invalid("name", "The file name must not be %q.", name)
	case !utf8.ValidString(name):
		return "", fault.Invalid("name", "The file name must be valid UTF-8.")
	case strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "", fault.Invalid("name", "The file name must contain only printable characters.")
	}
	return name, nil
}
