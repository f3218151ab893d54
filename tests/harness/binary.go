package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

// Environment variables that control the suites.
const (
	// EnvBinary is the path of an existing binary. If it is set, the suites don't build one.
	EnvBinary = "AGENTOS_TEST_BINARY"
	// EnvRace, if not empty, makes the suites build the binary with the race detector.
	EnvRace = "AGENTOS_TEST_RACE"
)

// Build provides the binary under test. One value serves a whole test process.
type Build struct {
	// keepsCgo leaves CGO_ENABLED as go test has it, so that the build reuses the packages that go test
	// has compiled. Otherwise the binary is static, like a released one, and most are compiled again.
	keepsCgo bool

	once sync.Once
	dir  string
	path string
	err  error
}

// Binary returns the path of the agentos binary, which it builds on the first call.
func (b *Build) Binary(tb testing.TB) string {
	tb.Helper()
	path, err := b.Path()
	if err != nil {
		tb.Fatalf("build agentos: %v", err)
	}
	return path
}

// Path is like Binary, for programs that are not tests.
func (b *Build) Path() (string, error) {
	b.once.Do(b.build)
	return b.path, b.err
}

// Close removes the binary if it was built here.
func (b *Build) Close() {
	if b.dir != "" {
		_ = os.RemoveAll(b.dir)
	}
}

func (b *Build) build() {
	if given := os.Getenv(EnvBinary); given != "" {
		if b.path, b.err = filepath.Abs(given); b.err == nil {
			_, b.err = os.Stat(b.path)
		}
		return
	}
	root, err := Root()
	if err != nil {
		b.err = err
		return
	}
	if b.dir, b.err = os.MkdirTemp("", "agentos-binary-"); b.err != nil {
		return
	}
	out := filepath.Join(b.dir, "agentos")
	args := []string{"build", "-o", out}
	env := os.Environ()
	if os.Getenv(EnvRace) != "" {
		args = append(args, "-race")
		env = append(env, "CGO_ENABLED=1")
	} else if !b.keepsCgo {
		env = append(env, "CGO_ENABLED=0")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "go", append(args, "./cmd/agentos")...)
	cmd.Dir, cmd.Env = root, env
	if text, err := cmd.CombinedOutput(); err != nil {
		b.err = fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, text)
		return
	}
	b.path = out
}

// Root returns the directory that contains go.mod, searching upwards from the working directory. Go runs a package's tests in
// its own directory.
func Root() (string, error) {
	start, err := os.Getwd()
	if err != nil {
		return "", err
	}
	dir := start
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		up := filepath.Dir(dir)
		if up == dir {
			return "", errors.New("harness: go.mod not found above " + start)
		}
		dir = up
	}
}
