package main

import (
	"bytes"
	"io"
	"net"
	"sync"
	"time"
)

// roundTrip is the latency of the link that distant simulates.
const roundTrip = 80 * time.Millisecond

// distant measures when the executor's first event reaches the caller, over a link with latency.
func (b *bench) distant() {
	link, err := net.Listen("tcp", "127.0.0.1:0")
	b.check(err)
	b.stage.Cleanup(func() { _ = link.Close() })
	t := b.startTwo(nil, []string{"--federation-advertise=" + link.Addr().String()})
	go relayDelayed(link, t.globex.Nodes[0].FederationAddr(), roundTrip/2)
	t.pair(b, "")
	var first, trip []float64
	for range b.rounds {
		routed := b.load(t.order(b, "turns", "hello", 1)).Turns[1]
		first, trip = append(first, ms(median(routed.Created)+median(routed.Seen))), append(trip, ms(roundTrip))
	}
	b.table.add("80 ms link: request → the executor's first event, p50", "ms", first, trip, "round trip")
}

// delayedLink returns an address that leads to addr, with a delay in each direction.
func (b *bench) delayedLink(addr string, delay time.Duration) string {
	link, err := net.Listen("tcp", "127.0.0.1:0")
	b.check(err)
	b.stage.Cleanup(func() { _ = link.Close() })

	go relayDelayed(link, addr, delay)
	return link.Addr().String()
}

// relayDelayed passes the listener's connections to addr until it is closed, and delays each direction.
func relayDelayed(l net.Listener, addr string, delay time.Duration) {
	for {
		near, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer near.Close()
			far, err := net.Dial("tcp", addr)
			if err != nil {
				return
			}
			defer far.Close()
			var both sync.WaitGroup
			both.Go(func() { copyDelayed(far, near, delay) })
			both.Go(func() { copyDelayed(near, far, delay) })
			both.Wait()
		}()
	}
}

// copyDelayed writes each piece delay after it was read, without limiting the bandwidth, then closes to.
func copyDelayed(to io.WriteCloser, from io.Reader, delay time.Duration) {
	type piece struct {
		due  time.Time
		data []byte
	}
	pieces := make(chan piece, 1024)
	go func() {
		defer close(pieces)
		buffer := make([]byte, 32<<10)
		for {
			n, err := from.Read(buffer)
			pieces <- piece{time.Now().Add(delay), bytes.Clone(buffer[:n])}
			if err != nil {
				return
			}
		}
	}()
	for p := range pieces {
		time.Sleep(time.Until(p.due))
		_, _ = to.Write(p.data) // after an error, the other direction closes from
	}
	_ = to.Close()
}
