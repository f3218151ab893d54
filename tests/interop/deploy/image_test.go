package deploy_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
	"github.com/nexixai/agentos/tests/ports"
)

// TestImage makes the container image, validates what was written, and runs it as the user that it names, until the node is ready. The
// root file system can't be written, and the volume belongs to root, as Kubernetes provides it. With the volumes of
// the StatefulSet, the container can verify a backup.
//
// Requirements: N7, O8.
func TestImage(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "umoci", "runc")
	harness.NeedsRoot(t)
	dir := t.TempDir()
	archive := deploytest.Build(t, suite.Binary(t), dir, "1.2.0", "image") + ".image.tar"
	index, err := layout.ImageIndexFromPath(filepath.Join(dir, "image"))
	if err != nil {
		t.Fatal(err)
	}
	if err := validate.Index(index); err != nil {
		t.Errorf("the layout: %v", err)
	}
	if err := validate.Image(deploytest.Must(tarball.ImageFromPath(archive, nil))); err != nil {
		t.Errorf("the archive: %v", err)
	}
	bundle := filepath.Join(dir, "bundle")
	if out := harness.Command(t, 2*time.Minute, dir, nil, "umoci", "unpack", "--image", "image:1.2.0", bundle); out.Code != 0 {
		t.Fatalf("umoci unpack: exit code %d\n%s%s", out.Code, out.Stdout, out.Stderr)
	}
	volume := filepath.Join(bundle, "rootfs/var/lib/agentos")
	if err := os.Chmod(volume, 0o775); err != nil { // runc gives the mode of a mount point to what it mounts there
		t.Fatal(err)
	}
	addBackup(t, filepath.Join(bundle, "rootfs"))
	port := deploytest.Must(ports.Free(5))
	adapt(t, filepath.Join(bundle, "config.json"), port)
	c := runContainer(t, bundle)
	harness.Poll(bound, 50*time.Millisecond, func() bool {
		resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/readyz", port))
		if err == nil {
			resp.Body.Close()
		}
		return err == nil && resp.StatusCode == http.StatusOK || c.ended()
	})
	if c.ended() {
		t.Fatalf("the node ended:\n%s", c.process.Output())
	}
	if user := c.user(t); user != "65532" {
		t.Errorf("the node runs as user %q", user)
	}
	verify := append(c.runc, "exec", c.id, "/usr/bin/agentos", "backup", "verify", "/acme.backup", "--seal-key-file", "/seal.key")
	if out := harness.Command(t, bound, "", nil, verify...); out.Code != 0 {
		t.Errorf("backup verify: exit code %d\n%s", out.Code, out.Stderr)
	}
	c.process.Signal(t, syscall.SIGTERM) // which runc passes on
	if code := c.process.Wait(t, bound); code != 0 {
		t.Errorf("told to stop, the node ends with exit code %d\n%s", code, c.process.Output())
	}
}

// addBackup writes the backup of a new cluster, and its seal key, into a container's root directory.
func addBackup(t *testing.T, root string) {
	t.Helper()
	d := harness.Up(t, suite.Binary(t))
	backup, key := filepath.Join(root, "acme.backup"), filepath.Join(root, "seal.key")
	out := harness.Command(t, bound, "", nil, suite.Binary(t), "backup", "--out", backup, "--state-dir", d.StateDir)
	if out.Code != 0 {
		t.Fatalf("backup: exit code %d\n%s", out.Code, out.Stderr)
	}
	err := os.WriteFile(key, deploytest.Must(os.ReadFile(filepath.Join(d.Node().DataDir, "trust", "seal.key"))), 0o600)
	if err := errors.Join(err, os.Chown(backup, 65532, 65532), os.Chown(key, 65532, 65532)); err != nil {
		t.Fatal(err)
	}
}

// mount is a mount in the configuration of a container.
type mount struct {
	Destination string   `json:"destination"`
	Type        string   `json:"type"`
	Source      string   `json:"source"`
	Options     []string `json:"options"`
}

