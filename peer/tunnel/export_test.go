package tunnel

import "io"

// The limits, for the tests.
const (
	MaxTunnels = maxTunnels
	MaxStreams = maxStreams
)

// Hello asks for a tunnel, and returns the reason if it is refused.
func Hello(conn io.ReadWriter, from, to string) (string, error) {
	return ask(conn, hello{From: from, To: to})
}

// ReadHello decodes the first message of a tunnel.
func ReadHello(r io.Reader) error { return readMessage(r, new(hello)) }

// Tunnels returns the number of usable tunnels of a peering.
func (s *Server) Tunnels(peeringID string) int { return len(s.sessions(peeringID)) }
