package ui

import (
	"context"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// conversionTime limits the conversion of one upload.
const conversionTime = 30 * time.Second

// Converters bounds the memory and time that the node spends on parsing uploads: two at a time, and
// one for each tenant.
type Converters struct {
	slots   chan struct{}
	tenants sync.Map
}

// NewConverters returns idle Converters.
func NewConverters() *Converters { return &Converters{slots: make(chan struct{}, 2)} }

// Run calls convert with the request's uploads, when it is their turn. A session outlives its key, so
// the caller must have made a successful call of the API. convert must not respond, or a slow reader
// would hold up other tenants.
func (c *Converters) Run(q *Request, convert func(context.Context, []Upload) error) error {
	if _, busy := c.tenants.LoadOrStore(q.TenantID, true); busy {
		return fault.New(fault.RateLimited, "Another upload of this tenant is being converted; try again in a moment.")
	}
	defer c.tenants.Delete(q.TenantID)
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-q.Context().Done():
		return q.Context().Err()
	}
	uploads, err := q.Uploads()
	if err != nil {
		return err
	}
	if len(uploads) == 0 {
		return fault.Invalid("file", "You must choose a file.")
	}
	ctx, cancel := context.WithTimeoutCause(q.Context(), conversionTime,
		fault.Invalid("file", "the conversion must take at most %v; use the command line for large files", conversionTime))
	defer cancel()
	return convert(ctx, uploads)
}
