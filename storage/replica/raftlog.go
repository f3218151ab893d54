package replica

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/zaplog"
)

// repeatEvery is the interval at which a persistent problem is logged again.
const repeatEvery = time.Minute

// routine is what raft warns of whenever a member starts, catches up or stops. Nobody has to do anything about it.
var routine = regexp.MustCompile(`^(failed to get previous log|skipping application of old log): |^failed to decode incoming command: .*use of closed network connection`)

// raftLines writes raft's warnings and errors to our logger. While a member is unreachable, raft reports it about ten times a
// second. Here it is logged once, then once a minute with the number of omitted messages, and finally when it is over.
type raftLines struct {
	log     *zap.Logger
	repeats *zaplog.Limiter
}

func newRaftLines(log *zap.Logger) *raftLines {
	return &raftLines{log: log, repeats: zaplog.NewLimiter(repeatEvery)}
}

// logger returns the logger for raft.
func (w *raftLines) logger() hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Name: "raft", Level: hclog.Warn, Output: w, DisableTime: true})
}

// Write implements io.Writer; p is one line.
func (w *raftLines) Write(p []byte) (int, error) {
	level, text, _ := strings.Cut(strings.TrimSpace(string(p)), " ")
	text = strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(text), "raft:"))
	if routine.MatchString(text) {
		w.log.Debug("raft", zap.String("detail", text))
		return len(p), nil
	}
	left, allowed := w.repeats.Allow(raftKey(text))
	if !allowed {
		return len(p), nil
	}
	fields := []zap.Field{zap.String("detail", text)}
	if left > 0 {
		fields = append(fields, zap.Int("left_out", left))
	}
	if level == "[ERROR]" {
		w.log.Error("raft", fields...)
	} else {
		w.log.Warn("raft", fields...)
	}
	return len(p), nil
}

// raftKey returns what repeated messages have in common: the text, and the member concerned if the first field names one. Other
// fields are times, terms and ports that differ each time.
func raftKey(text string) string {
	head, rest, ok := strings.Cut(text, "=")
	if !ok {
		return text
	}
	value, _, _ := strings.Cut(rest, " ")
	if quoted, ok := strings.CutPrefix(rest, `"`); ok {
		value, _, _ = strings.Cut(quoted, `"`)
	}
	switch name := head[strings.LastIndexByte(head, ' ')+1:]; name {
	case "peer", "target", "server-id", "id", "address":
		return head + "=" + value
	}
	return head
}

// responds logs that a member responds again if raft had reported a problem with it. names are its server ID and address.
func (w *raftLines) responds(names ...string) {
	ended, left := w.repeats.Forget(func(key string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return name != "" && strings.Contains(key, name) })
	})
	if ended > 0 {
		w.log.Info("Raft member reachable again", zap.String("server_id", names[0]), zap.Int("left_out", left))
	}
}

// led logs that there is a leader again if there were problems. Problems in a new term are logged anew.
func (w *raftLines) led(leader string) {
	if ended, left := w.repeats.Forget(func(string) bool { return true }); ended > 0 {
		w.log.Info("Raft leader elected", zap.String("server_id", leader), zap.Int("left_out", left))
	}
}
