package dial

import (
	"cmp"
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// closeWhenDead closes conn when the kernel retransmits data to a machine that has been silent for
// timeout. The kernel sends no keep-alive probes then, and would go on for about 15 minutes. The
// checks end when conn is closed.
//
// TCP_USER_TIMEOUT is not used, because it also closes the connection to a live server that queues
// a large request without reading it, as a busy model server does.
func closeWhenDead(conn *net.TCPConn, timeout time.Duration) {
	var check func()
	check = func() {
		info, err := tcpInfo(conn)
		if err != nil {
			return
		}

		silence := time.Duration(min(info.Last_ack_recv, info.Last_data_recv)) * time.Millisecond
		unanswered := info.Retransmits > 0 || info.Probes > 1 // one probe may be in flight
		if unanswered && silence >= timeout {
			_ = conn.SetLinger(0) // discards the data, which must not arrive after its call has failed
			_ = conn.Close()
			return
		}

		time.AfterFunc(max(timeout-silence, timeout/20), check)
	}
	time.AfterFunc(timeout, check)
}

func tcpInfo(conn *net.TCPConn) (*unix.TCPInfo, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}

	var info *unix.TCPInfo
	var infoErr error
	err = raw.Control(func(fd uintptr) {
		info, infoErr = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	})
	return info, cmp.Or(err, infoErr)
}
