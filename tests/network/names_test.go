package network_test

import (
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// nameServerIPs are on each machine's own loopback, so that faults of names are independent of other faults.
var nameServerIPs = [2]string{"127.0.0.53", "127.0.0.54"}

// never is the delay of a name server that is down.
const never = time.Duration(-1)

// nameServers are the first and the second name server of all machines.
type nameServers struct {
	addresses sync.Map // the IP address of each host name
	delays    [2]atomic.Int64
}

func (s *nameServers) setDelays(first, second time.Duration) {
	s.delays[0].Store(int64(first))
	s.delays[1].Store(int64(second))
}

// listenOn serves a machine until the test ends.
func (s *nameServers) listenOn(m *machine) {
	for i, ip := range nameServerIPs {
		var conn net.PacketConn
		m.w.must(m.host.Enter(func() (err error) {
			conn, err = net.ListenPacket("udp", ip+":53")
			return err
		}))

		var serving sync.WaitGroup
		serving.Go(func() { s.serve(conn, &s.delays[i]) })
		m.w.t.Cleanup(func() {
			_ = conn.Close()
			serving.Wait()
		})
	}
}

func (s *nameServers) serve(conn net.PacketConn, delay *atomic.Int64) {
	query := make([]byte, 1500)
	for {
		n, from, err := conn.ReadFrom(query)
		if err != nil {
			return
		}

		response, err := s.respond(query[:n])
		if wait := time.Duration(delay.Load()); err == nil && wait != never {
			time.AfterFunc(wait, func() { _, _ = conn.WriteTo(response, from) })
		}
	}
}

func (s *nameServers) respond(query []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil {
		return nil, err
	}
	m.Response = true
	m.Authoritative = true

	for _, q := range m.Questions {
		ip, known := s.addresses.Load(strings.TrimSuffix(q.Name.String(), "."))
		switch {
		case !known:
			m.RCode = dnsmessage.RCodeNameError
		case q.Type == dnsmessage.TypeA:
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
				Body:   &dnsmessage.AResource{A: netip.MustParseAddr(ip.(string)).As4()},
			})
		}
	}
	return m.Pack()
}
