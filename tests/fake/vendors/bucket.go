package vendors

import (
	"math"
	"time"
)

const day = 24 * time.Hour

// unit is what a limit counts.
type unit string

const (
	requestUnit unit = "requests"
	tokenUnit   unit = "tokens"
	outputUnit  unit = "output tokens"
)

// bucket is the state of one limit of one model.
type bucket struct {
	unit   unit
	limit  int64
	period time.Duration
	fixed  bool // the count is reset after each period, instead of falling continuously

	used    float64
	updated time.Time
	ends    time.Time // of the present period, if fixed
}

// advance refills the bucket up to now.
func (b *bucket) advance(now time.Time) {
	switch {
	case !b.fixed:
		b.add(-float64(b.limit) * float64(now.Sub(b.updated)) / float64(b.period))
	case !now.Before(b.ends):
		b.used = 0
		b.ends = now.Add(b.period)
	}
	b.updated = now
}

// add charges n units, or returns them if n is negative.
func (b *bucket) add(n float64) { b.used = max(b.used+n, 0) }

func (b *bucket) spent() int64 { return int64(math.Ceil(b.used)) }

func (b *bucket) remaining() int64 { return max(b.limit-b.spent(), 0) }

// wait returns the time until n units are free.
func (b *bucket) wait(n int64) time.Duration {
	missing := b.used + float64(n-b.limit)
	switch {
	case missing <= 0:
		return 0
	case b.fixed:
		return b.ends.Sub(b.updated)
	}

	milliseconds := math.Ceil(missing * float64(b.period.Milliseconds()) / float64(b.limit))
	return time.Duration(milliseconds) * time.Millisecond
}

// reset returns the time until the whole limit is free.
func (b *bucket) reset() time.Duration { return b.wait(b.limit) }

// seconds rounds a duration up to whole seconds.
func seconds(d time.Duration) int64 { return int64(math.Ceil(d.Seconds())) }
