package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// maxStreams limits the number of concurrent incoming streams. memberlist has no limit for streams whose sender has not yet
	// proven to have the key.
	maxStreams = 16
	// maxStreamBytes limits the data of one stream, in bytes: memberlist would buffer 20 MiB before it checks the key. A member's
	// data takes less than 1 KiB.
	maxStreamBytes = 1 << 20
	// sealVersion is the encryption format that members use. The byte that identifies the format is not authenticated, and
	// memberlist 0.7.0 panics if a packet of this format is resent as one of the older format 0, with padding. Anybody who has
	// recorded one packet could therefore crash every node, so nothing but sealVersion is passed on.
	sealVersion = 1
	// labelHeader is the number of bytes before the label on the wire: a marker and the label's length.
	labelHeader = 2
	// sealHeader is the number of bytes before the version in an encrypted stream: the message type and the length.
	sealHeader = 5
	// minSealed is the minimum size of an encrypted message: version, nonce, one byte, tag. memberlist reads the first byte of an
	// empty message without checking that it exists.
	minSealed = 1 + 12 + 1 + 16
	// bindTries is how often binding is attempted if a port that the system chose for one of UDP and TCP is already in use for
	// the other.
	bindTries = 10
)

// transport is memberlist's own transport with limits for incoming streams.
type transport struct {
	memberlist.NodeAwareTransport
	label   string
	streams chan net.Conn
	packets chan *memberlist.Packet
	slots   chan struct{}
	dropped *atomic.Int64
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

// bind listens as configured in c, and sends through network unless it is nil. If the system chose the port, bind stores it in c.
func bind(c *memberlist.Config, network Network, dropped *atomic.Int64) (*transport, error) {
	conf := &memberlist.NetTransportConfig{BindAddrs: []string{c.BindAddr}, BindPort: c.BindPort, Logger: c.Logger}
	nt, err := memberlist.NewNetTransport(conf)
	for try := 1; err != nil && c.BindPort == 0 && try < bindTries && strings.Contains(err.Error(), "address already in use"); try++ {
		nt, err = memberlist.NewNetTransport(conf)
	}
	if err != nil {
		return nil, err
	}
	if c.BindPort == 0 {
		c.BindPort = nt.GetAutoBindPort()
		c.AdvertisePort = c.BindPort
	}
	var wire memberlist.NodeAwareTransport = nt
	if network != nil {
		wire = &networkTransport{nt, network}
	}
	return &transport{NodeAwareTransport: wire, label: c.Label, streams: make(chan net.Conn), packets: make(chan *memberlist.Packet), slots: make(chan struct{}, maxStreams), dropped: dropped}, nil
}

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// filterPackets forwards packets to memberlist until ctx is done, except for those that memberlist must not see.
func (t *transport) filterPackets(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case packet := <-t.NodeAwareTransport.PacketCh():
			at := labelHeader + len(t.label)
			if len(packet.Buf) > at && string(packet.Buf[labelHeader:at]) == t.label && packet.Buf[at] != sealVersion {
				t.dropped.Add(1)
				continue
			}
			select {
			case t.packets <- packet:
			case <-ctx.Done():
				return
			}
		}
	}
}

// acceptStreams forwards incoming streams to memberlist until ctx is done, and closes those that exceed the limit.
func (t *transport) acceptStreams(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case conn := <-t.NodeAwareTransport.StreamCh():
			select {
			case t.slots <- struct{}{}:
			default:
				t.dropped.Add(1)
				_ = conn.Close()
				continue
			}
			s := &stream{Conn: conn, left: maxStreamBytes, start: labelHeader + len(t.label), done: func() { <-t.slots }}
			select {
			case t.streams <- s:
			case <-ctx.Done():
				_ = s.Close()
				return
			}
		}
	}
}

// stream is an incoming stream. memberlist reads it from one goroutine.
type stream struct {
	net.Conn
	left   int
	start  int    // where the encrypted message starts
	head   []byte // the data received so far, up to the byte that identifies the format
	closed atomic.Bool
	done   func()
}

// Read implements io.Reader.
func (s *stream) Read(p []byte) (int, error) {
	if s.left <= 0 {
		return 0, io.ErrUnexpectedEOF
	}
	n, err := s.Conn.Read(p[:min(len(p), s.left)])
	s.left -= n
	if want := s.start + sealHeader + 1 - len(s.head); want > 0 {
		s.head = append(s.head, p[:min(n, want)]...)
		if n >= want && !s.wellFormed() {
			s.left = 0
			return 0, errFormat
		}
	}
	return n, err
}

var errFormat = errors.New("unsupported gossip message format")

// wellFormed checks the start of the stream, as sift does for packets.
func (s *stream) wellFormed() bool {
	message := s.head[s.start:]
	return binary.BigEndian.Uint32(message[1:sealHeader]) >= minSealed && message[sealHeader] == sealVersion
}

// Close implements io.Closer.
func (s *stream) Close() error {
	if !s.closed.Swap(true) {
		s.done()
	}
	return s.Conn.Close()
}

// Network transports what a pool sends to other members. It must be safe for concurrent use.
type Network interface {
	// DialContext opens a connection, like the method of net.Dialer.
	DialContext(ctx context.Context, network, addr string) (net.Conn, error)
	// Datagram transmits one datagram to addr by calling send, which does not block: immediately, later, or never.
	Datagram(addr string, send func())
}

// networkTransport is memberlist's own transport, except that everything it sends goes through a Network.
type networkTransport struct {
	*memberlist.NetTransport
	network Network
}

var _ memberlist.NodeAwareTransport = (*networkTransport)(nil)

// WriteToAddress implements memberlist.NodeAwareTransport.
func (c *networkTransport) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	kept := slices.Clone(b)
	c.network.Datagram(to.Addr, func() { _, _ = c.NetTransport.WriteToAddress(kept, to) })
	return time.Now(), nil
}

// WriteTo implements memberlist.Transport.
func (c *networkTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	return c.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (c *networkTransport) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return c.network.DialContext(ctx, "tcp", to.Addr)
}

// DialTimeout implements memberlist.Transport.
func (c *networkTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return c.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}
