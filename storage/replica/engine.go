package replica

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"go.uber.org/zap"
)

// engine returns the options for a pebble engine. what is log, state or checkpoint.
func (s *Store) engine(what string) *pebble.Options {
	o := &pebble.Options{
		FS:                          s.disk,
		Cache:                       s.cache,
		MemTableSize:                uint64(pick(what == "log", 2*s.o.MemTableBytes, s.o.MemTableBytes)),
		MemTableStopWritesThreshold: 4,
		L0CompactionThreshold:       12,
		L0StopWritesThreshold:       36,
		MaxOpenFiles:                s.o.OpenFiles,
		FormatMajorVersion:          pebble.FormatValueSeparation,
		DisableWAL:                  what != "log",
		Logger:                      engineLog{s, what},
		EventListener: &pebble.EventListener{
			DataCorruption: func(info pebble.DataCorruptionInfo) {
				s.fail(fmt.Errorf("%w: %s: %w", ErrDamaged, info.Path, info.Details))
			},
			BackgroundError: func(err error) {
				if !errors.Is(err, pebble.ErrCancelledCompaction) {
					s.fail(fmt.Errorf("storage: a background operation failed in the %s database: %w", what, err))
				}
			},
		},
	}
	if what == "state" {
		o.Experimental.SpanPolicyFunc = s.spans.policy
		// The tables of busy spans hardly overlap, so their number has to trigger their compression.
		o.L0CompactionFileThreshold = 64
	}
	for i := range o.Levels {
		l := &o.Levels[i]
		// A single index block per table, so that a lookup reads two blocks instead of three.
		l.BlockSize, l.IndexBlockSize = 16<<10, 256<<10
		if what == "log" || i == 0 { // not worthwhile for data that is soon deleted or rewritten
			l.Compression = func() *sstable.CompressionProfile { return sstable.NoCompression }
		} else {
			l.Compression = func() *sstable.CompressionProfile { return sstable.FastestCompression }
		}
		if what != "log" {
			l.FilterPolicy = bloom.FilterPolicy(10)
		}
	}
	return o
}

// newCache creates the block cache shared by both engines. Their write buffers, of which each engine usually has two, count
// towards its size.
func newCache(o *Options) *pebble.Cache {
	return pebble.NewCache(o.CacheBytes + 2*(o.MemTableBytes+2*o.MemTableBytes))
}

// engineLog receives the log output of a pebble engine.
type engineLog struct {
	s    *Store
	what string
}

var _ pebble.Logger = engineLog{}

// Infof implements pebble.Logger. It discards the messages, which are about flushes and compactions.
func (engineLog) Infof(string, ...any) {}

// Errorf implements pebble.Logger.
func (l engineLog) Errorf(format string, args ...any) {
	l.s.log.Error("storage engine error", zap.String("engine", l.what), zap.String("detail", fmt.Sprintf(format, args...)))
}

// Fatalf implements pebble.Logger. The engine relies on it not returning.
func (l engineLog) Fatalf(format string, args ...any) {
	l.s.halt(fmt.Errorf("storage: fatal error in the %s database: %s", l.what, fmt.Sprintf(format, args...)))
}
