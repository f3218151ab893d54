package instance

import (
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
)

const (
	// ReportFor is how long a duplicate is reported after its last sign.
	ReportFor = 10 * time.Minute
	// maxDuplicates bounds Duplicates.
	maxDuplicates = 256
)

// Duplicate is a node of which a second process has been seen.
type Duplicate struct {
	Organization, ClusterID, StackID string
	// ReportedBy is the partner that has seen it, or "" if this node has.
	ReportedBy string
}

// Duplicates remembers recent duplicates for the operator. It is safe for concurrent use.
type Duplicates struct {
	log *zap.Logger

	mu   sync.Mutex
	seen map[Duplicate]time.Time
}

// NewDuplicates returns an empty list that logs its new entries.
func NewDuplicates(log *zap.Logger) *Duplicates {
	return &Duplicates{log: log, seen: make(map[Duplicate]time.Time)}
}

// Record notes a sign of a duplicate. address is that of the refused process, or "" if it is unknown.
func (d *Duplicates) Record(one Duplicate, address string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.expire()
	if _, known := d.seen[one]; !known {
		if len(d.seen) >= maxDuplicates {
			return
		}
		d.log.Warn("two processes are using the same node id; check whether the node's data directory was copied",
			zap.String("organization", one.Organization), zap.String("member", one.StackID),
			zap.String("address", address), zap.String("reported_by", one.ReportedBy))
	}
	d.seen[one] = time.Now()
}

// Recent returns the duplicates of the last ReportFor, in no particular order.
func (d *Duplicates) Recent() []Duplicate {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.expire()
	return slices.Collect(maps.Keys(d.seen))
}

func (d *Duplicates) expire() {
	maps.DeleteFunc(d.seen, func(_ Duplicate, at time.Time) bool { return time.Since(at) > ReportFor })
}
