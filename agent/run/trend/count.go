package trend

import (
	"math"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/internal/field"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/storage"
)

const (
	// MaxDays is the longest period of a report.
	MaxDays = 31

	day = 24 * time.Hour
	// The latency histogram has four buckets for each doubling, up to 2³² ms.
	bucketsPerDoubling, buckets = 4, 128
	// expiredPerRow is how many expired rows are deleted when one is created.
	expiredPerRow = 8
)

// A window is the time that one row covers.
type window struct {
	name, layout string
	length, kept time.Duration
}

var (
	hourly = window{"hour", "2006-01-02T15", time.Hour, day}
	daily  = window{"day", time.DateOnly, day, MaxDays * day}
)

// prefix returns that of a tenant's rows, or of the cluster's for "".
func (w window) prefix(tenantID string) string {
	if tenantID == "" {
		return "run-trend/" + w.name + "/"
	}
	return "tenant/" + tenantID + "/run-trend/" + w.name + "/"
}

// Run is a run that has just ended.
type Run struct {
	TenantID, AgentID string
	// Buyer is run.Origin.Buyer, and Domain its trust domain. Both are "" for the tenant's own runs.
	Buyer, Domain string
	Status        run.Status
	TookMS        int64
	// Copy says that another tenant of this cluster has the same run, which counts for the cluster.
	Copy bool
}

// row is the stored value.
type row struct {
	domain           string
	failed, canceled int64
	completed        [buckets]int64 // by latency
}

func (r *row) encode() []byte {
	b := field.Int(field.Int(field.String(make([]byte, 0, 128), r.domain), r.failed), r.canceled)
	for bucket, n := range &r.completed {
		if n > 0 {
			b = field.Uint(field.Int(b, n), uint64(bucket))
		}
	}
	return b
}

// decodeRow reads a damaged row as empty, so that it can't keep runs from ending.
func decodeRow(raw []byte) (r row) {
	in := field.Read(raw)
	r.domain, r.failed, r.canceled = in.String(), in.Int(), in.Int()
	for n := in.Int(); n > 0; n = in.Int() {
		r.completed[in.Uint()%buckets] = n
	}
	if in.Err() != nil {
		return row{}
	}
	return r
}

// Count adds a run to the rows of the current hour and day.
func Count(tx storage.Tx, r Run) error {
	for _, w := range [...]window{hourly, daily} {
		err := w.count(tx, r)
		if err == nil && !r.Copy {
			err = w.count(tx, Run{Status: r.Status, TookMS: r.TookMS})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w window) count(tx storage.Tx, r Run) error {
	prefix := w.prefix(r.TenantID)
	key := prefix + tx.Now().Format(w.layout)
	if r.TenantID != "" {
		key += "/" + r.AgentID + "/" + r.Buyer
	}
	raw, err := tx.Get(key)
	if err == nil && raw == nil {
		err = w.expire(tx, prefix)
	}
	if err != nil {
		return err
	}
	sum := decodeRow(raw)
	switch sum.domain = r.Domain; r.Status {
	case run.Failed:
		sum.failed++
	case run.Canceled:
		sum.canceled++
	default:
		bucket := math.Round(bucketsPerDoubling * math.Log2(float64(max(r.TookMS, 1))))
		sum.completed[min(int(bucket), buckets-1)]++
	}
	tx.Set(key, sum.encode())
	return nil
}

func (w window) expire(tx storage.Tx, prefix string) error {
	var keys []string
	expired := storage.Range{From: prefix, To: prefix + tx.Now().Add(-w.kept).Format(w.layout)}
	err := tx.Scan(expired, func(key string, _ []byte) bool {
		keys = append(keys, strings.Clone(key))
		return len(keys) < expiredPerRow
	})
	for _, key := range keys {
		tx.Delete(key)
	}
	return err
}
