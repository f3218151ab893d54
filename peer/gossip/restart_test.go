package gossip_test

import (
	"bytes"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/tests/form"
)

// A member that has just restarted refutes what the others remember of it. Metadata that it sets at that
// moment must not be lost. The race is rare, so only the long form is likely to meet it.
func TestPool_MetaAfterRestart(t *testing.T) {
	if form.Long() {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	}
	keys := [][]byte{bytes.Repeat([]byte{1}, 32)}
	var wg sync.WaitGroup
	for range form.Pick(1, 200) {
		other := join(t, "a", "label", keys).pool
		o := gossip.Options{
			Name: "b", Label: "label", Keys: keys, Bind: "127.0.0.1:0", Meta: []byte("old"), Fast: true,
			Seeds: func() []string { return []string{other.Addr()} },
		}
		wg.Go(func() {
			for i := range form.Pick(2, 100) {
				p, err := gossip.Join(o)
				if err != nil { // another socket has taken its port
					continue
				}
				o.Bind = p.Addr()
				<-time.After(time.Duration(i%40) * 100 * time.Microsecond)
				_ = p.SetMeta([]byte("new")) // it may not have spread yet
				for _, m := range p.Members() {
					if m.Name == o.Name && string(m.Meta) != "new" {
						t.Errorf("start %d: got the metadata %q, want new", i, m.Meta)
					}
				}
				_ = p.Close()
			}
		})
	}
	wg.Wait()
}
