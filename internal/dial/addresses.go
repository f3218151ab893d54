package dial

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"time"
)

const (
	// lookupTimeout limits a lookup. The system's resolver waits 5 s for each name server that is
	// down, and does so for each search domain.
	lookupTimeout = time.Minute
	// attemptDelay is the head start of each address before the next one (RFC 8305, section 5).
	attemptDelay = 250 * time.Millisecond
)

// LookupFunc returns the addresses of a host name, like net.Resolver.LookupHost.
type LookupFunc = func(ctx context.Context, host string) ([]string, error)

// AfterLookup is like KeepAlive, but the dialer's timeout begins only when the name is resolved.
func AfterLookup(dialer net.Dialer) Func {
	connect := KeepAlive(dialer)
	lookup := func(ctx context.Context, host string) ([]string, error) {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()

		return cmp.Or(dialer.Resolver, net.DefaultResolver).LookupHost(ctx, host)
	}

	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return dialName(ctx, lookup, connect, network, address)
	}
}

// splitName splits a HOST:PORT, and reports whether the host is a name that needs a lookup.
func splitName(address string) (host, port string, isName bool) {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" {
		return "", "", false
	}

	_, err = netip.ParseAddr(host)
	return host, port, err != nil
}

// dialName resolves the host of an address, and connects to one of its IP addresses.
func dialName(ctx context.Context, lookup LookupFunc, connect Func, network, address string) (net.Conn, error) {
	host, port, isName := splitName(address)
	if !isName {
		return connect(ctx, network, address)
	}

	ips, err := lookup(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}

	return dialFirst(ctx, ips, func(ctx context.Context, ip string) (net.Conn, error) {
		return connect(ctx, network, net.JoinHostPort(ip, port))
	})
}

// dialFirst returns the first connection that succeeds, or else the first error. It starts on the next
// address when an attempt fails or is slow, so that a dead machine doesn't hide a live one.
func dialFirst(ctx context.Context, ips []string, connect func(context.Context, string) (net.Conn, error)) (net.Conn, error) {
	type attempt struct {
		conn net.Conn
		err  error
	}
	ended := make(chan attempt)
	running := 0

	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		for range running {
			if late := <-ended; late.err == nil {
				_ = late.conn.Close()
			}
		}
	}()

	var firstErr error
	for next := 0; next < len(ips) || running > 0; next++ {
		var slow <-chan time.Time
		if next < len(ips) {
			running++
			slow = time.After(attemptDelay)
			go func() {
				conn, err := connect(ctx, ips[next])
				ended <- attempt{conn, err}
			}()
		}

		select {
		case <-slow:
		case a := <-ended:
			running--
			if a.err == nil {
				return a.conn, nil
			}
			firstErr = cmp.Or(firstErr, a.err)
		}
	}
	return nil, firstErr
}
