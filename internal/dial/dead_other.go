//go:build !linux

package dial

import (
	"net"
	"time"
)

// closeWhenDead leaves a connection with unacknowledged data to the system's own timeout.
func closeWhenDead(*net.TCPConn, time.Duration) {}
