package cluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

// s3Server is a real server of the S3 protocol, SeaweedFS, with one bucket. The nodes reach it through a relay.
type s3Server struct {
	Endpoint, Bucket, Access, SecretFile string
	filer                                string
	// sent counts the bytes that clients have sent, and over is called once when they are more than limit.
	sent, limit atomic.Int64
	over        func()
}

// newS3 starts the server. It ends with the test.
func newS3(t *testing.T) *s3Server {
	t.Helper()
	harness.Needs(t, "weed")
	dir := t.TempDir()
	p, err := ports.Free(8)
	if err != nil {
		t.Fatal(err)
	}
	s := &s3Server{Bucket: "backups", Access: "tester", SecretFile: filepath.Join(dir, "s3.secret"), filer: fmt.Sprintf("http://127.0.0.1:%d", p+4)}
	const secret = "not-to-be-seen-in-any-output"
	config := fmt.Sprintf(`{"identities":[{"name":"t","credentials":[{"accessKey":%q,"secretKey":%q}],"actions":["Admin","Read","Write","List"]}]}`, s.Access, secret)
	for name, text := range map[string]string{s.SecretFile: secret, filepath.Join(dir, "s3.json"): config} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	argv := []string{"weed", "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=" + dir, "-volume.max=60", "-master.volumeSizeLimitMB=100", "-s3", "-s3.config=" + filepath.Join(dir, "s3.json")}
	// A sole master needs no election, and the fixed port of Iceberg would end a second server.
	argv = append(argv, "-master.peers=none", "-s3.port.iceberg=0", "-master.telemetry=false")
	for i, name := range []string{"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port", "s3.port.grpc"} {
		argv = append(argv, fmt.Sprintf("-%s=%d", name, p+i))
	}
	server := starter.Launch(t, dir, nil, argv)
	if !harness.Poll(bound, 100*time.Millisecond, func() bool {
		conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", p+6)) // S3 starts last
		if err != nil {
			return false
		}
		conn.Close()
		// This creates the bucket. A new server takes many seconds for its first write to a volume.
		a, err := harness.NewClient(s.filer, "").Try(t.Context(), "PUT", "/buckets/"+s.Bucket+"/first", make([]byte, 1<<20))
		return err == nil && a.Status/100 == 2
	}) {
		t.Fatalf("the S3 server doesn't start:\n%s", server.Output())
	}
	s.relay(t, fmt.Sprintf("127.0.0.1:%d", p+6))
	return s
}

// relay passes connections on to the server.
func (s *s3Server) relay(t *testing.T, to string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	s.Endpoint = "http://" + ln.Addr().String()
	go func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", to)
			if err != nil {
				client.Close()
				continue
			}
			go func() {
				_, _ = io.Copy(server, io.TeeReader(client, s))
				server.Close()
			}()
			go func() {
				_, _ = io.Copy(client, server)
				client.Close()
			}()
		}
	}()
}

// Write counts what a client sends.
func (s *s3Server) Write(b []byte) (int, error) {
	before, limit := s.sent.Load(), s.limit.Load()
	if after := s.sent.Add(int64(len(b))); limit > 0 && before <= limit && after > limit {
		s.over()
	}
	return len(b), nil
}

// objects returns the names of all objects below a folder of the bucket, as the server's own file list has them.
func (s *s3Server) objects(t *testing.T, folder string) (names []string) {
	t.Helper()
	req, err := http.NewRequestWithContext(context.Background(), "GET", s.filer+"/buckets/"+s.Bucket+"/"+folder+"/?limit=100000", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Accept", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var list struct{ Entries []struct{ FullPath string } }
	if resp.StatusCode == http.StatusNotFound {
		return nil
	}
	if err := json.NewDecoder(resp.Body).Decode(&list); err != nil {
		t.Fatal(err)
	}
	for _, e := range list.Entries {
		names = append(names, e.FullPath[strings.LastIndexByte(e.FullPath, '/')+1:])
	}
	return names
}
