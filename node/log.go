package node

import (
	"os"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/zaplog"
)

// bufferLog replaces the node's own logger by one that never waits for standard error. Whoever ends
// the process has to call n.log.Sync first.
func (n *Node) bufferLog() (err error) {
	var log *zap.Logger // n.log changes during the start
	n.logBuffer = zaplog.NewBuffer(os.Stderr, func(dropped int64) {
		log.Warn("log lines were dropped, because standard error did not accept them", zap.Int64("dropped", dropped))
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
