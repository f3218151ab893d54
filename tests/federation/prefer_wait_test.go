package federation_test

import (
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// One request returns the result of a forwarded run, even if its seller is lost and another takes over.
func TestPreferWait_Replacement(t *testing.T) {
	t.Parallel()
	p := newProviders(t)
	p.sell(t, "globex", "agt_sold", `"tool_ids":["tool.work"]`, dime)
	p.sell(t, "initech", "agt_sold", `"tool_ids":["tool.work"]`, dime)
	p.use(t, "globex", "agt_sold", `"no_redact":true`)
	p.use(t, "initech", "agt_sold", also)
	p.lead(t, "agt_sold", "--to globex --to initech=0 --lost-after 5s --on-lost replace")
	go func() {
		harness.Poll(bound, 20*time.Millisecond, func() bool { return p.hanging.Load() == 1 })
		p.link.Cut()
	}()
	a := p.buyer.Want(t, 201, "POST", "/v1/agents/agt_sold/runs", harness.Body(work, nil), "Prefer", "wait=60")
	if a.Str("run.status") != "completed" || a.Str("run.replaces") == "" || a.At("run.output") == nil {
		t.Errorf("got %s", a.Body)
	}
}
