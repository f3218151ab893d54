// Package ports finds ports for servers that a test starts later. A port that a listener on port 0 had, and gave up, is soon somebody
// else's: the kernel assigns it to the next connection. It imports nothing of this module, so any test may use it.
package ports

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// Free returns a port p such that p to p+n-1 are free on loopback, and stay this process's until it ends: a test must not take the ports
// of a node that another one has just killed. They are below the range from which the kernel assigns ephemeral ports, and above
// the fixed ports of node/nodetest.
func Free(n int) (int, error) {
	for range 200 {
		p := 12000 + rand.IntN(18000/n)*n
		if reserve(p, n) && free(p, n) {
			return p, nil
		}
	}
	return 0, fmt.Errorf("no %d free ports in a row", n)
}

// reserved are the sockets that stand for this process's ports. The kernel closes them when it ends, however it ends.
var reserved sync.Map

// reserve makes n ports from p on this process's, unless one is another's or was given out before.
func reserve(p, n int) bool {
	for i := range n {
		l, err := net.Listen("unix", fmt.Sprintf("@agentos-test-port-%d", p+i))
		if err != nil {
			return false
		}
		reserved.Store(p+i, l)
	}
	return true
}

func free(p, n int) bool {
	for i := range n {
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(p+i)))
		if err != nil {
			return false
		}
		_ = l.Close()
	}
	return true
}
