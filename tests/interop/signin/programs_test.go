package signin_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// The pinned programs. Debian's Caddy is too old: it doesn't replace Host for HTTPS upstreams.
const (
	caddyVersion    = "2.11.2"
	keycloakVersion = "26.7.3"
	keycloakSHA256  = "77657f30b7e90d70f727712ce1c967f430fd6a5e9f458d32d8c6df0635345f47"
)

// programs are the paths of Caddy's binary and of Keycloak's archive.
type programs struct{ caddy, keycloak string }

// installPrograms downloads what the user's cache directory lacks, so call it before InNamespace.
func installPrograms(t *testing.T) programs {
	harness.Needs(t, "java", "chromium", "tar")
	cache, err := os.UserCacheDir()
	must(t, err)
	cache = filepath.Join(cache, "agentos-tests")

	install := func(path string, argv ...string) string {
		if _, err := os.Stat(path); err == nil {
			return path
		}

		harness.Needs(t, argv[0])
		if out := harness.Command(t, 10*time.Minute, t.TempDir(), nil, argv...); out.Code != 0 {
			t.Fatalf("%v: got the exit code %d, want 0\n%s%s", argv, out.Code, out.Stdout, out.Stderr)
		}
		return path
	}

	var p programs
	prefix := filepath.Join(cache, "caddy-"+caddyVersion)
	p.caddy = install(filepath.Join(prefix, "bin", "caddy"),
		"micromamba", "create", "-q", "-y", "-p", prefix, "-c", "conda-forge", "caddy="+caddyVersion)
	p.keycloak = install(filepath.Join(cache, "keycloak-quarkus-dist-"+keycloakVersion+".tar.gz"),
		"mvn", "-q", "-B", "dependency:copy", "-DoutputDirectory="+cache,
		"-Dartifact=org.keycloak:keycloak-quarkus-dist:"+keycloakVersion+":tar.gz")

	archive, err := os.ReadFile(p.keycloak)
	must(t, err)
	if got := fmt.Sprintf("%x", sha256.Sum256(archive)); got != keycloakSHA256 {
		t.Fatalf("%s: got the SHA-256 %s, want %s; delete the file", p.keycloak, got, keycloakSHA256)
	}
	return p
}

// launchClean starts another project's program in dir, which is also its home, without this process's environment.
func launchClean(t *testing.T, dir string, env []string, argv ...string) *harness.Process {
	clean := []string{"env", "-i", "PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + dir}
	clean = append(clean, env...)
	return starter.Launch(t, dir, nil, append(clean, argv...))
}
