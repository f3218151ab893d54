package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// TestClusterStatus_disk: the status of a cluster on machines of their own says what a full disk needs: the free space of each member, and how to bound the
// runs that are kept for ever.
func TestClusterStatus_disk(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"cluster": {"cluster_id": "clu_a", "leader": "stk_a", "warnings": [],
			"members": [{"stack_id": "stk_a", "status": "alive", "disk_free_bytes": 3221225472}, {"stack_id": "stk_b", "status": "alive"}],
			"run_storage": {"bytes": 209715200, "kept_for_ever": [{"tenant_id": "tnt_mine", "bytes": 104857600}]}}}`)
	}))
	defer node.Close()
	a := testApp()
	var out, said strings.Builder
	a.Out, a.Err = &out, &said
	if code := a.Run(t.Context(), []string{"cluster", "status", "--api-url", node.URL, "--key-file", someKey(t)}); code != cli.ExitOK {
		t.Fatalf("exit code %d\n%s", code, said.String())
	}
	if !strings.Contains(out.String(), "3.0 GiB") {
		t.Errorf("the members:\n%s", out.String())
	}
	for _, want := range []string{"runs use 200.0 MiB on each node", "agentos tenants update tnt_mine ", " --run-retention 720h"} {
		if !strings.Contains(said.String(), want) {
			t.Errorf("it doesn't say %q: %s", want, said.String())
		}
	}
}

// TestClusterStatus_problem checks that standard output names a live member that can't serve.
func TestClusterStatus_problem(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"cluster": {"leader": "stk_a",
			"members": [{"stack_id": "stk_b", "status": "alive", "problem": "The node has no seal key."}]}}`)
	}))
	defer node.Close()

	a := testApp()
	var out strings.Builder
	a.Out, a.Err = &out, io.Discard
	code := a.Run(t.Context(), []string{"cluster", "status", "--api-url", node.URL, "--key-file", someKey(t)})

	const want = "not ready: stk_b. The node has no seal key."
	if code != cli.ExitOK || !strings.Contains(out.String(), want) {
		t.Errorf("got the exit code %d and\n%s\nwant 0 and %q", code, out.String(), want)
	}
}

// Join secrets on a later page must be listed, and a removal must warn of them.
func TestClusterSecrets_allPages(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !strings.HasSuffix(r.URL.Path, "/join-secrets"):
			_, _ = io.WriteString(w, `{"cluster": {"leader": "stk_a", "members": [{"stack_id": "stk_a"}]}}`)
		case r.URL.Query().Get("cursor") == "":
			_, _ = io.WriteString(w, `{"join_secrets": [{"secret_id": "jsc_first", "nodes": ["stk_b"]}], "next_cursor": "x"}`)
		default:
			_, _ = io.WriteString(w, `{"join_secrets": [{"secret_id": "jsc_late", "nodes": ["stk_b"]}], "next_cursor": null}`)
		}
	}))
	defer node.Close()

	for _, command := range []string{"cluster secret list", "cluster secret list --output json", "cluster remove stk_b --yes-really"} {
		a := testApp()
		var out strings.Builder
		a.Out, a.Err = &out, &out
		code := a.Run(t.Context(), append(strings.Fields(command), "--api-url", node.URL, "--key-file", someKey(t)))

		both := strings.Contains(out.String(), "jsc_first") && strings.Contains(out.String(), "jsc_late")
		if code != cli.ExitOK || !both {
			t.Errorf("%s: got the exit code %d and\n%s\nwant 0 and both secrets", command, code, out.String())
		}
	}
}

func TestBackupTargetsGet_Versioned(t *testing.T) {
	for answer, want := range map[string]bool{"true": true, "false": false} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, `{"backup_target": {"last_backup": {"name": "a.backup", "versioned": `+answer+`}}}`)
		}))
		t.Cleanup(node.Close)

		a := testApp()
		var out strings.Builder
		a.Out, a.Err = &out, &out
		code := a.Run(t.Context(), []string{"backup", "targets", "get", "offsite", "--api-url", node.URL, "--key-file", someKey(t)})

		hasRow := strings.Contains(out.String(), "expired backups remain as old versions")
		if code != cli.ExitOK || hasRow != want {
			t.Errorf("got exit code %d and %s, want the row: %t", code, out.String(), want)
		}
	}
}
