package node

import (
	"syscall"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/connlimit"
)

const (
	// minOpenFiles is the lowest limit of open files whose reserve is enough for a store of any size.
	minOpenFiles = 1024
	// maxOpenFiles stands for any higher limit, and for none.
	maxOpenFiles = 1 << 20
)

// descriptors divides the process's limit of open files.
type descriptors struct {
	limit     int
	perEngine int // for each engine of the store, of which up to four are open at once
	inbound   *connlimit.Inbound
	outbound  *connlimit.Outbound
}

// planDescriptors sets aside a reserve for the store, for gossip, and for connections to members and to
// the operator's services. The rest is for accepted connections, and for those that tenants cause.
func (n *Node) planDescriptors() {
	limit := maxOpenFiles
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		limit = int(min(uint64(files.Cur), maxOpenFiles))
	}
	if limit < minOpenFiles {
		n.log.Warn("the limit of open files is too low for a large store; raise it (ulimit -n, LimitNOFILE)",
			zap.Int("open_files", limit), zap.Int("minimum", minOpenFiles))
	}
	rest := limit - min(256+limit/8, limit/2, 2560)
	n.w.descriptors = descriptors{
		limit: limit, perEngine: min(limit/32, 512),
		inbound: connlimit.NewInbound(rest * 5 / 8), outbound: connlimit.NewOutbound(rest * 3 / 8),
	}
}

// eventStreams returns how many event streams fit. They leave a tenant connections for other requests,
// such as the one that cancels a run.
func (d descriptors) eventStreams() int { return d.inbound.Pinnable() * 3 / 4 }
