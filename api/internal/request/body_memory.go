package request

import (
	"bytes"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

const (
	// smallBody is the size up to which the memory of a body is not counted.
	smallBody = 64 << 10
	// largeBody is the size beyond which a body's memory counts towards Node.LargeBodies.
	largeBody = 1 << 20
	// valueWeight is the least that a JSON value counts as, in bytes. Handling a body takes several
	// times its length, and several times this weight for each of its values.
	valueWeight = 96
)

// A BodyPool counts the memory of request bodies and responses in progress. One sender may use three
// quarters of what the other senders aren't using.
type BodyPool struct {
	Limit int64 // 0: none

	mu    sync.Mutex
	total int64
	of    map[string]int64 // by sender
}

// share returns the bytes that one sender may reserve of an idle pool.
func (p *BodyPool) share() int64 { return p.Limit / 4 * 3 }

// mostForValues returns the most that one request reserves for its values, however many it has. An idle
// node then has room for the request, and for a call that it makes in turn, as MCP and the console do.
func (p *BodyPool) mostForValues() int64 { return p.share() / 2 }

// A bodyReservation is what one request has reserved of a BodyPool.
type bodyReservation struct {
	sender string
	bytes  int64
}

// reserve adds n bytes to r. An empty reservation becomes that of sender.
func (p *BodyPool) reserve(r *bodyReservation, sender string, n int64) error {
	if p.Limit == 0 || n <= 0 {
		return nil
	}
	if r.bytes == 0 {
		r.sender = sender
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	own := p.of[r.sender]
	leftByOthers := p.Limit - (p.total - own)
	if own+n > leftByOthers/4*3 {
		return fault.New(fault.RateLimited,
			"This node is busy with other large requests; try again in a moment.").After(time.Second)
	}

	if p.of == nil {
		p.of = map[string]int64{}
	}
	p.total += n
	p.of[r.sender] += n
	r.bytes += n
	return nil
}

// release returns all bytes of r.
func (p *BodyPool) release(r *bodyReservation) {
	if r.bytes == 0 {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.total -= r.bytes
	p.of[r.sender] -= r.bytes
	if p.of[r.sender] == 0 {
		delete(p.of, r.sender)
	}
	r.bytes = 0
}

// bodySender names whose share of the pools a request uses. All callers without a credential have one share.
func (c *Call) bodySender() string {
	switch {
	case c.Peer != nil:
		return "peer/" + c.Peer.Peering.ID
	case c.Auth != nil:
		return c.Auth.TenantID
	}
	return ""
}

// HoldMemory reserves n bytes of Node.LargeBodies for a body that is still unread, until the request has
// been answered.
func (c *Call) HoldMemory(n int64) error {
	err := c.node.LargeBodies.reserve(&c.large, c.bodySender(), n)
	if err != nil {
		c.Writer.Header().Set("Connection", "close")
	}
	return err
}

// holdPiece reserves memory for the next bytes of a body, until the request has been answered.
func (c *Call) holdPiece(read, next int) error {
	switch {
	case read+next > largeBody:
		return c.HoldMemory(int64(next))
	case read+next <= smallBody:
		return nil
	}
	return c.node.MediumBodies.reserve(&c.medium, c.bodySender(), int64(next))
}

// HoldValues reserves memory for what is decoded from a JSON body, as far as the body's values weigh
// more than its length, which is reserved already.
func (c *Call) HoldValues(sender string, body []byte) error {
	covered := max(len(body), smallBody)
	if mostValues(body)*valueWeight <= covered { // most bodies are spared the exact count
		return nil
	}

	weight := valueWeight * rawjson.CountValues(body, int(c.node.LargeBodies.Limit/valueWeight))
	if weight <= covered {
		return nil
	}

	pool, held := &c.node.LargeBodies, &c.large
	if weight <= largeBody {
		pool, held = &c.node.MediumBodies, &c.medium
	}
	return pool.reserve(held, sender, min(int64(weight-len(body)), pool.mostForValues()-held.bytes))
}

// mostValues returns an upper bound for the values in a JSON text: one, and one more for each comma and
// opening bracket outside its strings. Prompts with source code have many more inside.
func mostValues(text []byte) int {
	count := 1
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case ',', '[', '{':
			count++
		case '"':
			i = closingQuote(text, i)
		}
	}
	return count
}

// closingQuote returns the position of the quote that ends the string at start, or else the text's length.
func closingQuote(text []byte, start int) int {
	for i := start; ; {
		n := bytes.IndexByte(text[i+1:], '"')
		if n < 0 {
			return len(text)
		}
		i += 1 + n

		backslashes := 0
		for text[i-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return i
		}
	}
}

// HoldStored returns a function that reserves memory for the parts of something that the request
// reads from the store, as if they were those of a body.
func (c *Call) HoldStored() func(bytes int64) error {
	read := 0
	return func(bytes int64) error {
		before := read
		read += int(bytes)
		return c.holdPiece(before, int(bytes))
	}
}

// HoldTotal raises the request's reservation to that of a body of n bytes. An idle node has room for any n.
func (c *Call) HoldTotal(n int64) error {
	if n <= smallBody {
		return nil
	}

	medium, large := &c.node.MediumBodies, &c.node.LargeBodies
	err := medium.reserve(&c.medium, c.bodySender(), min(n, largeBody, medium.mostForValues())-c.medium.bytes)
	if err != nil {
		return err
	}
	return large.reserve(&c.large, c.bodySender(), min(n-largeBody, large.mostForValues())-c.large.bytes)
}

// ReleaseMemory returns the memory that the request has reserved. It may be called several times.
func (c *Call) ReleaseMemory() {
	c.node.MediumBodies.release(&c.medium)
	c.node.LargeBodies.release(&c.large)
}

// ReserveBody reserves size bytes for a tenant's request that another handler of this node reads, such as a
// form of the console, but at most half of the tenant's share. The caller releases them once it has responded.
func (n *Node) ReserveBody(tenantID string, size int64) (release func(), err error) {
	pool := &n.LargeBodies
	switch {
	case size <= smallBody:
		return func() {}, nil
	case size <= largeBody:
		pool = &n.MediumBodies
	}

	held := new(bodyReservation)
	if err := pool.reserve(held, tenantID, min(size, pool.mostForValues())); err != nil {
		return nil, err
	}
	return func() { pool.release(held) }, nil
}
