package nodetest_test

import (
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/feature"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
)

// A member of an earlier release would drop the option.
func TestRoute_AdoptTimeoutOldStore(t *testing.T) {
	t.Parallel()
	admin := nodetest.New(t, 1, func(o *node.Options) { o.StoreVersion = int(feature.TimeLimits) - 1 }).Node(0).Client()

	route := client.Route{Targets: []client.RouteTarget{{Organization: "globex"}}, AdoptTimeout: true}
	if _, err := admin.PutRoute(t.Context(), "rte_x", route); !fault.Is(err, fault.UnsupportedCapability) {
		t.Errorf("got %v, want unsupported_capability", err)
	}
}
