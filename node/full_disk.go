package node

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
)

// On a disk below its floor, the store takes only the commands that are matched here. A tenant must not
// be able to store much with any of them.
var (
	// essentialVerbs end the names of commands that delete data or take rights away.
	essentialVerbs = []string{".delete", ".remove", ".drop", ".expire", ".revoke"}
	// essentialGroups begin the names of commands for backups, and for moving to members with larger disks.
	essentialGroups = []string{"backup.", "cluster."}

	essentialCommands = []string{
		// Retention, and what it waits for.
		"tenancy.tenant.update", "tenancy.sweep", "audit.period", "audit.cut", "run.clear", "run.forget_conversation",
		"feed.done", "feed.close", "ledger.write",
		// The export and the deletion of a tenant.
		"tenancy.tenant.export", "tenancy.tenant.status", "tenancy.tenant.entries", "tenancy.tenant.again",
		// Ending runs, which keep their files and their tenant from being deleted.
		"run.cancel", "run.overrun", "run.hand_back", "run.take_back", "run.let_go", "run.give_up", "run.told",
		"run.origin_told", "session.end", "forward.cancel",
		// The results of calls that were in progress, which would otherwise be overcharged, repeated or lost.
		"model.settle", "model.block", "run.settle", "webhook.record", "tool.tokens.swap",
		// The operator's access.
		"tenancy.admin.recover", "console.session.create", "console.session.swap", "peering.state",
	}
)

// essential reports whether commands of this kind work on a full disk.
func essential(kind string) bool {
	return slices.Contains(essentialCommands, kind) ||
		slices.ContainsFunc(essentialVerbs, func(verb string) bool { return strings.HasSuffix(kind, verb) }) ||
		slices.ContainsFunc(essentialGroups, func(group string) bool { return strings.HasPrefix(kind, group) })
}

// checkBackupRoom refuses a backup that would take the store's own disk below its floor.
func (n *Node) checkBackupRoom(directory string, size int64) error {
	if !sameDevice(directory, n.dir.store()) || int64(n.w.replica.DiskFree())-size >= n.w.replica.DiskFloor() {
		return nil
	}
	return fmt.Errorf("%s is on the store's own disk, which has no room for %d bytes above disk-floor: "+
		"write backups to another disk", directory, size)
}

func sameDevice(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && first.Sys().(*syscall.Stat_t).Dev == second.Sys().(*syscall.Stat_t).Dev
}
