package main

import (
	"fmt"
	"runtime/debug"
	"testing"

	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/tests/harness"
)

// TestRecorded: a program that was built without the Makefile still says what it is, or nobody could report a fault in it.
//
// Requirements: O8.
func TestRecorded(t *testing.T) {
	for name, c := range map[string]struct {
		version  string
		settings []debug.BuildSetting
		want     node.Build
	}{
		"go build": {
			"v0.0.0-20261224030212-b18c4b9e66f8+dirty",
			[]debug.BuildSetting{{Key: "vcs.revision", Value: "b18c4b9e66f82962"}, {Key: "vcs.time", Value: "2026-12-24T03:02:12Z"}},
			node.Build{Version: "1.02", GitSHA: "b18c4b9e66f82962", Timestamp: "2026-12-24T03:02:12Z"},
		},
		"go install of a commit":  {"v0.0.0-20261224030212-b18c4b9e66f8", nil, node.Build{Version: "0.0.0-20261224030212-b18c4b9e66f8", GitSHA: "b18c4b9e66f8"}},
		"go install of a version": {"v1.3.0", nil, node.Build{Version: "1.3.0"}},
		"without a repository":    {"(devel)", nil, node.Build{Version: "1.02"}},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: c.version}, Settings: c.settings}
		if got := recorded(node.Build{Version: "1.02"}, info); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

// Packages are upgrades of the earlier ones only if each preview has the next number.
func TestVersion_namesNextRelease(t *testing.T) {
	if want := fmt.Sprintf("1.02.0-preview.%d", len(harness.Releases())+1); version != want {
		t.Errorf("got the version %s, want %s", version, want)
	}
}
