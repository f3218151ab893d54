package node

import (
	"fmt"
	"net"
	"os"

	"go.uber.org/zap"
)

// notify tells the service manager that started this process what the process does, by the protocol of sd_notify(3): lines such as
// READY=1, in one datagram. Without a service manager that asks for it, nothing happens.
func (n *Node) notify(lines string) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if !n.o.OwnsProcess || socket == "" {
		return
	}
	if err := sendDatagram(socket, lines); err != nil {
		n.log.Warn("notifying the service manager failed", zap.Error(err))
	}
}

// sendDatagram sends text to a Unix socket. A name that begins with @ is one without a file.
func sendDatagram(socket, text string) error {
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("NOTIFY_SOCKET: %w", err)
	}
	defer conn.Close()
	_, err = conn.Write([]byte(text))
	return err
}
