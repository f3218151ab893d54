package cluster_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// TestAdmin_Recover throws away all keys of platform administrators and gets back in through the data directory of a node, while the cluster
// runs. If it broke, losing one file would lock an organisation out for good.
//
// Requirements: T3, T5.
func TestAdmin_Recover(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 2)
	root := c.Admin(t, 0)
	second := root.Want(t, 201, "POST", "/v1/admin/tenants/tnt_isolation/keys", map[string]any{"principal_id": "usr_other", "roles": []string{"platform_admin"}})
	stolen := root.As(second.Str("key.secret"))
	first := root.Want(t, 200, "GET", "/v1/admin/tenants/tnt_demo/keys", nil).Str("keys.0.key_id")
	stolen.Want(t, 204, "DELETE", "/v1/admin/tenants/tnt_demo/keys/"+first, nil)
	root.Want(t, 401, "GET", "/v1/admin/cluster", nil)

	at := c.Nodes[1]
	file := filepath.Join(t.TempDir(), "admin.key")
	agentos(t, "admin", "recover", "--data-dir", at.DataDir, "--out", file, "--revoke-others")
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	back := at.Client(strings.TrimSpace(string(raw)))
	back.Want(t, 200, "GET", "/v1/admin/cluster", nil)
	stolen.Want(t, 401, "GET", "/v1/admin/cluster", nil)
	record := back.Want(t, 200, "GET", "/v1/admin/audit?tenant_id=platform&action=platform.recover", nil)
	if record.Str("records.0.principal") != "operator/"+at.Name || record.At("records.0.details.emergency") != true {
		t.Errorf("the audit log of the platform doesn't tell of an emergency: %s", record.Body)
	}
	statusOutput(t, "admin", "--data-dir", at.DataDir)
	if out := statusOutput(t, "cluster", "--data-dir", at.DataDir); !strings.Contains(out, at.Name) {
		t.Errorf("cluster status through the data directory:\n%s", out)
	}
	t.Run("as another user", func(t *testing.T) { refusedToOthers(t, at.DataDir) })

	c.Nodes[0].Kill(t)
	out := harness.Command(t, bound, t.TempDir(), nil, suite.Binary(t), "admin", "recover", "--data-dir", at.DataDir)
	if out.Code != 7 || !strings.Contains(out.Stderr, "waiting for the cluster leader") || strings.Contains(out.Stdout, "aos_") {
		t.Errorf("without a quorum: exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
	out = harness.Command(t, bound, t.TempDir(), nil, suite.Binary(t), "admin", "recover", "--data-dir", c.Nodes[0].DataDir)
	if out.Code != 7 || !strings.Contains(out.Stderr, "start the node") {
		t.Errorf("of a node that is down: exit code %d\n%s", out.Code, out.Stderr)
	}
}

// refusedToOthers tries the socket as a user who may enter the data directory, so that the socket's own mode has to refuse.
func refusedToOthers(t *testing.T, dataDir string) {
	harness.NeedsRoot(t)
	raw, err := os.ReadFile(suite.Binary(t))
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(t.TempDir(), "agentos") // that of the suite may lie where only root can go
	if err := os.WriteFile(binary, raw, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{filepath.Join(dataDir, "admin.sock"), binary} {
		for dir := filepath.Dir(name); dir != "/"; dir = filepath.Dir(dir) {
			info, err := os.Stat(dir)
			if err == nil && info.Mode().Perm()&0o001 == 0 {
				err = os.Chmod(dir, 0o711)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	cmd := exec.CommandContext(t.Context(), binary, "admin", "recover", "--data-dir", dataDir)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = "/", &stderr, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	if cmd.ProcessState.ExitCode() != 4 || !strings.Contains(stderr.String(), "as the user that runs the node") {
		t.Errorf("as another user: exit code %d\n%s", cmd.ProcessState.ExitCode(), stderr.String())
	}
}
