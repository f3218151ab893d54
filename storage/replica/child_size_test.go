package replica_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// childSize prints the bytes of the keys with a prefix, and of their values, in the store of a stopped
// node. The benchmark (tests/bench) uses it, because the size of files depends on pending compactions.
func childSize() error {
	var o struct{ Dir, ServerID, ClusterID, Prefix string }
	if err := json.NewDecoder(os.Stdin).Decode(&o); err != nil {
		return err
	}
	s, err := replica.Open(replica.Options{
		Dir: o.Dir, ServerID: o.ServerID, ClusterID: o.ClusterID, Registry: storage.NewRegistry(),
	})
	if err != nil {
		return err
	}
	size := 0
	err = s.View(context.Background(), storage.Read{Consistency: storage.Stale}, func(v storage.Snapshot) error {
		return v.Scan(storage.Range{From: o.Prefix, To: storage.PrefixEnd(o.Prefix)}, func(key string, value []byte) bool {
			size += len(key) + len(value)
			return true
		})
	})
	fmt.Println(size)
	return errors.Join(err, s.Close())
}
