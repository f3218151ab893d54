package onenode_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// awaitWaiting polls a run until it reports what it is waiting for, and returns that response.
func awaitWaiting(t *testing.T, c *harness.Client, runID string) harness.Answer {
	t.Helper()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for end := time.Now().Add(soon); ; <-again.C {
		a := c.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
		if a.At("run.waiting") != nil {
			return a
		}
		if time.Now().After(end) {
			t.Fatalf("run %s waits for nothing: %s", runID, a.Body)
		}
	}
}

// keyFile issues a key for the tenant, and returns the path of its file.
func keyFile(t *testing.T, tn *harness.Tenant) string {
	t.Helper()
	a := tn.Root.Want(t, 201, "POST", "/v1/admin/tenants/"+tn.ID+"/keys", map[string]any{
		"principal_id": "usr_hands", "principal_type": "user", "roles": []string{"tenant_admin"},
	})
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte(a.Str("key.secret")), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// hands prints a run with the command line, alone and in the list, and checks that the outputs contain the given texts.
func hands(t *testing.T, tn *harness.Tenant, url, runID, alone, listed string) {
	t.Helper()
	key := keyFile(t, tn)
	for want, args := range map[string][]string{alone: {"runs", "get", runID}, listed: {"runs", "list"}} {
		argv := append(append([]string{suite.Binary(t)}, args...), "--api-url", url, "--key-file", key)
		out := harness.Command(t, time.Minute, t.TempDir(), nil, argv...)
		if out.Code != 0 || !strings.Contains(out.Stdout, want) {
			t.Errorf("%v: exit code %d, without %q:\n%s%s", args, out.Code, want, out.Stdout, out.Stderr)
		}
	}
}

// end cancels the run, and checks that it no longer reports waiting.
func end(t *testing.T, c *harness.Client, runID string) {
	t.Helper()
	c.Want(t, 200, "POST", "/v1/runs/"+runID+":cancel", nil)
	c.Journal(t, runID)
	if a := c.Want(t, 200, "GET", "/v1/runs/"+runID, nil); harness.Has(a.At("run"), "waiting") {
		t.Errorf("a run that has ended waits: %s", a.Body)
	}
}

// TestWaiting_Quota checks that a run that has to wait for a limit of its tenant reports which one, and until when,
// without adding anything to its journal.
//
// Requirements: T4.
func TestWaiting_Quota(t *testing.T) {
	t.Parallel()
	const limit = "tool_calls_per_minute"
	quotas := harness.UnlimitedQuotas()
	quotas["tools"] = map[string]any{limit: 1}
	tn := suite.Tenant(t, quotas)
	before := time.Now()
	id := tn.Create(t, "/call tool.echo {}\n/call tool.echo {}\n/say on", nil)
	a := awaitWaiting(t, tn.Client, id)
	if a.Str("run.status") != "running" || a.Str("run.waiting.for") != "quota" || a.Str("run.waiting.limit") != limit {
		t.Errorf("waiting: %s", a.Body)
	}
	until, err := time.Parse(time.RFC3339Nano, a.Str("run.waiting.until"))
	if err != nil || until.Before(before) || until.After(before.Add(62*time.Second+soon)) {
		t.Errorf("until %v (%v), begun at %v", until, err, before)
	}
	if list := tn.Want(t, 200, "GET", "/v1/runs?status=waiting", nil); harness.At(list.At("runs.0"), "waiting.limit") != limit {
		t.Errorf("the list: %s", list.Body)
	}
	hands(t, tn, suite.Shared(t).Node().APIURL, id, "the tenant's quota "+limit+", until 20", "waiting for "+limit)
	end(t, tn.Client, id)
}

// TestWaiting_Worker checks that a run for which no node has a free worker reports that it is waiting, and stops doing so
// once it is being executed.
func TestWaiting_Worker(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1, "--workers=1")
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	first := tn.Create(t, "/wait 10m", nil)
	awaitEvent(t, tn.Client, first, "model.requested")
	second := tn.Create(t, "/wait 10m", nil)
	a := awaitWaiting(t, tn.Client, second)
	if a.Str("run.status") != "queued" || a.Str("run.waiting.for") != "worker" || harness.Has(a.At("run.waiting"), "until") {
		t.Errorf("waiting: %s", a.Body)
	}
	if a := tn.Want(t, 200, "GET", "/v1/runs/"+first, nil); harness.Has(a.At("run"), "waiting") {
		t.Errorf("a run that is being worked on waits: %s", a.Body)
	}
	hands(t, tn, c.Nodes[0].URL(), second, "a node with a free slot; agentos peers list", "waiting for worker")
	end(t, tn.Client, first)
	awaitEvent(t, tn.Client, second, "model.requested")
	if a := tn.Want(t, 200, "GET", "/v1/runs/"+second, nil); harness.Has(a.At("run"), "waiting") {
		t.Errorf("a run that is being worked on waits: %s", a.Body)
	}
	end(t, tn.Client, second)
}
