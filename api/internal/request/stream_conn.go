package request

import (
	"errors"
	"net"
	"net/http"
	"strconv"
	"time"
)

var crlf = []byte("\r\n")

// connSink continues a chunked response (RFC 9112, section 7.1) on a hijacked connection. The last
// chunk is only ever written after the final event; then the connection is returned to the server
// that it came from.
type connSink struct {
	conn net.Conn
	home *http.Server // nil: the connection is closed after the response
	ok   bool
}

// WriteFrames writes the frames as one chunk.
func (s *connSink) WriteFrames(frames []byte) error {
	_ = s.conn.SetWriteDeadline(time.Now().Add(WriteTimeout))
	var size [16]byte
	bufs := net.Buffers{append(strconv.AppendUint(size[:0], uint64(len(frames)), 16), "\r\n"...), frames, crlf}
	_, err := bufs.WriteTo(s.conn)
	return err
}

// Finish writes the last chunk, which marks the response as complete.
func (s *connSink) Finish() {
	_ = s.conn.SetWriteDeadline(time.Now().Add(WriteTimeout))
	_, err := s.conn.Write([]byte("0\r\n\r\n"))
	s.ok = err == nil
}

// Close returns the connection to its server after a complete response, and closes it otherwise.
func (s *connSink) Close() {
	if !s.ok || s.home == nil || s.conn.SetWriteDeadline(time.Time{}) != nil {
		_ = s.conn.Close()
		return
	}
	back := &singleConnListener{conn: &returnedConn{Conn: s.conn, idle: s.home.IdleTimeout}}
	_ = s.home.Serve(back) // serves the connection in a goroutine of its own, and returns
	if back.conn != nil {  // the server is closing
		_ = back.conn.Close()
	}
}

// returnedConn is a connection between two requests. The server to which the connection is returned
// takes it for a new connection, and would close it if the next request didn't begin within the time
// for a request's header. Clients expect a connection to stay open for longer, and would lose a
// request that they send at that moment. So the first deadline counts from the next request's first
// byte, and the connection waits for that byte as long as any idle connection does.
type returnedConn struct {
	net.Conn
	idle   time.Duration // 0: without limit
	header time.Duration // the deadline that the server has set, from now on; 0: none
	begun  bool
}

// NetConn returns the underlying connection.
func (c *returnedConn) NetConn() net.Conn { return c.Conn }

// SetReadDeadline implements net.Conn.
func (c *returnedConn) SetReadDeadline(t time.Time) error {
	if c.begun || t.IsZero() {
		return c.Conn.SetReadDeadline(t)
	}
	c.header = time.Until(t)
	if c.idle <= 0 {
		return c.Conn.SetReadDeadline(time.Time{})
	}
	return c.Conn.SetReadDeadline(time.Now().Add(c.idle))
}

// Read implements net.Conn.
func (c *returnedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.begun && n > 0 {
		c.begun = true
		if c.header > 0 {
			err = errors.Join(err, c.Conn.SetReadDeadline(time.Now().Add(c.header)))
		}
	}
	return n, err
}

// singleConnListener is a listener that yields one connection.
type singleConnListener struct{ conn net.Conn }

var _ net.Listener = (*singleConnListener)(nil)

// Accept implements net.Listener.
func (l *singleConnListener) Accept() (net.Conn, error) {
	conn := l.conn
	l.conn = nil
	if conn == nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}

// Close implements net.Listener.
func (l *singleConnListener) Close() error { return nil }

// Addr implements net.Listener.
func (l *singleConnListener) Addr() net.Addr { return nil }
