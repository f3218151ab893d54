package federation_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// fileSender makes the calls with which an origin sends one run with one file.
type fileSender struct {
	*forger
	runID, fileID string
	description   string // the members of origin.files
}

func (c *couple) fileSender(t *testing.T, fileID, mediaType string, size int, content []byte) *fileSender {
	f := forge(t, c.acme, c.globex)
	f.tenant, f.origin, f.agent = c.there.ID, c.here.ID, c.there.Agent
	return &fileSender{forger: f, runID: newRun(), fileID: fileID, description: fmt.Sprintf(
		`{"file_id":%q,"name":"sent","media_type":%q,"bytes":%d,"sha256":"%x"}`, fileID, mediaType, size, sha256.Sum256(content))}
}

// send makes a call, and checks its status and a part of its answer.
func (s *fileSender) send(method, path string, body []byte, status int, part string) {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), method, "https://"+s.listener+"/v1/federation/runs"+path, bytes.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+s.token(set("caller_tenant_id", s.origin), set("scope", strings.Join(allScopes, " "))))
	resp, err := s.http.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != status || !bytes.Contains(got, []byte(part)) {
		s.t.Fatalf("%s %s: %d %s (%v), want %d with %s", method, path, resp.StatusCode, got, err, status, part)
	}
}

func (s *fileSender) forward(status int, part string) {
	s.t.Helper()
	created, _ := json.Marshal(envelope(1, "run.created", s.origin, s.agent, s.runID, map[string]any{"status": "queued"}))
	s.send("POST", ":forward", harness.JSON(`{"forward":{"run_request":{"agent_id":%q,"input":%s},"origin":{"cluster_id":%q,"stack_id":%q,
		"tenant_id":%q,"run_id":%q,"attempt":1,"remaining_ms":60000,"files":[%s],"journal":[%s]}}}`,
		s.agent, withFiles("Look.", s.fileID), s.cluster, s.stack, s.origin, s.runID, s.description, created), status, part)
}

func (s *fileSender) put(offset int, piece []byte, status int, part string) {
	s.t.Helper()
	s.send("PUT", fmt.Sprintf("/%s/files/%s?offset=%d", s.runID, s.fileID, offset), piece, status, part)
}

// filesProtocol makes the calls of an origin that repeats itself, errs or gives up.
func filesProtocol(t *testing.T, c *couple) {
	const piece = 256 << 10
	image, text := photo(piece+10), []byte("From acme.")

	s := c.fileSender(t, "file_a", "image/png", len(image), image)
	s.put(0, image[:piece], 404, "no upload is in progress for the file")
	s.forward(409, `"received":[0]`)
	s.put(piece, image[piece:], 400, "offset must be 0")
	s.put(0, image[:10], 400, "must be 262144 bytes")
	s.put(0, image, 413, "262144")
	s.put(0, image[:piece], 200, `"received":262144`)
	s.put(0, image[:piece], 200, `"received":262144`)
	s.forward(409, `"received":[262144]`)
	s.put(piece, image[piece:], 200, `"received":262154`)
	s.put(len(image), text, 400, "must be 0 bytes")
	s.forward(200, s.runID)
	wantText(t, await(t, c.there.Client, s.runID, final), "262154")
	s.forward(200, s.runID) // a retry after the run's end needs no files

	own := upload(t, c.there.Client, "margin.txt", []byte("Margin 74%"))
	s = c.fileSender(t, own, "text/plain", len(text), text)
	s.forward(409, `"received":[0]`)
	s.put(0, text, 200, "")
	s.forward(200, s.runID)
	wantText(t, await(t, c.there.Client, s.runID, final), "From acme.")
	s.runID, s.description = newRun(), ""
	s.forward(400, "missing from forward.origin.files")
	c.there.Want(t, 204, "DELETE", "/v1/files/"+own, nil)

	c.fileSender(t, "file_a", "image/png", 16<<20+1, image).forward(413, "is 16777217 bytes, which exceeds the limit of 16777216")
	c.fileSender(t, "file_a", "text/plain", 1<<20+1, text).forward(413, "1048577")
	c.fileSender(t, "file_a", "application/zip", len(text), text).forward(400, "application/zip")
	for why, s := range map[string]*fileSender{
		"declared sha256":       c.fileSender(t, "file_a", "text/plain", len(text), image),
		"declared as image/png": c.fileSender(t, "file_a", "image/png", len(text), text),
	} {
		s.forward(409, "files_missing")
		s.put(0, text, 200, "")
		s.forward(400, why)
	}

	s = c.fileSender(t, "file_a", "text/plain", len(text), text)
	s.forward(409, "files_missing")
	s.send("POST", "/"+s.runID+":cancel", nil, 200, "heard")
	s.put(0, text, 404, "")
	c.wantNoFiles(t)

	var announced []string // one grant can't reserve all of the host's quota
	for range 16 {
		s.runID = newRun()
		s.forward(409, "files_missing")
		announced = append(announced, s.runID)
	}
	s.forward(409, "files_missing")
	s.runID = newRun()
	s.forward(429, "rate_limited")
	for _, runID := range announced {
		s.send("POST", "/"+runID+":cancel", nil, 200, "heard")
	}
	s.runID = newRun()
	s.forward(409, "files_missing")
	s.send("POST", "/"+s.runID+":cancel", nil, 200, "heard")

	s.runID, s.agent = newRun(), "agt_unknown"
	s.forward(404, "no such agent")
	s.put(0, text, 404, "")
}
