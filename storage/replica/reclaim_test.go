package replica_test

import (
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// A deleted range gives its disk space back although nothing else is written.
func TestStore_ReclaimsDeletedRange(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const values, valueBytes = 100, 200 << 10
		reg, doomed := storage.NewRegistry(), storage.Prefix("runs/")
		set := storage.Define(reg, "set", func(tx storage.Tx, key string) (none struct{}, _ error) {
			value := make([]byte, valueBytes)
			_, _ = rand.Read(value) // incompressible
			tx.Set(key, value)
			return none, nil
		})
		cut := storage.Define(reg, "cut", func(tx storage.Tx, _ struct{}) (none struct{}, _ error) {
			tx.DeleteRange(doomed)
			return none, nil
		})
		s := mustOpen(t, replica.Options{Dir: t.TempDir(), Registry: reg, Bootstrap: true, SnapshotInterval: time.Second})
		mustStart(t, s)
		for i := range values + 1 {
			key := fmt.Sprintf("runs/%03d", i)
			if i == values {
				key = doomed.To
			}
			if _, _, err := set.Do(t.Context(), s, "", key); err != nil {
				t.Fatal(err)
			}
		}
		awaitSize := func(reached func(int64) bool) {
			t.Helper()
			for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
				size, err := s.Size(doomed)
				if err == nil && reached(size) {
					return
				}
				if time.Now().After(deadline) {
					t.Fatalf("the range takes %d bytes: %v", size, err)
				}
			}
		}
		awaitSize(func(size int64) bool { return size >= values*valueBytes })
		if _, _, err := cut.Do(t.Context(), s, "", struct{}{}); err != nil {
			t.Fatal(err)
		}
		awaitSize(func(size int64) bool { return size < values*valueBytes/4 })
		err := s.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
			value, err := r.Get(doomed.To)
			if len(value) != valueBytes {
				t.Errorf("the key after the range has %d bytes", len(value))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}
