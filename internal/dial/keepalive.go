package dial

import (
	"context"
	"net"
	"time"
)

// Func opens a connection like net.Dialer.DialContext.
type Func = func(ctx context.Context, network, address string) (net.Conn, error)

// The TCP keep-alive probes of a connection that has nothing to send.
const (
	probeIdle     = 5 * time.Second
	probeInterval = 3 * time.Second
	probeCount    = 5
)

// deadAfter is how long the other machine may acknowledge nothing before its connection is closed.
const deadAfter = probeIdle + probeCount*probeInterval

// KeepAlive returns the dial function of dialer, with connections that are closed when the other
// machine has acknowledged nothing for 20 s. A slow server is not affected, because its kernel
// sends the acknowledgements.
func KeepAlive(dialer net.Dialer) Func {
	dialer.KeepAliveConfig = net.KeepAliveConfig{Enable: true, Idle: probeIdle, Interval: probeInterval, Count: probeCount}

	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialer.DialContext(ctx, network, address)
		if tcp, ok := conn.(*net.TCPConn); ok {
			closeWhenDead(tcp, deadAfter)
		}
		return conn, err
	}
}
