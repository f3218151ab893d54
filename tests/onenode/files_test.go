package onenode_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

const png = "\x89PNG\r\n\x1a\n\x00picture"

func upload(t *testing.T, tn *harness.Tenant, name, content string) string {
	t.Helper()
	return tn.Want(t, 201, "POST", "/v1/files?name="+name, content, "Content-Type", "-").Str("file.file_id")
}

// withFiles returns an input of one message, with files and a text.
func withFiles(text string, parts ...[2]string) map[string]any {
	content := make([]any, 0, len(parts)+1)
	for _, p := range parts {
		content = append(content, map[string]any{"type": p[0], "file_id": p[1]})
	}
	content = append(content, map[string]any{"type": "text", "text": text})
	return map[string]any{"type": "messages", "messages": []any{map[string]any{"role": "user", "content": content}}}
}

// TestFiles_InRuns follows files from their upload to the model, and checks that they stay as long as a run needs them.
//
// Requirements: A2.
func TestFiles_InRuns(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	image, text := upload(t, tn, "scan.png", png), upload(t, tn, "notes.txt", "two lamps")
	input := withFiles("Look.", [2]string{"image", image}, [2]string{"file", text})
	run, _ := tn.Complete(t, "", map[string]any{"input": input})
	if got, want := run.Str("run.output.text"), "echo: The file \"notes.txt\":\n\ntwo lamps\n\nLook.\n[scan.png, image/png, 16 bytes]"; got != want {
		t.Errorf("the model reads %q, want %q", got, want)
	}
	if got := run.Str("run.input.messages.0.content.0.file_id"); got != image || run.At("run.input.messages.0.content.0.text") != nil {
		t.Errorf("the input is read as %s", run.Body)
	}
	if a := tn.Want(t, 200, "GET", "/v1/runs/"+run.Str("run.run_id")+"/context", nil); a.Str("context.messages.0.files.0.file_id") != image {
		t.Errorf("the context lacks the image: %s", a.Body)
	}

	unfinished := tn.Create(t, "", map[string]any{"input": withFiles("/wait 10m", [2]string{"image", image})})
	refused(t, tn.Do(t, "DELETE", "/v1/files/"+image, nil), 409, "conflict")
	tn.Want(t, 200, "POST", "/v1/runs/"+unfinished+":cancel", nil)
	tn.Journal(t, unfinished)
	tn.Want(t, 204, "DELETE", "/v1/files/"+image, nil)
}

// TestFiles_Refused checks that a create names the part that no model could get.
func TestFiles_Refused(t *testing.T) {
	t.Parallel()
	tn, other := suite.Tenant(t, nil), suite.Tenant(t, nil)
	for what, c := range map[string]struct {
		part   [2]string
		status int
		code   string
		field  string
	}{
		"no file":               {[2]string{"file", "file_none"}, 404, "not_found", "file_id"},
		"another tenant's":      {[2]string{"file", upload(t, other, "a.txt", "x")}, 404, "not_found", "file_id"},
		"a text as an image":    {[2]string{"image", upload(t, tn, "a.txt", "x")}, 400, "invalid_request", "type"},
		"what models don't get": {[2]string{"file", upload(t, tn, "a.bin", "\x00\x01")}, 400, "invalid_request", "file_id"},
		"no id":                 {[2]string{"file", ""}, 400, "invalid_request", "file_id"},
		"an unknown part":       {[2]string{"sound", "file_a"}, 400, "invalid_request", "type"},
	} {
		a := tn.Do(t, "POST", "/v1/agents/"+tn.Agent+"/runs", map[string]any{"input": withFiles("x", c.part)})
		if err := a.CheckError(c.status, c.code); err != nil || a.Str("error.details.field") != "input.messages[0].content[0]."+c.field {
			t.Errorf("%s: %v %s", what, err, a.Body)
		}
	}
}

// TestFiles_Policy checks that images don't reach a model past rules that deny texts, unless the tenant allows them.
func TestFiles_Policy(t *testing.T) {
	t.Parallel()
	tn := suite.Tenant(t, nil)
	input := map[string]any{"input": withFiles("Look.", [2]string{"image", upload(t, tn, "scan.png", png)})}
	for files, status := range map[string]string{"": "failed", "refuse": "failed", "allow": "completed"} {
		rules := map[string]any{"redact": []string{}, "deny": []any{map[string]any{"name": "codename", "pattern": "Zephyr"}}}
		if files != "" {
			rules["files"] = files
		}
		tn.Do(t, "PUT", "/v1/policy/rulesets/pol_strict", map[string]any{"ruleset": rules})
		tn.Want(t, 200, "PUT", "/v1/agents/"+tn.Agent, map[string]any{"agent": map[string]any{"name": "strict", "model_ref": "tier:fast", "policy_id": "pol_strict"}})
		run, _ := tn.Complete(t, "", input)
		if run.Str("run.status") != status || status == "failed" && (run.Str("run.error.code") != "policy_blocked" || !strings.Contains(run.Str("run.error.message"), "files: allow")) {
			t.Errorf("with files: %q, the run is %s", files, run.Body)
		}
	}
}

// TestFiles_KilledUpload kills the node in the middle of an upload. Nothing of it may be seen afterwards, and the same request has to succeed.
//
// Requirements: N5.
func TestFiles_KilledUpload(t *testing.T) {
	t.Parallel()
	d := harness.Up(t, suite.Binary(t))
	tn := harness.NewTenant(t, d.Admin(t), nil)
	content := bytes.Repeat([]byte("0123456789abcdef"), 4<<20/16)
	body, rest := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = tn.Try(context.Background(), "POST", "/v1/files?name=a.txt", body, "Content-Type", "-", "Idempotency-Key", "one")
		_ = body.CloseWithError(io.ErrClosedPipe)
	}()
	if _, err := rest.Write(content[:3<<20]); err != nil {
		t.Fatal(err)
	}
	d.Kill(t)
	_ = rest.CloseWithError(io.ErrClosedPipe)
	<-done
	d.Up(t)
	tn.Client = d.Client(tn.Key)
	if a := tn.Want(t, 200, "GET", "/v1/files", nil); a.At("files.0") != nil {
		t.Errorf("half a file is there: %s", a.Body)
	}
	f := tn.Want(t, 201, "POST", "/v1/files?name=a.txt", content, "Content-Type", "-", "Idempotency-Key", "one")
	sum := sha256.Sum256(content)
	if f.Str("file.sha256") != hex.EncodeToString(sum[:]) {
		t.Errorf("the file is %s", f.Body)
	}
	again := tn.Want(t, 200, "POST", "/v1/files?name=a.txt", content, "Content-Type", "-", "Idempotency-Key", "one")
	if again.Str("file.file_id") != f.Str("file.file_id") || again.Header.Get("Idempotent-Replayed") != "true" {
		t.Errorf("the second time gives %s", again.Body)
	}
	if a := tn.Want(t, 200, "GET", "/v1/files/"+f.Str("file.file_id")+"/content", nil); !bytes.Equal(a.Body, content) {
		t.Errorf("the content comes back as %d other bytes", len(a.Body))
	}
}
