package harness

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/ports"
)

// S3Secret is the secret access key of every S3.
const S3Secret = "not-to-be-seen-in-any-output"

// S3 is a real S3 server, SeaweedFS, with one bucket. Nodes reach it through a proxy that injects faults.
type S3 struct {
	*S3Proxy
	Bucket, Access, SecretFile string
	addr                       string
	direct                     *Client
}

// NewS3 starts a server that ends with the test. For the machines of a Network to reach it, call
// NewNetwork first. The start takes seconds, so subtests should share a server through Fork.
func NewS3(tb testing.TB, starter *Starter) *S3 {
	tb.Helper()
	Needs(tb, "weed")
	dir := tb.TempDir()
	p, err := ports.Free(8)
	if err != nil {
		tb.Fatal(err)
	}
	s := &S3{
		Bucket: "backups", Access: "tester", SecretFile: filepath.Join(dir, "s3.secret"),
		addr: fmt.Sprintf("127.0.0.1:%d", p+6),
	}
	s.direct = NewClient("http://"+s.addr, "")
	filer := NewClient(fmt.Sprintf("http://127.0.0.1:%d", p+4), "")
	config := fmt.Sprintf(`{"identities":[{"name":"t","credentials":[{"accessKey":%q,"secretKey":%q}],
		"actions":["Admin","Read","Write","List"]}]}`, s.Access, S3Secret)
	for name, text := range map[string]string{s.SecretFile: S3Secret, filepath.Join(dir, "s3.json"): config} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			tb.Fatal(err)
		}
	}
	argv := []string{
		"env", "-i", "PATH=" + os.Getenv("PATH"), "HOME=" + dir,
		"weed", "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=" + dir, "-volume.max=100",
		"-master.volumeSizeLimitMB=100", "-s3", "-s3.config=" + filepath.Join(dir, "s3.json"),
		// A sole master needs no election, and the fixed port of Iceberg would end a second server.
		"-master.peers=none", "-s3.port.iceberg=0", "-master.telemetry=false",
	}
	for i, name := range []string{"master", "volume", "filer", "s3"} {
		argv = append(argv, fmt.Sprintf("-%s.port=%d", name, p+2*i), fmt.Sprintf("-%s.port.grpc=%d", name, p+2*i+1))
	}
	server := starter.Launch(tb, dir, nil, argv)
	if !Poll(2*time.Minute, 100*time.Millisecond, func() bool {
		conn, err := net.Dial("tcp", s.addr) // S3 starts last
		if err != nil {
			return false
		}
		conn.Close()
		// This creates the bucket. A new server takes many seconds for its first write to a volume.
		a, err := filer.Try(tb.Context(), "PUT", "/buckets/"+s.Bucket+"/first", make([]byte, 1<<20))
		return err == nil && a.Status/100 == 2
	}) {
		tb.Fatalf("the S3 server doesn't start:\n%s", server.Output())
	}
	return s.Fork(tb)
}

// Fork returns the same bucket behind another proxy, which has its own faults and counters.
func (s *S3) Fork(tb testing.TB) *S3 {
	tb.Helper()
	fork := *s
	fork.S3Proxy = newS3Proxy(tb, s.addr)
	return &fork
}

// AccessFlags returns the flags for the endpoint and the key. prefix is "--s3-" for most commands.
func (s *S3) AccessFlags(prefix string) []string {
	return []string{prefix + "endpoint", s.Endpoint, prefix + "access-key", s.Access, prefix + "secret-file", s.SecretFile}
}

// Flags returns AccessFlags and the flag for the bucket.
func (s *S3) Flags(prefix string) []string {
	return append(s.AccessFlags(prefix), prefix+"bucket", s.Bucket)
}

// request bypasses the proxy. It signs with version 2, which needs no library.
func (s *S3) request(tb testing.TB, status int, method, key, query string, body []byte) []byte {
	tb.Helper()
	resource, date := path.Join("/", s.Bucket, key), time.Now().UTC().Format(http.TimeFormat)
	mac := hmac.New(sha1.New, []byte(S3Secret))
	fmt.Fprintf(mac, "%s\n\n\n%s\n%s", method, date, resource)
	return s.direct.Want(tb, status, method, resource+query, body, "Content-Type", "-", "Date", date,
		"Authorization", "AWS "+s.Access+":"+base64.StdEncoding.EncodeToString(mac.Sum(nil))).Body
}

// Objects returns the names of all objects at any depth below a folder, relative to it. Like Get,
// Put and Delete, it bypasses the proxy.
func (s *S3) Objects(tb testing.TB, folder string) (names []string) {
	tb.Helper()
	prefix := strings.TrimPrefix(strings.Trim(folder, "/")+"/", "/")
	for query := (url.Values{"list-type": {"2"}, "prefix": {prefix}}); ; {
		var page struct {
			Keys                  []string `xml:"Contents>Key"`
			IsTruncated           bool
			NextContinuationToken string
		}
		if err := xml.Unmarshal(s.request(tb, http.StatusOK, "GET", "", "?"+query.Encode(), nil), &page); err != nil {
			tb.Fatalf("list %s: %v", folder, err)
		}
		for _, key := range page.Keys {
			if !strings.HasSuffix(key, "/") {
				names = append(names, strings.TrimPrefix(key, prefix))
			}
		}
		if !page.IsTruncated {
			return names
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
}

// Get returns the content of an object.
func (s *S3) Get(tb testing.TB, key string) []byte {
	tb.Helper()
	return s.request(tb, http.StatusOK, "GET", key, "", nil)
}

// Put writes an object.
func (s *S3) Put(tb testing.TB, key string, content []byte) {
	tb.Helper()
	s.request(tb, http.StatusOK, "PUT", key, "", content)
}

// Delete deletes an object, or a folder with its objects.
func (s *S3) Delete(tb testing.TB, key string) {
	tb.Helper()
	for _, name := range append(s.Objects(tb, key), "") {
		s.request(tb, http.StatusNoContent, "DELETE", path.Join(key, name), "", nil)
	}
}
