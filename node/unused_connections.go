package node

import (
	"net"
	"net/http"
	"sync"
	"sync/atomic"
)

// unusedConnections are those of a server on which no request has arrived yet. Browsers and
// connection pools open them in advance, and http.Server.Shutdown would wait five seconds for them.
type unusedConnections struct {
	open    sync.Map // the keys are of type net.Conn
	closing atomic.Bool
}

// closeUnusedOnShutdown makes the shutdown of s close its unused connections, as it does idle ones.
func closeUnusedOnShutdown(s *http.Server) {
	unused := new(unusedConnections)
	s.ConnState = unused.track
	s.RegisterOnShutdown(unused.closeAll)
}

func (u *unusedConnections) track(conn net.Conn, state http.ConnState) {
	if state != http.StateNew {
		u.open.Delete(conn)
		return
	}

	u.open.Store(conn, nil)
	if u.closing.Load() { // accepted while closeAll ran
		_ = conn.Close()
	}
}

func (u *unusedConnections) closeAll() {
	u.closing.Store(true)

	for conn := range u.open.Range {
		_ = conn.(net.Conn).Close()
	}
}
