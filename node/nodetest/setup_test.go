package nodetest_test

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
)

// All nodes have the same ports, so the nodes of two tests can't start in one subnet. Of a thousand
// subnets that are only drawn at random, two are almost certainly the same.
func TestNetwork_OwnSubnet(t *testing.T) {
	owners := make(map[string]int)
	for i := range 1000 {
		subnet := nodetest.NewNetwork(t).Subnet()
		if owner, taken := owners[subnet]; taken {
			t.Fatalf("networks %d and %d both got the subnet %s, want one each", owner, i, subnet)
		}

		owners[subnet] = i
	}
}

// failingTest records the failures of a test instead of reporting them.
type failingTest struct {
	testing.TB
	mu       sync.Mutex
	failures []string
}

func (f *failingTest) Errorf(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.failures = append(f.failures, fmt.Sprintf(format, args...))
}

func (f *failingTest) Fatalf(format string, args ...any) {
	f.Errorf(format, args...)
	f.FailNow()
}

func (*failingTest) FailNow() { runtime.Goexit() }

// A node that can't start ends its own test with the cause. A panic would end all tests of the package.
func TestNetwork_FailedStart(t *testing.T) {
	t.Parallel()

	for _, broken := range []string{"stk_acme_1", "stk_acme_2"} {
		test := &failingTest{TB: t}
		continued := false

		var wg sync.WaitGroup
		wg.Go(func() {
			nodetest.New(test, 2, func(o *node.Options) {
				if o.StackID == broken {
					o.ClusterListen = "not an address"
				}
			})
			continued = true
		})
		wg.Wait()

		if continued {
			t.Errorf("the test continued without %s, want it to end", broken)
		}

		if len(test.failures) != 1 || !strings.Contains(test.failures[0], "start "+broken) {
			t.Errorf("got the failures %q, want only the start of %s", test.failures, broken)
		}
	}
}
