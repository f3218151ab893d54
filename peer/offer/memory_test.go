package offer_test

import (
	"slices"
	"testing"

	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/registry"
)

// An old consent that names no namespaces gets those of its agent at the next put, and no others later.
func TestShare_OldConsent(t *testing.T) {
	o := &registry.Offer{ShareMemory: true}
	want := []string{"manual"}

	for _, used := range [][]string{{"manual"}, {"contracts", "manual"}} {
		offer.KeepSharing(o, used)
		if !slices.Equal(o.SharedNamespaces, want) {
			t.Errorf("with an agent that uses %v: got the namespaces %v, want %v", used, o.SharedNamespaces, want)
		}
	}
}
