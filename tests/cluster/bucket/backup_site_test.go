package bucket_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/harness"
)

// A backupSite is a node on its own machine, with a tenant, a file bucket and a place for backups.
// The last two are behind separate proxies.
type backupSite struct {
	*testing.T
	network        *harness.Network
	cluster        *harness.Cluster
	node           *harness.Node
	key, tenantKey string
	files          clustertest.StoredFiles
	bucket, target *harness.S3
	folder, prefix string // of the files, and of the backups
}

func newBackupSite(t *testing.T, binary string, network *harness.Network, s3 *harness.S3) *backupSite {
	t.Helper()
	s := &backupSite{
		T: t, network: network, cluster: harness.NewOrganization(t, binary, &starter, "acme"), files: clustertest.StoredFiles{},
		bucket: s3.Fork(t), target: s3.Fork(t), prefix: filepath.Base(t.Name()) + "/",
	}
	s.node = s.cluster.AddNodeOn(t, network.AddHost(t), "stk_n1")
	s.key, s.tenantKey = s.cluster.AdminKey(t), harness.NewTenant(t, s.cluster.Admin(t, 0), nil).Key
	s.admin(0, "cluster file-bucket put", s.bucket.Flags("--s3-")...)
	s.folder = s.get(clustertest.FileBucketPath).Str("file_bucket.folder")
	return s
}

// runOn runs the node's binary on its machine, and returns all output.
func (s *backupSite) runOn(n *harness.Node, wantCode int, command string, args ...string) string {
	s.Helper()
	argv := slices.Concat([]string{n.Binary}, strings.Fields(command), args)
	out := n.Machine.Run(s, 10*time.Minute, s.TempDir(), nil, argv...)
	if out.Code != wantCode || strings.Contains(out.Stdout+out.Stderr, harness.S3Secret) {
		s.Fatalf("%s: got exit code %d, want %d and no secret:\n%s%s", command, out.Code, wantCode, out.Stdout, out.Stderr)
	}
	return out.Stdout + out.Stderr
}

func (s *backupSite) admin(wantCode int, command string, args ...string) string {
	s.Helper()
	return s.runOn(s.node, wantCode, command, append(args, clustertest.AdminFlagsOf(s.T, s.node, s.key)...)...)
}

func (s *backupSite) get(path string) harness.Answer {
	s.Helper()
	return s.node.Client(s.key).Want(s, 200, "GET", path, nil)
}

func (s *backupSite) wantText(got string, want ...string) {
	s.Helper()
	for _, text := range want {
		if !strings.Contains(got, text) {
			s.Errorf("got %q, want it to contain %q", got, text)
		}
	}
}

// upload adds a file, and returns its id.
func (s *backupSite) upload(size int) (fileID string) {
	s.Helper()
	one := clustertest.StoredFiles{}
	one.Upload(s.T, size, s.node.Client(s.tenantKey))
	for fileID = range one {
		s.files[fileID] = one[fileID]
	}
	return fileID
}

const offsitePath = "/v1/admin/backup-targets/offsite"

// putTarget creates the target offsite, waits for its first backup, and returns the phases that it saw.
func (s *backupSite) putTarget(flags ...string) (phases []string) {
	s.Helper()
	s.admin(0, "backup targets put offsite --s3-prefix "+s.prefix, append(flags, s.target.Flags("--s3-")...)...)
	var a harness.Answer
	harness.Poll(10*time.Minute, 100*time.Millisecond, func() bool {
		a = s.get(offsitePath)
		phases = append(phases, a.Str("backup_target.progress.phase"))
		return a.Str("backup_target.last_backup.name")+a.Str("backup_target.last_failure.reason") != ""
	})
	if a.Str("backup_target.last_backup.name") == "" {
		s.Fatalf("got %s, want a first backup", a.Body)
	}
	return slices.Compact(phases)
}

// stored returns the target's objects whose names contain a text; "$" marks the end.
func (s *backupSite) stored(text string) []string {
	s.Helper()
	return slices.DeleteFunc(s.target.Objects(s, filepath.Dir(s.prefix)), func(name string) bool {
		return !strings.Contains(name+"$", text)
	})
}

func (s *backupSite) sealFlag() string {
	return "--seal-key-file=" + filepath.Join(s.node.DataDir, "trust", "seal.key")
}

// newest returns the arguments that name the target's newest backup.
func (s *backupSite) newest() []string {
	return append([]string{"s3://" + s.target.Bucket + "/" + s.prefix}, s.target.AccessFlags("--s3-")...)
}

// spare returns a node of this release on a new machine, for a restore.
func (s *backupSite) spare(name string, args ...string) *harness.Node {
	n := s.cluster.PlaceNode(s.network.AddHost(s), name, args...)
	n.Binary = suite.Binary(s.T)
	return n
}

// restore restores from the first argument. After a success, it checks that the node serves all files.
func (s *backupSite) restore(n *harness.Node, wantCode int, args ...string) string {
	s.Helper()
	out := s.runOn(n, wantCode, "restore --from", append(args, "--data-dir", n.DataDir, "--stack-id", n.Name, s.sealFlag())...)
	if wantCode == 0 {
		n.Launch(s)
		n.AwaitReady(s)
		s.files.Verify(s.T, n.Client(s.tenantKey))
	}
	return out
}
