package harness

import "time"

// Throttle limits the link between h and the switch to rate in each direction, in the notation of tc, such as "1mbit". A slow
// link stands in for a large store. The loopback of h, on which its API listens, stays fast. Calling it again changes the rate.
func (h *Host) Throttle(rate string) {
	h.n.tb.Helper()
	h.setQdisc("tbf", "rate", rate, "burst", "32kb", "latency", "50ms")
}

// Unthrottle reverts Throttle. It may be called for a link that is not throttled.
func (h *Host) Unthrottle() {
	h.n.tb.Helper()
	h.setQdisc("pfifo", "limit", "1000")
}

// setQdisc sets the queueing discipline at both ends of the link.
func (h *Host) setQdisc(qdisc ...string) {
	tb := h.n.tb
	tb.Helper()
	Needs(tb, "tc")
	for _, argv := range [][]string{
		{"tc", "qdisc", "replace", "dev", "port" + h.Netns[1:], "root"},
		{"tc", "-n", h.Netns, "qdisc", "replace", "dev", "eth0", "root"},
	} {
		argv = append(argv, qdisc...)
		if out := Command(tb, time.Minute, "", nil, argv...); out.Code != 0 {
			tb.Fatalf("%v: %s", argv, out.Stderr)
		}
	}
}
