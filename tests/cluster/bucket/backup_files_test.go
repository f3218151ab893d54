package bucket_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// Backups survive a bucket that fails, a small disk, a copy of the cluster and an upgrade.
//
// Requirements: N7.
func TestFileBucket_BackupsSinceRelease(t *testing.T) {
	form.RequireLong(t) // too slow for CI
	t.Parallel()
	released := harness.StampedRelease(t, keylessVersion)
	harness.Needs(t, "weed")
	if !harness.InNamespace(t, suite.Binary(t), 20*time.Minute) {
		return
	}
	network := harness.NewNetwork(t, 0)
	s3 := harness.NewS3(t, &starter)
	for _, c := range []struct {
		name, binary string
		test         func(*backupSite)
	}{
		{"outage", suite.Binary(t), backUpInOutage},
		{"lost_object", suite.Binary(t), backUpLostObject},
		{"incremental", suite.Binary(t), backUpIncrementally},
		{"booted_image", suite.Binary(t), backUpBesideImage},
		{"upgrade", released, backUpAcrossUpgrade},
	} {
		t.Run(c.name, func(t *testing.T) { c.test(newBackupSite(t, c.binary, network, s3)) })
	}
}

func backUpInOutage(s *backupSite) {
	fileID := s.upload(600_000)
	s.putTarget("--keep-last=1")
	complete := s.get(offsitePath).Str("backup_target.last_backup.name")
	late := harness.NewTenant(s, s.cluster.Admin(s, 0), nil)

	s.bucket.SetFault(harness.S3Error(404, "NoSuchBucket"))
	out := s.admin(1, "backup targets run offsite")
	if got := s.stored(".backup$"); len(got) != 2 || !slices.Contains(got, complete) {
		s.Fatalf("got the backups %q, want %s and an incomplete one", got, complete)
	}
	s.wantText(out, "incomplete", fileID, "NoSuchBucket")
	s.wantText(s.admin(0, "backup targets get offsite"), "incomplete backup", complete)
	if want := `agentos_backup_failures_total{target="offsite"} 1`; !s.node.Shows(s, "", want) {
		s.Errorf("got other metrics, want %s", want)
	}
	s.wantText(s.runOn(s.node, 1, "backup verify", append(s.newest(), s.sealFlag())...), "missing file", fileID)

	s.bucket.SetFault(nil) // so the restore finds the file after all
	n := s.spare("stk_restored")
	s.wantText(s.restore(n, 1, s.newest()...), "--allow-incomplete", complete)
	s.restore(n, 0, append(s.newest(), "--allow-incomplete")...)
	n.Client(late.Key).Want(s, 200, "GET", "/v1/agents", nil)

	s.admin(0, "backup targets run offsite")
	if got := s.stored(".backup"); len(got) != 1 || got[0] == complete {
		s.Errorf("after the outage: got %q, want only a new backup", got)
	}
}

func backUpLostObject(s *backupSite) {
	lost := s.upload(600_000)
	objects := s.bucket.Objects(s, strings.TrimSuffix(s.folder, "/"))
	s.upload(300_000)
	file := filepath.Join(s.TempDir(), "acme.backup")
	s.admin(0, "backup --out", file)
	s.bucket.Delete(s, s.folder+objects[slices.IndexFunc(objects, func(o string) bool { return strings.HasSuffix(o, "-01") })])

	s.wantText(s.admin(7, "backup --out", file), lost, file+".incomplete")
	s.runOn(s.node, 0, "backup verify", file, s.sealFlag())
	if _, err := s.node.Client(s.key).Try(s.Context(), "POST", "/v1/admin/backup", nil); err == nil {
		s.Error("without allow_incomplete: got a whole response, want one that breaks off")
	}

	n := s.spare("stk_restored")
	args := append([]string{file + ".incomplete", "--files-s3-prefix", s.prefix}, s.target.Flags("--files-s3-")...)
	s.wantText(s.restore(n, 1, args...), lost, "--allow-incomplete")
	if got := s.stored(""); len(got) > 0 {
		s.Errorf("after a refused restore: got the objects %q, want none", got)
	}
	delete(s.files, lost)
	s.wantText(s.restore(n, 0, append(args, "--allow-incomplete")...), lost)
	n.Client(s.tenantKey).Want(s, 404, "GET", "/v1/files/"+lost, nil)

	// The deletion is in the audit chain, which verify checks.
	s.runOn(n, 0, "backup --out", append([]string{file}, clustertest.AdminFlagsOf(s.T, n, s.key)...)...)
	s.runOn(n, 0, "backup verify", file, s.sealFlag())
}

