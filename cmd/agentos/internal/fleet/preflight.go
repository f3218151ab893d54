package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/node"
)

// preflight checks the machine before anything is started.
func (f *Fleet) preflight(ctx context.Context, p *phase) error {
	nodes := f.plan.nodes()
	p.Total = 4 + len(nodes)
	if err := f.writable(); err != nil {
		return p.failed("state directory", err, "choose a writable directory: "+f.program()+" up --state-dir DIR")
	}
	p.step("state directory %s is writable", f.o.StateDir)
	if err := f.endRemoval(p); err != nil {
		return p.failed("state directory", err, f.command("nuke --yes-really --hard"))
	}

	free, err := freeSpace(f.o.StateDir)
	if err != nil {
		return p.failed("disk", err, "choose another directory: "+f.program()+" up --state-dir DIR")
	}
	least, err := f.leastFree()
	if err != nil {
		return p.failed("settings", err, "correct the setting, then run "+f.program()+" up again")
	}
	if free < least {
		return p.failed("disk", fmt.Errorf("not enough disk space: %s has %v free, but at least %v is required",
			f.o.StateDir, rounded(free), rounded(least)), "free some space, or choose another directory: "+f.program()+" up --state-dir DIR")
	}
	p.step("disk has %v free", rounded(free))

	if err := f.checkClock(); err != nil {
		return p.failed("clock", err, "set the clock (timedatectl set-ntp true), then run "+f.program()+" up again")
	}
	p.step("clock reads %s", time.Now().UTC().Format(time.RFC3339))

	var files syscall.Rlimit
	err = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files)
	if err == nil && files.Max < 256 {
		err = fmt.Errorf("the open file limit (%d) is too low; it must be at least 256", files.Max)
	}
	if err != nil {
		return p.failed("open files", err, "ulimit -n 4096, then run "+f.program()+" up again")
	}
	p.step("open file limit is %d", files.Max)

	for _, n := range nodes {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := f.checkPorts(ctx, p, n); err != nil {
			return p.failed("ports of "+n.StackID, err, fmt.Sprintf("stop the process that uses the port (ss -lptn 'sport = "+
				":PORT'), or use other ports: %s up --base-port %d", f.program(), f.plan.BasePort+1000))
		}
	}
	return nil
}

func (f *Fleet) writable() error {
	if err := durable.MkdirAll(f.o.StateDir, 0o700); err != nil {
		return err
	}
	probe, err := os.CreateTemp(f.o.StateDir, ".probe-*")
	if err != nil {
		return err
	}
	_, err = probe.WriteString("probe\n")
	return errors.Join(err, probe.Sync(), probe.Close(), os.Remove(probe.Name()))
}

// leastFree returns the disk space that a new deployment requires: the limit below which nodes refuse work, plus half of
// that to work with.
func (f *Fleet) leastFree() (node.Bytes, error) {
	c, err := node.Load(node.Sources{EnvFile: f.o.Env, Env: func(name string) (string, bool) {
		if own(name) {
			return "", false
		}
		return os.LookupEnv(name)
	}})
	if err != nil {
		return 0, err
	}
	return c.Options.DiskFloor + c.Options.DiskFloor/2, nil
}

func freeSpace(dir string) (node.Bytes, error) {
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil {
		return 0, fmt.Errorf("failed to check free disk space in %s: %w", dir, err)
	}
	return node.Bytes(uint64(fs.Bavail) * uint64(fs.Bsize)), nil //nolint:unconvert // the types differ between systems
}

// rounded formats b for people, with one decimal.
func rounded(b node.Bytes) string { return Rounded(int64(b)) }

// Rounded writes a number of bytes with one decimal place, for people.
func Rounded(b int64) string {
	switch {
	case b >= 1<<30:
		return fmt.Sprintf("%.1f GiB", float64(b)/(1<<30))
	case b >= 1<<20:
		return fmt.Sprintf("%.1f MiB", float64(b)/(1<<20))
	case b >= 1<<10:
		return fmt.Sprintf("%.1f KiB", float64(b)/(1<<10))
	}
	return fmt.Sprintf("%d bytes", b)
}

// checkClock returns an error if the system time is impossible: more than a day before this binary was built, or before the
// deployment was created.
func (f *Fleet) checkClock() error {
	now := time.Now()
	if built, err := time.Parse(time.RFC3339, f.o.Build.Timestamp); err == nil && now.Before(built.Add(-24*time.Hour)) {
		return fmt.Errorf("the system time (%s) is earlier than this binary's build time (%s)",
			now.UTC().Format(time.RFC3339), built.UTC().Format(time.RFC3339))
	}
	if info, err := os.Stat(filepath.Join(f.o.StateDir, planName)); err == nil && info.ModTime().After(now.Add(24*time.Hour)) {
		return fmt.Errorf("the system time (%s) is earlier than this deployment's creation time (%s)",
			now.UTC().Format(time.RFC3339), info.ModTime().UTC().Format(time.RFC3339))
	}
	return nil
}
