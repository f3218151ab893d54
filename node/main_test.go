package node_test

import (
	"flag"
	"fmt"
	"runtime"
	"testing"
)

func TestMain(m *testing.M) {
	// Most tests wait for a cluster to form or to stop, so more run at once than there are processors.
	// The command line is parsed later, and overrides this.
	_ = flag.Set("test.parallel", fmt.Sprint(max(4, runtime.GOMAXPROCS(0))))
	m.Run()
}