func backUpIncrementally(s *backupSite) {
	count, disk := form.Pick(5, 63), form.Pick("64m", "300000000")
	folder := s.prefix
	s.prefix += "acme" // without a slash, as people type it
	total := int64(count) * 16 << 20
	for range count {
		s.upload(16 << 20)
	}
	small := s.upload(1000)
	slow := func() harness.S3Fault { // long enough for progress to be shown
		return harness.S3Delay(1200 * time.Millisecond).Times(3).When(func(r *http.Request) bool {
			return r.Method == "GET" && strings.Contains(r.URL.Path, ".files/")
		})
	}
	s.target.SetFault(slow())
	if err := harness.ResetPeak(s.node.Pid()); err != nil {
		s.Fatal(err)
	}
	if got := s.putTarget("--incremental", "--keep-last=2"); !slices.Contains(got, "copying_files") {
		s.Errorf("got the phases %q, want copying_files", got)
	}
	peak, err := harness.PeakRSS(s.node.Pid())
	if s.Logf("the first backup took at most %d MiB of memory", peak>>20); err != nil || peak > 700<<20 {
		s.Errorf("got a peak of %d MiB (%v), want at most 700", peak>>20, err)
	}

	s.node.Client(s.tenantKey).Want(s, 204, "DELETE", "/v1/files/"+small, nil)
	delete(s.files, small)
	s.upload(1000)
	transferred := func() int64 {
		return s.bucket.Downloaded.Load() + s.target.Uploaded.Load() + s.target.Downloaded.Load()
	}
	before := transferred()
	s.admin(0, "backup targets run offsite")
	second := transferred() - before
	if s.Logf("the second backup transferred %d bytes, for %d bytes of files", second, total); second >= total/100 {
		s.Errorf("got %d bytes, want under 1 %% of the files", second)
	}
	if got := s.stored(".files/"); len(got) != count+2 {
		s.Errorf("while a backup has the deleted file: got %d copies, want %d", len(got), count+2)
	}
	s.bucket.SetFault(harness.S3Error(404, "NoSuchBucket")) // for good
	s.admin(0, "backup targets run offsite")
	if got := s.stored(".files/"); len(got) != count+1 {
		s.Errorf("after that backup's expiry: got %d copies, want %d", len(got), count+1)
	}

	s.cluster.MountDisk(s, "stk_small", disk)
	n := s.spare("stk_small", "--disk-floor=1MiB")
	s.wantText(s.restore(n, 1, s.newest()...), "no space left", "--files-s3")
	s.target.SetFault(slow())
	out := s.restore(n, 0, append(s.newest(), s.target.Flags("--files-s3-")...)...)
	s.wantText(out, fmt.Sprintf("of %d MiB of files", total>>20))

	s.target.Put(s, folder+s.stored(".files/")[0], []byte("damaged"))
	byName := append(s.newest(), s.sealFlag())
	byName[0] += s.get(offsitePath).Str("backup_target.last_backup.name")
	s.wantText(s.runOn(s.node, 1, "backup verify", byName...), "is damaged")
}

