package nodetest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// The ports of every node; each node has its own address. They are below the range of tests/ports
// and the ephemeral range, because other tests bind such ports on all addresses.
const (
	portAPI = 10420 + iota
	portFederation
	portCluster
	portGossip
	portAdmin
)

// reserveAttempts is how many subnets reserveSubnet tries. Few of the 64,770 are ever taken at once.
const reserveAttempts = 100

// reserveSubnet returns the first three bytes of loopback addresses that no other Network has, in
// any process, until the test ends. The reservation is a listener on the subnet's address 0, which
// no node gets, so it also lasts while the nodes are stopped.
func reserveSubnet(tb testing.TB) string {
	tb.Helper()

	var err error
	for range reserveAttempts {
		subnet := fmt.Sprintf("127.%d.%d", 1+rand.IntN(254), rand.IntN(255))

		var reservation net.Listener
		reservation, err = net.Listen("tcp", fmt.Sprintf("%s.0:%d", subnet, portAPI))
		if err == nil {
			tb.Cleanup(func() { _ = reservation.Close() })
			return subnet
		}
	}

	tb.Fatalf("nodetest: reserve a subnet: %v", err)
	return ""
}
