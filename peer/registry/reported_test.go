package registry_test

import (
	"slices"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/registry"
)

const mixedReport = `{"supports":{"run.limits":true},
	"grants":[{"tenant_id":"a","local_tenant_id":"b","scopes":"all"},{"tenant_id":"a","local_tenant_id":"b","scopes":[]}],
	"offers":[{"tenant_id":"a","agent_id":"x","terms":{"per_run_usd":-1}},{"tenant_id":"a","agent_id":"y","terms":{"per_run_usd":1}}]}`

// One invalid grant or offer must neither hide the others nor go unreported.
func TestReported(t *testing.T) {
	var r registry.Reported
	if err := strictjson.Decode([]byte(mixedReport), &r); err != nil {
		t.Fatal(err)
	}
	caps, omitted := r.Usable()
	if !caps.Supports["run_limits"] || len(caps.Grants) != 1 || len(caps.Offers) != 1 {
		t.Errorf("got %+v, want run_limits, one grant and one offer", caps)
	}
	var got []any
	for _, err := range slices.Concat(omitted.Grants, omitted.Offers) {
		got = append(got, fault.Of(err).Details["field"])
	}
	if want := []any{"grants[0].scopes", "offers[x].terms.per_run_usd"}; !slices.Equal(got, want) {
		t.Errorf("got the fields %q, want %q", got, want)
	}
}

func FuzzReported(f *testing.F) {
	f.Add([]byte(mixedReport))
	f.Fuzz(func(t *testing.T, body []byte) {
		var r registry.Reported
		if strictjson.Decode(body, &r) != nil {
			return
		}
		caps, omitted := r.Usable()
		if len(caps.Offers) < len(r.Offers) && omitted.Offers == nil || len(caps.Grants) < len(r.Grants) && omitted.Grants == nil {
			t.Errorf("got %+v, want a reason for everything that is left out", caps)
		}
	})
}
