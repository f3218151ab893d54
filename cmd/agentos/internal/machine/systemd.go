package machine

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// HasUnit reports whether systemd runs the node.
func (m *Machine) HasUnit() bool {
	_, err := os.Stat("/run/systemd/system")
	return m.service != nil && err == nil
}

// StartUnit starts the node, now and at each boot. It returns once the node's listeners are open.
func (m *Machine) StartUnit(ctx context.Context) error {
	if systemctl(ctx, "is-active") == nil && systemctl(ctx, "is-enabled") == nil {
		return nil
	}

	m.Changed = true
	if err := systemctl(ctx, "enable", "--now"); err != nil {
		return fmt.Errorf("the node did not start: %s", cmp.Or(m.LastLog(ctx), err.Error()))
	}
	return nil
}

// StopUnit stops the node.
func (m *Machine) StopUnit(ctx context.Context) error { return systemctl(ctx, "stop") }

// LastLog returns the last lines that the node has written, or "".
func (m *Machine) LastLog(ctx context.Context) string {
	out, _ := exec.CommandContext(ctx, "journalctl", "--lines=2", "--output=cat", "--quiet",
		"_SYSTEMD_UNIT="+serviceName+".service", "SYSLOG_IDENTIFIER="+serviceName).Output()
	return strings.TrimSpace(string(out))
}

// DropIns returns the files with which the operator has changed the unit.
func (m *Machine) DropIns() []string {
	if !m.Packaged() {
		return nil
	}

	files, _ := filepath.Glob("/etc/systemd/system/" + serviceName + ".service.d/*.conf")
	return files
}

func systemctl(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, "systemctl", append(args, serviceName)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", args[0], err, strings.TrimSpace(string(out)))
	}
	return nil
}
