package fleet

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// LogFiles returns the path of each node's log file by stack id, or only that of the named node if stackID isn't "".
func (f *Fleet) LogFiles(stackID string) (map[string]string, error) {
	if err := f.exists(); err != nil {
		return nil, err
	}
	files := map[string]string{}
	var known []string
	for _, n := range f.plan.nodes() {
		known = append(known, n.StackID)
		if stackID == "" || stackID == n.StackID {
			files[n.StackID] = f.logFile(n.StackID)
		}
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("node %q not found in the deployment; available nodes: %s", stackID, strings.Join(known, ", "))
	}
	return files, nil
}

// tail returns up to n of the last lines of a file, starting at offset. It reads at most the last 256 KiB.
func tail(name string, offset int64, n int) []string {
	file, err := os.Open(name)
	if err != nil {
		return nil
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil
	}
	const most = 256 << 10
	from := max(offset, info.Size()-most)
	raw := make([]byte, max(0, info.Size()-from))
	read, _ := file.ReadAt(raw, from)
	text := strings.TrimRight(string(raw[:read]), "\n")
	if text == "" {
		return nil
	}
	lines := strings.Split(text, "\n")
	if from > offset && len(lines) > 1 {
		lines = lines[1:] // the first one is incomplete
	}
	return lines[max(0, len(lines)-n):]
}

// markLogs records the size of each node's log, for withLog.
func (f *Fleet) markLogs() {
	f.logAt = map[string]int64{}
	for _, n := range f.plan.nodes() {
		if info, err := os.Stat(f.logFile(n.StackID)); err == nil {
			f.logAt[n.StackID] = info.Size()
		}
	}
}

// withLog adds the last warnings and errors to an error that a node has logged since the action began: older lines and those of lower
// levels are unrelated to the failure. If the node has ended, it adds the last lines of any kind.
func (f *Fleet) withLog(e *FailedError, n planNode, most int) *FailedError {
	e.LogFile = f.logFile(n.StackID)
	if _, alive, err := f.running(n.StackID); err == nil && !alive {
		e.Log = tail(e.LogFile, 0, most)
		return e
	}
	lines := slices.DeleteFunc(tail(e.LogFile, f.logAt[n.StackID], 1<<20), func(line string) bool {
		return strings.HasPrefix(line, `{"level":"info"`) || strings.HasPrefix(line, `{"level":"debug"`)
	})
	e.Log = lines[max(0, len(lines)-most):]
	return e
}
