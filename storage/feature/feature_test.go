package feature_test

import (
	"errors"
	"strconv"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
)

// reader is a store that has a version and no members, and whose reads may fail.
type reader struct {
	version         int
	getErr, scanErr error
}

func (r reader) Get(string) ([]byte, error) { return []byte(strconv.Itoa(r.version)), r.getErr }

func (r reader) Scan(storage.Range, func(string, []byte) bool) error { return r.scanErr }

// A gate can tell a failed read from an old store. TestRequireStoreVersion in peer/registry checks
// the messages.
func TestRequire(t *testing.T) {
	const next feature.Feature = feature.Floor + 1

	if err := next.Require(reader{version: feature.Floor}); !fault.Is(err, fault.UnsupportedCapability) {
		t.Errorf("at the floor: got %v, want %s", err, fault.UnsupportedCapability)
	}
	for _, version := range []int{int(next), int(next) + 1} {
		if err := next.Require(reader{version: version}); err != nil {
			t.Errorf("at version %d: got %v, want no error", version, err)
		}
	}

	errRead := errors.New("read failed")
	for name, r := range map[string]reader{
		"version": {version: feature.Floor, getErr: errRead},
		"members": {version: feature.Floor, scanErr: errRead},
	} {
		err := next.Require(r)
		if !errors.Is(err, errRead) || fault.Is(err, fault.UnsupportedCapability) {
			t.Errorf("after a failed read of the %s: got %v, want %v", name, err, errRead)
		}
	}
}
