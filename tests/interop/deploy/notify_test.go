package deploy_test

import (
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// TestNotify_Stopping checks that a node tells its service manager when it stops. Under real systemd,
// the tests can't see that message, because systemd itself has asked for the stop.
func TestNotify_Stopping(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "notify")
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	t.Setenv("NOTIFY_SOCKET", socket)

	c := harness.NewSecretCluster(t, suite.Binary(t), &starter, "stk_a")
	c.Nodes[0].Launch(t)
	c.Nodes[0].AwaitWaiting(t)
	c.Init(t)
	c.AwaitVoters(t, 1)
	c.Nodes[0].Stop(t)

	if err := manager.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}

	var lines []string
	for !slices.Contains(lines, "STOPPING=1") {
		message := make([]byte, 4096)
		n, err := manager.Read(message)
		if err != nil {
			t.Fatalf("got the lines %q and then %v, want STOPPING=1", lines, err)
		}
		lines = append(lines, strings.Split(string(message[:n]), "\n")...)
	}
}
