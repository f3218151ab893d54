package harness

import (
	"net"
	"sync"
	"testing"
	"time"
)

// Proxy forwards TCP connections between two parties and can simulate network faults. The traffic is encrypted, so it
// recognizes requests only by their size.
type Proxy struct {
	ln net.Listener

	mu       sync.Mutex
	to       string
	cut      bool
	gate     chan struct{} // closed while data may pass
	passages map[*passage]struct{}
	// swallow is the number of responses still to be dropped, and size the minimum size of their requests in bytes.
	swallow, size int
	swallowed     int
	delay         time.Duration
}

// passage is one connection through a Proxy, from caller to callee.
type passage struct {
	p              *Proxy
	caller, callee net.Conn
	done           chan struct{}
	once           sync.Once

	mu    sync.Mutex
	burst int // bytes from the caller since the callee last sent data
}

// NewProxy starts a proxy on a free loopback port. It is closed at the end of the test.
func NewProxy(tb testing.TB) *Proxy {
	tb.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	p := &Proxy{ln: ln, gate: make(chan struct{}), passages: make(map[*passage]struct{})}
	close(p.gate)
	var all sync.WaitGroup
	all.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			all.Go(func() { p.pass(conn) })
		}
	})
	tb.Cleanup(func() { _ = ln.Close(); p.Cut(); p.Thaw(); all.Wait() })
	return p
}

// Addr returns the proxy's address as HOST:PORT.
func (p *Proxy) Addr() string { return p.ln.Addr().String() }

// To sets the destination of new connections.
func (p *Proxy) To(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.to = addr
}

// Cut closes all connections and rejects new ones until Heal.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut = true
	for c := range p.passages {
		c.end()
	}
}

// Heal accepts connections again.
func (p *Proxy) Heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut = false
}

// Freeze holds back all data without closing connections, until Thaw.
func (p *Proxy) Freeze() {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.gate:
		p.gate = make(chan struct{})
	default:
	}
}

// Thaw lets data pass again.
func (p *Proxy) Thaw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.gate:
	default:
		close(p.gate)
	}
}

// Delay holds back each chunk of a caller's data for d.
func (p *Proxy) Delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = d
}

// Swallow drops the next n responses to requests of at least size bytes: the complete request is delivered, but when the first
// byte of the response arrives, the connection is closed.
func (p *Proxy) Swallow(n, size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.swallow, p.size = n, size
}

// Swallowed returns the number of responses dropped so far.
func (p *Proxy) Swallowed() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.swallowed
}

func (p *Proxy) pass(caller net.Conn) {
	c := &passage{p: p, caller: caller, done: make(chan struct{})}
	p.mu.Lock()
	to, cut := p.to, p.cut
	p.mu.Unlock()
	callee, err := net.DialTimeout("tcp", to, dialTimeout)
	if cut || err != nil {
		if err == nil {
			_ = callee.Close()
		}
		_ = caller.Close()
		return
	}
	c.callee = callee
	p.mu.Lock()
	p.passages[c] = struct{}{}
	if p.cut { // Cut was called in the meantime
		c.end()
	}
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		delete(p.passages, c)
		p.mu.Unlock()
	}()
	var both sync.WaitGroup
	both.Go(func() { c.copy(c.callee, c.caller, c.asked) })
	both.Go(func() { c.copy(c.caller, c.callee, c.answered) })
	both.Wait()
}

// end closes both sides of the connection.
func (c *passage) end() {
	c.once.Do(func() {
		close(c.done)
		_ = c.caller.Close()
		_ = c.callee.Close()
	})
}

// copy forwards data until may returns false or the connection ends.
func (c *passage) copy(to, from net.Conn, may func(n int) bool) {
	defer c.end()
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		if n > 0 {
			c.p.mu.Lock()
			gate := c.p.gate
			c.p.mu.Unlock()
			select {
			case <-gate:
			case <-c.done:
				return
			}
			if !may(n) {
				return
			}
			if _, err := to.Write(buf[:n]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

func (c *passage) asked(n int) bool {
	c.p.mu.Lock()
	delay := c.p.delay
	c.p.mu.Unlock()
	time.Sleep(delay)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.burst += n
	return true
}

func (c *passage) answered(int) bool {
	c.mu.Lock()
	burst := c.burst
	c.burst = 0
	c.mu.Unlock()
	c.p.mu.Lock()
	defer c.p.mu.Unlock()
	if c.p.swallow == 0 || burst < c.p.size {
		return true
	}
	c.p.swallow--
	c.p.swallowed++
	return false
}
