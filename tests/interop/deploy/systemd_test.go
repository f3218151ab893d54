package deploy_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
)

const unit = files + "package/agentos.service"

// TestUnit lets systemd read the unit: it must understand every line, and give an exposure of at most 2.0 of 10.
//
// Requirements: N7, O8.
func TestUnit(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "systemd-analyze")
	text, err := os.ReadFile(unit)
	if err != nil {
		t.Fatal(err)
	}
	verify := func(text string) string {
		// The program has to exist, so the unit gets the one under test.
		text = strings.ReplaceAll(text, "/usr/bin/agentos", `"`+suite.Binary(t)+`"`)
		name := filepath.Join(t.TempDir(), "agentos.service")
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		out := harness.Command(t, bound, t.TempDir(), nil, "systemd-analyze", "verify", "--man=no", name)
		return out.Stdout + out.Stderr
	}
	if said := verify(string(text)); said != "" {
		t.Errorf("systemd-analyze verify: %s", said)
	}
	if said := verify(strings.Replace(string(text), "Restart=", "Restrt=", 1)); !strings.Contains(said, "Restrt") {
		t.Errorf("a misspelt option is not noticed: %q", said)
	}
	out := harness.Command(t, bound, t.TempDir(), nil, "systemd-analyze", "security", "--offline=true", "--threshold=20", deploytest.Must(filepath.Abs(unit)))
	if out.Code != 0 {
		t.Errorf("systemd-analyze security: exit code %d\n%s%s", out.Code, out.Stdout, out.Stderr)
	}
}

// TestUnit_SystemCalls compares the system calls of a working node with those that the unit's filter allows. Nothing else would tell
// before the service runs under systemd.
//
// Requirements: N7.
func TestUnit_SystemCalls(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "systemd-analyze", "strace")
	text, err := os.ReadFile(unit)
	if err != nil {
		t.Fatal(err)
	}
	allowed := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		if filter, ok := strings.CutPrefix(strings.TrimSpace(line), "SystemCallFilter="); ok {
			set, without := strings.CutPrefix(filter, "~")
			for _, call := range systemCalls(t, set) {
				allowed[call] = !without
			}
		}
	}
	c := harness.NewOrganization(t, suite.Binary(t), &starter, "acme")
	trace := filepath.Join(t.TempDir(), "calls")
	wrapper := filepath.Join(t.TempDir(), "agentos")
	script := "#!/bin/sh\nexec strace -D -f -c -S name -U name -o '" + trace + "' '" + suite.Binary(t) + `' "$@"` + "\n"
	if err := os.WriteFile(wrapper, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	n := c.Restored(t, "stk_a")
	n.Binary = wrapper
	n.Launch(t)
	n.AwaitReady(t)
	tn := harness.NewTenant(t, c.Admin(t, 0), nil)
	tn.Complete(t, `/call tool.kv.put {"key":"k","value":42}`, nil)
	n.Stop(t)
	var used []string // strace writes them after the node has ended
	harness.Poll(bound, 50*time.Millisecond, func() bool {
		used = strings.Fields(string(deploytest.Must(os.ReadFile(trace))))
		return slices.Contains(used, "total")
	})
	if !slices.Contains(used, "fdatasync") && !slices.Contains(used, "fsync") {
		t.Fatalf("strace has not seen the node work: %v", used)
	}
	known := systemCalls(t, "@known")
	for _, call := range used {
		if call != "syscall" && slices.Contains(known, call) && !allowed[call] { // which is the heading, although some processors have such a call
			t.Errorf("the node uses %s, which the unit's SystemCallFilter refuses", call)
		}
	}
}

// systemCalls returns the system calls of one of systemd's sets, and of the sets in it.
func systemCalls(t *testing.T, set string) (calls []string) {
	t.Helper()
	out := harness.Command(t, bound, t.TempDir(), nil, "systemd-analyze", "syscall-filter", set)
	if out.Code != 0 {
		t.Fatalf("systemd-analyze syscall-filter %s: exit code %d\n%s", set, out.Code, out.Stderr)
	}
	for line := range strings.Lines(out.Stdout) {
		switch name := strings.TrimSpace(line); {
		case !strings.HasPrefix(line, "    ") || strings.HasPrefix(name, "#"):
		case strings.HasPrefix(name, "@"):
			calls = append(calls, systemCalls(t, name)...)
		default:
			calls = append(calls, name)
		}
	}
	return calls
}
