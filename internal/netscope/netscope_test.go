package netscope_test

import (
	"testing"

	"github.com/nexixai/agentos/internal/netscope"
)

// A scope that is too wide suppresses the warning about an address that a partner can't dial.
func TestOf(t *testing.T) {
	for want, addresses := range map[netscope.Scope][]string{
		netscope.Machine: {"127.0.0.1:8421", "[::1]:8421", "localhost:1", "[fe80::1%eth0]:1", "169.254.1.1:1", "https://localhost/x"},
		netscope.Private: {
			"10.244.1.7:8421", "[fd00::7]:8421", "100.64.0.1:1", "240.1.2.3:1", "[::ffff:192.168.0.1]:1", "agentos:8421",
			"agentos.prod.svc:8421", "agentos.prod.svc.cluster.local.:8421", "A.ACME.INTERNAL:1", "https://[fd00::7]/x",
		},
		netscope.Public: {"203.0.113.7:8421", "[2001:db8::7]:8421", "agents.acme.example:443", "https://agents.acme.example"},
	} {
		for _, address := range addresses {
			if got := netscope.Of(address); got != want {
				t.Errorf("%s: scope %d, want %d", address, got, want)
			}
		}
	}
}