// emptyDirs returns the emptyDir volumes that the StatefulSet mounts in a node's container.
func emptyDirs(t *testing.T) (mounts []any) {
	t.Helper()
	set := deploytest.Must(newKinds(t).check(documents(t, files+"kubernetes/nodes.yaml")[0]))
	for _, volume := range harness.At(set, "spec.template.spec.volumes").([]any) {
		for _, m := range harness.At(set, "spec.template.spec.containers.0.volumeMounts").([]any) {
			if harness.At(volume, "emptyDir") != nil && harness.At(volume, "name") == harness.At(m, "name") {
				mounts = append(mounts, mount{harness.At(m, "mountPath").(string), "tmpfs", "tmpfs", []string{"mode=777"}})
			}
		}
	}
	return mounts
}

// adapt changes the configuration of a container, which umoci has written: the node listens on free ports, and nothing of this machine is
// mounted. What is mounted instead exists in the container's own mount namespace only.
func adapt(t *testing.T, name string, port int) {
	t.Helper()
	var config map[string]any
	if err := json.Unmarshal(deploytest.Must(os.ReadFile(name)), &config); err != nil {
		t.Fatal(err)
	}
	process := config["process"].(map[string]any)
	args := append(process["args"].([]any), "--init", "--log-format=console")
	for i, listener := range []string{"api", "federation", "cluster", "gossip", "admin"} {
		args = append(args, fmt.Sprintf("--%s-listen=127.0.0.1:%d", listener, port+i))
	}
	process["args"], process["terminal"], process["capabilities"], process["noNewPrivileges"] = args, false, map[string]any{}, true
	config["root"] = map[string]any{"path": "rootfs", "readonly": true}
	config["mounts"] = []any{
		map[string]any{"destination": "/proc", "type": "proc", "source": "proc"},
		map[string]any{"destination": "/dev", "type": "tmpfs", "source": "tmpfs", "options": []string{"nosuid", "mode=755", "size=64k"}},
		map[string]any{"destination": "/var/lib/agentos", "type": "tmpfs", "source": "tmpfs", "options": []string{"mode=775", "uid=0", "gid=65532"}},
	}
	config["mounts"] = append(config["mounts"].([]any), emptyDirs(t)...)
	config["linux"] = map[string]any{"namespaces": []any{ // not that of the network, so that the test reaches the node on loopback
		map[string]any{"type": "mount"}, map[string]any{"type": "pid"}, map[string]any{"type": "ipc"}, map[string]any{"type": "uts"},
	}}
	if err := os.WriteFile(name, deploytest.Must(json.Marshal(config)), 0o600); err != nil {
		t.Fatal(err)
	}
}

// container is a container that runc runs in the foreground.
type container struct {
	process *harness.Process
	runc    []string // with the directory of its state
	id      string
}

// runContainer starts the container in bundle. It has ended when the test's files are deleted: cleanups run in reverse order.
func runContainer(t *testing.T, bundle string) *container {
	t.Helper()
	c := &container{runc: []string{"runc", "--root", t.TempDir()}, id: "agentos-test-" + strconv.Itoa(os.Getpid())}
	t.Cleanup(func() {
		if out := harness.Command(t, bound, "", nil, append(c.runc, "delete", "--force", c.id)...); out.Code != 0 {
			t.Errorf("runc delete: exit code %d\n%s", out.Code, out.Stderr)
		}
	})
	c.process = starter.Launch(t, bundle, nil, append(c.runc, "run", "--bundle", bundle, c.id))
	return c
}

func (c *container) ended() bool {
	select {
	case <-c.process.Done():
		return true
	default:
		return false
	}
}

// user returns the user ID of the container's first process.
func (c *container) user(t *testing.T) string {
	t.Helper()
	var state struct{ Pid int }
	out := harness.Command(t, bound, "", nil, append(c.runc, "state", c.id)...)
	if err := json.Unmarshal([]byte(out.Stdout), &state); err != nil {
		t.Fatalf("runc state: %v\n%s", err, out.Stderr)
	}
	status := string(deploytest.Must(os.ReadFile(fmt.Sprintf("/proc/%d/status", state.Pid))))
	if uid := regexp.MustCompile(`(?m)^Uid:\s+(\d+)`).FindStringSubmatch(status); uid != nil {
		return uid[1]
	}
	return strings.TrimSpace(status)
}
