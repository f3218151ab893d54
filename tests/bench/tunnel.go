package main

import (
	"fmt"

	"github.com/nexixai/agentos/tests/ports"
)

// tunnel measures forwarded runs per second with 64 callers, alternating between an executor that is
// dialled directly and executors that only dial out. The first round of each opens the connections,
// and is discarded.
func (b *bench) tunnel() {
	port, err := ports.Free(1)
	b.check(err)
	web := fmt.Sprintf("127.0.0.1:%d", port)
	dialOut := []string{"--federation-advertise=none"}
	pairs := []*two{
		b.organisations(),
		b.newTwo(nil, dialOut, ""),
		b.newTwo([]string{"--federation-web-listen=" + web}, dialOut, "http://"+web),
	}
	rates := make([][]float64, len(pairs))
	for round := range b.rounds + 1 {
		for i, t := range pairs {
			if r := b.load(t.routed(b)); round > 0 {
				rates[i] = append(rates[i], rate(r))
			}
		}
	}
	b.table.add("direct: routed three-step runs, c=64", "1/s", rates[0], nil, "")
	b.table.add("through a tunnel", "1/s", rates[1], rates[0], "direct")
	b.table.add("through a tunnel in a WebSocket", "1/s", rates[2], rates[0], "direct")
}
