package gossip

import (
	"io"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/internal/zaplog"
)

const (
	// logInterval is the interval at which a persistent problem is logged again: untrusted packets can arrive at any rate.
	logInterval = time.Minute
	// maxDetail limits a log line, in bytes: it may contain untrusted text.
	maxDetail = 512
)

// levels converts memberlist's "[WARN] …" lines to leveled log entries, and counts those about dropped input.
type levels struct {
	log     *zap.Logger
	repeats *zaplog.Limiter
	dropped *atomic.Int64
}

var _ io.Writer = (*levels)(nil)

// Write implements io.Writer; b is one line.
func (w *levels) Write(b []byte) (int, error) {
	level, text, ok := strings.Cut(strings.TrimSpace(string(b)), "] ")
	if !ok {
		level, text = "", level
	}
	text = strings.TrimPrefix(text, "memberlist: ")
	tell := w.log.Debug
	message := "gossip"
	switch strings.TrimPrefix(level, "[") {
	case "ERR", "ERROR":
		tell, message = w.log.Warn, "gossip error"
	case "WARN":
		tell, message = w.log.Info, "gossip warning"
	default:
		tell(message, zap.String("detail", text))
		return len(b), nil
	}
	if drops(text) {
		w.dropped.Add(1)
	}
	left, first := w.repeats.Allow(lineKey(text))
	if !first {
		return len(b), nil
	}
	text = truncate.WithEllipsis(text, maxDetail)
	fields := []zap.Field{zap.String("detail", text)}
	if left > 0 {
		fields = append(fields, zap.Int("left_out", left))
	}
	tell(message, fields...)
	return len(b), nil
}

// drops reports whether a memberlist line is about a packet, a stream or a claim that was rejected.
func drops(text string) bool {
	text = strings.ToLower(text)
	for _, sign := range []string{
		"discarding", "decrypt", "not supported", "invalid", "failed to decode", "failed to receive", "failed to read remote", "missing message type",
		"too short", "label", "queue full", "too many pending", "truncated", "ignoring an", "ignoring alive", "rejected", "decompress", "unexpected node",
	} {
		if strings.Contains(text, sign) {
			return true
		}
	}
	return false
}

// lineKey returns what two lines with the same meaning have in common: the text up to the first part that an untrusted sender can
// influence, without digits.
func lineKey(text string) string {
	for _, mark := range []string{" from=", `"`, "'", " for ", ": ["} {
		text, _, _ = strings.Cut(text, mark)
	}
	return strings.Map(func(r rune) rune {
		if '0' <= r && r <= '9' {
			return -1
		}
		return r
	}, text[:min(len(text), 100)])
}
