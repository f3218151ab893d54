package setup_test

import (
	"os"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestJoin_wrongClock joins a machine whose clock is wrong. Without the check, the machine is admitted,
// stays dead, and no message names the cause.
func TestJoin_wrongClock(t *testing.T) {
	t.Parallel()
	a, b := newMachine(t, "a"), newMachine(t, "b")
	b.receive(a.setUp(createCommand(a, b)))

	clock := harness.NewWallClock(t, suite.Binary(t))
	must(t, os.Remove(b.bin+"/agentos"))
	must(t, os.Symlink(clock.Binary, b.bin+"/agentos"))

	clock.Set(t, -10*time.Minute)
	b.refuse(7, "The new machine's clock is 10 min behind")
	clock.Set(t, 45*24*time.Hour)
	b.refuse(7, "The new machine's clock is 45 days ahead of")

	clock.Set(t, 2*time.Second)
	b.setUp(joinCommand)
}
