package deploy

import (
	"strings"
	"testing"
)

// TestAsTyped: a long command is broken so that a shell still takes it as one.
func TestAsTyped(t *testing.T) {
	const command = "agentos runs create --agent agt_sample_echo_v1 --text hello --watch"
	if got := asTyped(command, 0); len(got) != 1 || got[0] != command {
		t.Errorf("without a terminal: %q", got)
	}
	got := strings.Join(asTyped(command, 50), "\n")
	if want := "agentos runs create --agent agt_sample_echo_v1 \\\n--text hello --watch"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