// An image is booted without any command, and a tenant is deleted there.
func backUpBesideImage(s *backupSite) {
	tn := harness.NewTenant(s, s.cluster.Admin(s, 0), nil)
	s.putTarget("--keep-last=1")
	image := s.node.CloneOn(s, s.network.AddHost(s))
	image.Machine.Block(s.node.Machine)
	s.admin(0, "backup targets run offsite")
	want := s.stored("")

	image.Launch(s)
	image.AwaitReady(s)
	flags := clustertest.AdminFlagsOf(s.T, image, s.key)
	for range 2 { // asking again adopts nothing
		s.wantText(s.runOn(image, 1, "backup targets run offsite", flags...), "another copy", want[0])
	}
	s.wantText(s.runOn(image, 0, "backup targets list", flags...), "paused")
	image.Client(s.key).Want(s, 200, "POST", "/v1/admin/tenants/"+tn.ID+":disable", "{}")
	image.Client(s.key).Want(s, 202, "DELETE", "/v1/admin/tenants/"+tn.ID, nil)
	s.wantText(s.runOn(image, 0, "cluster status", flags...), "backup target offsite is paused")
	harness.Poll(bound, 50*time.Millisecond, func() bool { return len(s.stored("-disputed-tenants.json")) > 0 })
	image.Stop(s)

	added := slices.Concat(s.stored("-conflict.json"), s.stored("-disputed-tenants.json"))
	if got := s.stored(""); len(added) != 2 || len(got) != len(want)+2 || !slices.Contains(got, want[0]) {
		s.Errorf("got the objects %q, want %q, a conflict marker and the disputed tenants", got, want)
	}
	s.wantText(s.restore(s.spare("stk_disputed"), 0, s.newest()...), "during a backup conflict", tn.ID)

	// A recovery from data that lacks the last backup is no copy.
	lagging := s.node.CloneOn(s, s.network.AddHost(s))
	s.admin(0, "backup targets run offsite")
	s.node.Kill(s)
	s.node = lagging
	s.runOn(lagging, 0, "cluster recover --yes-really --data-dir", lagging.DataDir)
	lagging.Launch(s)
	lagging.AwaitReady(s)
	s.admin(0, "backup targets run offsite")
}

// The site begins with files that have no key. Its backups restore before and after the upgrade.
func backUpAcrossUpgrade(s *backupSite) {
	for range form.Pick(1, 7) {
		s.upload(16 << 20)
	}
	s.upload(1)
	s.putTarget("--keep-last=2")
	s.cluster.MountDisk(s, "stk_small", "100m")
	s.restore(s.spare("stk_small", "--disk-floor=1MiB"), 0, append(s.newest(), s.target.Flags("--files-s3-")...)...)

	s.node.Stop(s)
	s.node.Binary = suite.Binary(s.T)
	s.node.Launch(s)
	s.node.AwaitReady(s)
	s.admin(0, "backup targets run offsite")
	s.restore(s.spare("stk_upgraded"), 0, s.newest()...)

	s.upload(1)
	s.putTarget("--keep-last=2", "--incremental")
	s.admin(0, "backup targets run offsite")
	if got := s.stored(".backup$"); len(got) != 2 {
		s.Errorf("got the backups %q, want one of each kind", got)
	}
	s.restore(s.spare("stk_final"), 0, s.newest()...)
}

// The store of a backup is opened before its checksums, which follow the files, have been read. Damage
// anywhere must still be reported as such, and leave nothing behind.
func TestRestore_DamageBeforeFiles(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(new(s3server.Bucket))
	defer server.Close()
	c := harness.NewCluster(t, suite.Binary(t), &starter, 1)
	root := c.Admin(t, 0)
	root.Want(t, 201, "PUT", clustertest.FileBucketPath, s3server.Settings(server.URL))
	clustertest.StoredFiles{}.Upload(t, 1000, harness.NewTenant(t, root, nil).Client)
	whole := root.Want(t, 200, "POST", "/v1/admin/backup", nil).Body
	rest := bytes.NewReader(whole)
	for archive := tar.NewReader(rest); ; {
		h, err := archive.Next()
		if err != nil {
			break
		}
		for part, parts := 0, form.Pick(2, 20); part < parts && h.Size > 0 && h.Name != "0-about"; part++ {
			damaged, dir := slices.Clone(whole), t.TempDir()
			damaged[len(whole)-rest.Len()+int(h.Size)*part/parts] ^= 0x10
			if err := os.WriteFile(filepath.Join(dir, "backup"), damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			out := harness.Command(t, bound, dir, nil, suite.Binary(t), "restore", "--from=backup", "--data-dir=data",
				"--seal-key-file", filepath.Join(c.Nodes[0].DataDir, "trust", "seal.key"))
			left, _ := os.ReadDir(filepath.Join(dir, "data"))
			if out.Code != 1 || !strings.Contains(out.Stderr, "the file is damaged") || len(left) > 0 {
				t.Errorf("%s, part %d: got exit code %d, %v and %.500q, want 1, no files and a damaged backup",
					h.Name, part, out.Code, left, out.Stderr)
			}
		}
	}
}
