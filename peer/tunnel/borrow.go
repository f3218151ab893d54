package tunnel

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/nexixai/agentos/peer/carrier"
)

// headStart is how long a member may take to lend a stream before the next one is asked too.
const headStart = 250 * time.Millisecond

// ServeMembers begins to answer the other members, whose authenticated connections ln yields. Close
// closes ln.
func (s *Server) ServeMembers(ln net.Listener) { s.serve(ln, s.answerMember) }

// answerMember lends only this node's own tunnels, so a stream never takes more than one hop.
func (s *Server) answerMember(conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(setupTimeout))
	var request memberRequest
	if readMessage(conn, &request) != nil {
		return
	}
	if request.Opened {
		s.o.Opened(request.PeeringID)
		return
	}
	lent := s.openLocal(request.PeeringID)
	if lent == nil {
		_ = writeMessage(conn, reply{Refused: "no tunnel"})
		return
	}
	defer lent.Close()
	if writeMessage(conn, reply{}) != nil || conn.SetDeadline(time.Time{}) != nil {
		return
	}
	var copying sync.WaitGroup
	copying.Go(func() {
		_, _ = io.Copy(lent, conn)
		_ = lent.Close()
	})
	_, _ = io.Copy(conn, lent)
	_ = conn.Close()
	_ = lent.Close()
	copying.Wait()
}

// borrow asks the other members for a stream, in random order, and takes the first that is offered.
func (s *Server) borrow(ctx context.Context, peeringID string) (net.Conn, error) {
	members := s.o.Members()
	rand.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan net.Conn, len(members))
	var borrowed net.Conn
	for waiting := 0; ; {
		var late <-chan time.Time
		if len(members) > 0 && ctx.Err() == nil {
			member := members[0]
			go func() { answers <- s.borrowFrom(ctx, member, peeringID) }()
			members, waiting, late = members[1:], waiting+1, time.After(headStart)
		}
		if waiting == 0 {
			break
		}
		select {
		case <-late:
		case conn := <-answers:
			waiting--
			if conn != nil && borrowed != nil {
				_ = conn.Close()
			} else if conn != nil {
				borrowed = conn
				cancel() // makes the other attempts return
			}
		}
	}
	if borrowed == nil {
		return nil, errNoTunnel
	}
	return borrowed, nil
}

// borrowFrom returns a stream that a member lends, or nil.
func (s *Server) borrowFrom(ctx context.Context, member, peeringID string) net.Conn {
	conn, err := s.o.DialMember(ctx, member)
	if err != nil {
		return nil
	}
	var refused string
	err = carrier.Within(ctx, conn, func() (err error) {
		refused, err = ask(conn, memberRequest{PeeringID: peeringID})
		return err
	})
	if err != nil || refused != "" {
		_ = conn.Close()
		return nil
	}
	return conn
}

// announce tells the other members about a new tunnel, so that they poll the peer without waiting
// for their backoff. A lost announcement only delays that.
func (s *Server) announce(peeringID string) {
	for _, member := range s.o.Members() {
		s.work.Go(func() {
			ctx, cancel := context.WithTimeout(s.ctx, setupTimeout)
			defer cancel()
			if conn, err := s.o.DialMember(ctx, member); err == nil {
				_ = writeMessage(conn, memberRequest{PeeringID: peeringID, Opened: true})
				_ = conn.Close()
			}
		})
	}
}
