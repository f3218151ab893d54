package machine

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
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

// UnitMayWrite reports whether the service can write to a directory, as far as its unit tells.
func (m *Machine) UnitMayWrite(dir string) bool {
	if !m.HasUnit() || unitProperty("ProtectSystem") != "strict" {
		return true
	}

	within := func(parent string) bool {
		relative, err := filepath.Rel(strings.TrimLeft(parent, "-+"), dir)
		return err == nil && filepath.IsLocal(relative)
	}
	return within(packageData) || slices.ContainsFunc(strings.Fields(unitProperty("ReadWritePaths")), within)
}

// UnitMayBind reports whether the service can listen on a port, as far as its unit tells.
func (m *Machine) UnitMayBind(port int) bool {
	text, _ := os.ReadFile("/proc/sys/net/ipv4/ip_unprivileged_port_start")
	lowest, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	if port == 0 || port >= lowest || !m.HasUnit() {
		return true
	}
	return strings.Contains(unitProperty("AmbientCapabilities"), "cap_net_bind_service")
}

// unitProperty returns a property of the unit with its drop-ins, or "".
func unitProperty(name string) string {
	out, _ := exec.Command("systemctl", "show", "--value", "--property="+name, serviceName).Output()
	return strings.TrimSpace(string(out))
}
