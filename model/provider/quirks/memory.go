package quirks

import (
	"context"
	"errors"
	"hash/maphash"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
)

const (
	// maxEntries limits the size of a Cache. A full one starts over, which only costs round trips.
	maxEntries = 4096
	// lifetime is how long an entry is used. Vendors change their models, and operators change what
	// a name stands for.
	lifetime = time.Hour
)

// Cache remembers the form F in which a request succeeded after a refusal. It only saves the round
// trips of that refusal: an entry applies to the same tenant, model and combination of parameter
// values, which would be refused again. The zero value is ready for use, also concurrently.
type Cache[F any] struct {
	mu      sync.Mutex
	seed    maphash.Seed
	entries map[cacheKey]cacheEntry[F]
}

type cacheKey struct {
	tenant, model string
	parameters    uint64
}

type cacheEntry[F any] struct {
	form    F
	expires time.Time
}

// Of returns the form that is remembered for a request, or the zero form.
func (c *Cache[F]) Of(ctx context.Context, name string, req *model.ChatRequest) (form F) {
	c.mu.Lock()
	seed, empty := c.seed, len(c.entries) == 0
	c.mu.Unlock()
	if empty {
		return form
	}
	key := cacheKey{model.TenantOf(ctx), name, hashParameters(seed, req)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.entries[key]; ok && time.Now().Before(e.expires) {
		return e.form
	}
	delete(c.entries, key)
	return form
}

// Keep remembers the form in which a request has succeeded.
func (c *Cache[F]) Keep(ctx context.Context, name string, req *model.ChatRequest, form F) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.seed = maphash.MakeSeed()
	}
	if c.entries == nil || len(c.entries) >= maxEntries {
		c.entries = map[cacheKey]cacheEntry[F]{}
	}
	key := cacheKey{model.TenantOf(ctx), name, hashParameters(c.seed, req)}
	c.entries[key] = cacheEntry[F]{form, time.Now().Add(lifetime)}
}

// hashParameters hashes what a service may refuse in a request, apart from its messages. The output
// limit is left out: it changes with the remaining budget, and forms compare it with a threshold.
func hashParameters(seed maphash.Seed, req *model.ChatRequest) uint64 {
	var h maphash.Hash
	h.SetSeed(seed)
	writeOptional(&h, req.Temperature)
	writeOptional(&h, req.TopP)
	writeOptional(&h, req.Seed)
	writeOptional(&h, req.ParallelToolCalls)
	writeOptional(&h, req.TopK)
	writeOptional(&h, req.FrequencyPenalty)
	writeOptional(&h, req.PresencePenalty)
	maphash.WriteComparable(&h, req.EffortOnly)
	maphash.WriteComparable(&h, [...]string{req.ReasoningEffort, req.ToolChoice, req.ReasoningSummary, req.Verbosity})
	maphash.WriteComparable(&h, [...]int{len(req.PromptCacheKey), len(req.Stop), min(len(req.Tools), 1), len(req.ResponseFormat)})
	for _, stop := range req.Stop {
		maphash.WriteComparable(&h, stop)
	}
	h.Write(req.ResponseFormat)
	h.Write(req.FinalFormat)
	for i := range req.Tools {
		if t := &req.Tools[i]; t.Strict { // whether it can be enforced depends on the schema
			h.WriteString(t.Name)
			h.Write(t.InputSchema)
		}
	}
	return h.Sum64()
}

func writeOptional[T comparable](h *maphash.Hash, value *T) {
	maphash.WriteComparable(h, value != nil)
	if value != nil {
		maphash.WriteComparable(h, *value)
	}
}

// maxForms limits how often one call is repeated in another form.
const maxForms = 8

// Memory remembers the forms of a backend's requests. The zero value is ready for use.
type Memory struct{ Cache[Form] }

// Send sends req in the form that a model wants, and returns that form. If it isn't known, the service's refusals tell: reason returns
// the message of one.
func (m *Memory) Send(
	ctx context.Context, c *transport.Client, name string, req *model.ChatRequest,
	request func(Form) transport.Request, reason func(*transport.Refusal) string,
) (*transport.Response, Form, error) {
	known := m.Of(ctx, name, req)
	form := known
	for range maxForms {
		resp, err := c.Do(ctx, request(form))
		if err == nil {
			if lasting := form.Lasting(); lasting != known {
				m.Keep(ctx, name, req, lasting)
			}
			return resp, form, nil
		}
		var refusal *transport.Refusal
		if !errors.As(err, &refusal) || !fault.Is(err, fault.InvalidRequest) {
			return nil, form, err
		}
		next, learned := form.Learn(reason(refusal))
		if !learned {
			return nil, form, err
		}
		form = next
	}
	return nil, form, c.Odd("an error for every request format that was tried")
}
