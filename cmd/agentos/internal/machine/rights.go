package machine

import (
	"io/fs"
	"os"
	"syscall"
)

// anyID stands for the user or the group that a new file gets by itself.
const anyID = -1

// rights say who can use a file.
type rights struct {
	mode         fs.FileMode
	owner, group int
}

func rightsOf(info fs.FileInfo) rights {
	r := rights{mode: info.Mode().Perm(), owner: anyID, group: anyID}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		r.owner = int(stat.Uid)
		r.group = int(stat.Gid)
	}
	return r
}

// heldBy reports whether a file has these rights.
func (r rights) heldBy(info fs.FileInfo) bool {
	has := rightsOf(info)
	ownerFits := r.owner == anyID || r.owner == has.owner
	groupFits := r.group == anyID || r.group == has.group
	return ownerFits && groupFits && r.mode == has.mode
}

// rightsFor returns the rights of a file that replaces old, which is nil for a new one. Outside the
// package, the node's user is unknown. So a file keeps its rights, and root gives a new one to the owner
// of the configuration directory.
func (m *Machine) rightsFor(root *os.Root, old fs.FileInfo, readers Readers) rights {
	r := rights{mode: 0o600, owner: anyID, group: anyID}

	switch {
	case m.service != nil && readers == Node:
		r.mode = 0o640
		r.group = m.service.gid
	case m.Packaged():
	case old != nil:
		r = rightsOf(old)
		if readers == Operator {
			r.mode = 0o600
		}
	case readers == Node && os.Geteuid() == 0:
		if dir, err := root.Stat("."); err == nil {
			r = rightsOf(dir)
			r.mode = 0o600
		}
	}
	return r
}
