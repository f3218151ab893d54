package clustertest

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// StoredFiles are the hashes of acknowledged uploads, by file id.
type StoredFiles map[string][sha256.Size]byte

// RandomBytes returns n random bytes.
func RandomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

// Upload sends a new file until it is acknowledged: to each client in turn.
func (f StoredFiles) Upload(t *testing.T, size int, clients ...*harness.Client) {
	t.Helper()
	content, key, try := RandomBytes(size), rand.Text(), 0
	var a harness.Answer
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		c := clients[try%len(clients)]
		try++
		a, _ = c.Try(t.Context(), "POST", "/v1/files?name=scan", content, "Content-Type", "-", "Idempotency-Key", key)
		return a.Status/100 == 2
	}) {
		t.Fatalf("upload: %d %s", a.Status, a.Body)
	}
	f[a.Str("file.file_id")] = sha256.Sum256(content)
}

// Verify checks that each file can be downloaded unchanged.
func (f StoredFiles) Verify(t *testing.T, c *harness.Client) {
	t.Helper()
	for fileID, sum := range f {
		if sha256.Sum256(c.Want(t, 200, "GET", "/v1/files/"+fileID+"/content", nil).Body) != sum {
			t.Errorf("%s has other bytes", fileID)
		}
	}
}

// VerifyExport checks that a tenant's export contains each file unchanged.
func (f StoredFiles) VerifyExport(t *testing.T, export []byte) {
	t.Helper()
	contents := map[string][]byte{}
	for line := range bytes.Lines(export) {
		var v struct {
			Piece struct {
				FileID string `json:"file_id"`
				Data   []byte
			} `json:"file_content"`
		}
		if err := json.Unmarshal(line, &v); err != nil {
			t.Fatal(err)
		}
		contents[v.Piece.FileID] = append(contents[v.Piece.FileID], v.Piece.Data...)
	}
	for fileID, sum := range f {
		if sha256.Sum256(contents[fileID]) != sum {
			t.Errorf("the export has %d other bytes for %s", len(contents[fileID]), fileID)
		}
	}
}

// RandomText returns text that the store can hardly compress.
func RandomText(size int) string {
	var b strings.Builder
	for b.Len() < size {
		b.WriteString(rand.Text())
	}
	return b.String()[:size]
}

// StoreFiles uploads count files of 8 MiB, and returns their paths.
func StoreFiles(t *testing.T, tn *harness.Tenant, count int) (paths []string) {
	t.Helper()
	for range count {
		a := tn.Want(t, 201, "POST", "/v1/files?name=data.txt", RandomText(8<<20), "Content-Type", "text/plain")
		paths = append(paths, "/v1/files/"+a.Str("file.file_id"))
	}
	return paths
}
