package node

import (
	"fmt"
	"math"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/connlimit"
	"github.com/nexixai/agentos/internal/zaplog"
)

// ownProcess configures process-wide state.
func (n *Node) ownProcess() {
	n.down.close("log of libraries", zap.RedirectStdLog(n.log.Named("library")))
	tuneMemory(n.o, n.log)
	files, err := raiseOpenFiles()
	if err != nil {
		n.log.Warn("failed to raise open file limit", zap.Error(err))
		return
	}
	n.log.Info("open file limit set", zap.Uint64("open_files", files))
}

// raiseOpenFiles raises the limit of open files to the system's maximum, because each open event stream takes one. It
// returns the resulting limit.
func raiseOpenFiles() (uint64, error) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0, err
	}
	if limit.Cur < limit.Max {
		limit.Cur = limit.Max
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
			return 0, err
		}
	}
	return uint64(limit.Cur), nil
}

// programMemory is the part of the resident memory that Go's limit doesn't count, which is mostly the program's code.
const programMemory = 96 << 20

// tuneMemory configures the garbage collector from the options, except where GOGC or GOMEMLIMIT is set.
func tuneMemory(o Options, log *zap.Logger) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(o.GCPercent)
	}
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	limit := int64(o.MemoryLimit)
	if limit == 0 {
		limit = memoryLimit("/")
	}
	if limit > 0 {
		limit -= min(limit/6, programMemory)
		debug.SetMemoryLimit(limit)
		log.Info("Go runtime memory limit set", zap.Stringer("bytes", Bytes(limit)))
	}
}

// memoryLimit returns the limit that suits the machine whose files are below root: nine tenths of what the process's control
// groups may use, or half of the machine's memory if they may use all of it. Below half, the collector runs as rarely as gc-percent
// allows; a heap that needs more could not even double between two collections. 0 means that nothing is known.
func memoryLimit(root string) int64 {
	machine := machineMemory(filepath.Join(root, "proc/meminfo"))
	if group := groupsMemory(root); group > 0 && (machine == 0 || group < machine) {
		return group / 10 * 9
	}
	return machine / 2
}

// machineMemory reads the machine's memory in bytes; 0 means unknown.
func machineMemory(name string) int64 {
	raw, _ := os.ReadFile(name)
	for line := range strings.Lines(string(raw)) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "MemTotal:" && f[2] == "kB" {
			n, _ := strconv.ParseInt(f[1], 10, 64)
			return n << 10
		}
	}
	return 0
}

// groupsMemory returns the lowest memory limit of the process's control group and the groups above it, in bytes; 0 means none.
func groupsMemory(root string) (least int64) {
	groups, _ := os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	for line := range strings.Lines(string(groups)) {
		part := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers, path
		if len(part) != 3 {
			continue
		}
		dir, name := "sys/fs/cgroup", "memory.max"
		switch part[1] {
		case "": // version 2
		case "memory":
			dir, name = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		default:
			continue
		}
		for path := filepath.Join("/", part[2]); ; path = filepath.Dir(path) { // a container may see the topmost directory only
			if n := groupMemory(filepath.Join(root, dir, path, name)); n > 0 && (least == 0 || n < least) {
				least = n
			}
			if path == "/" {
				break
			}
		}
	}
	return least
}

// groupMemory reads a control group's memory limit in bytes; 0 means none.
func groupMemory(name string) int64 {
	raw, err := os.ReadFile(name)
	if err != nil {
		return 0
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(raw)), 10, 64)
	if err != nil || n <= 0 || n == math.MaxInt64 {
		return 0
	}
	return n
}

// notify tells the service manager that started this process what the process does, by the protocol of sd_notify(3): lines such as
// READY=1, in one datagram. Without a service manager that asks for it, nothing happens.
func (n *Node) notify(lines string) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if !n.o.OwnsProcess || socket == "" {
		return
	}
	if err := sendDatagram(socket, lines); err != nil {
		n.log.Warn("failed to send status notification to systemd", zap.Error(err))
	}
}

// sendDatagram sends text to a Unix socket. A name that begins with @ is one without a file.
func sendDatagram(socket, text string) error {
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("NOTIFY_SOCKET: %w", err)
	}
	defer conn.Close()
	_, err = conn.Write([]byte(text))
	return err
}

// bufferLog replaces the node's own logger by one that never waits for standard error. Whoever ends
// the process has to call n.log.Sync first.
func (n *Node) bufferLog() (err error) {
	var log *zap.Logger // n.log changes during the start
	n.logBuffer = zaplog.NewBuffer(os.Stderr, func(dropped int64) {
		log.Warn("dropped log lines that could not be written to standard error", zap.Int64("dropped", dropped))
	})
	log, n.level, err = zaplog.New(zaplog.Options{Level: n.o.LogLevel, Format: n.o.LogFormat, Out: n.logBuffer})
	n.log = log
	return err
}

// droppedLogLines returns how many lines the node's own logger has dropped.
func (n *Node) droppedLogLines() int64 {
	if n.logBuffer == nil {
		return 0
	}
	return n.logBuffer.Dropped()
}

// exitOnStoreFailure ends the process after the store has logged why it can't continue.
func (n *Node) exitOnStoreFailure(error) {
	_ = n.log.Sync()
	os.Exit(1)
}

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
		n.log.Warn("open file limit is below the recommended minimum; raise it with ulimit -n or systemd's LimitNOFILE",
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
