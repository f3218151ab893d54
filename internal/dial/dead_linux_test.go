package dial_test

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nexixai/agentos/internal/dial"
)

// connect returns both ends of a TCP connection whose client tolerates 600 ms of silence.
func connect(t *testing.T) (client, server *net.TCPConn) {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()

	conn, err := dial.KeepAlive(net.Dialer{})(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })

	server, err = ln.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })

	client = conn.(*net.TCPConn)
	dial.CloseWhenDead(client, 600*time.Millisecond)
	return client, server
}

// The kernel alone would retransmit a request to a machine without power for 15 minutes.
func TestKeepAlive_deadMachine(t *testing.T) {
	t.Parallel()
	client, server := connect(t)

	raw, err := server.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	_ = raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
	})
	if errors.Is(err, os.ErrPermission) {
		t.Skip("needs the right to attach a socket filter (root)")
	}
	if err != nil {
		t.Fatal(err)
	}

	if _, err := client.Write([]byte("request")); err != nil {
		t.Fatal(err)
	}

	_ = client.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want a closed connection", err)
	}
}

// A model server may queue a large request for a long time without reading it.
func TestKeepAlive_busyServer(t *testing.T) {
	t.Parallel()
	client, _ := connect(t)

	_ = client.SetWriteDeadline(time.Now().Add(2 * time.Second))
	var err error
	for chunk := make([]byte, 1<<20); err == nil; {
		_, err = client.Write(chunk)
	}

	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("got %v, want a write that waits until its own deadline", err)
	}
}
