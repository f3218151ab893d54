package forward_test

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
)

// hidden is an error with details about a tenant that other organisations must not see.
const hidden = `{"code":"quota_exceeded","message":"The tenant's budget of 4711 is used up.","retryable":false,` +
	`"details":{"tenant_id":"tnt_partner","limit":4711,"used":4712,"reserved":0,"window":"day","resets_at":"2026-11-26T00:00:00Z"}}`

// TestExecutor_QuotaOfItsOwn checks that the origin learns that the executor's quota is used up, and until when, but neither the
// numbers nor the tenant.
//
// Requirements: P6.
func TestExecutor_QuotaOfItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		p.execute(t, func(w *worker) {
			w.add(event.RunStarted, `{"status":"running","stack_id":"stk_globex_1","attempt":1}`)
			w.add(event.ToolCallCompleted, `{"tool_call_id":"tcall_1","tool_id":"tool.echo","status":"error","output":null,"duration_ms":1,"error":`+hidden+`}`)
			w.add(event.RunFailed, `{"status":"failed","error":`+hidden+`}`)
		})
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		got := p.ended(t, r.ID)
		if got.Error == nil || got.Error.Code != string(fault.QuotaExceeded) || got.Error.Details["peer"] != "globex" || len(got.Error.Details) != 2 ||
			got.Error.Details["resets_at"] != "2026-11-26T00:00:00Z" || !strings.HasPrefix(got.Error.Message, "The organisation globex ") {
			t.Errorf("ended as %s: %+v", got.Status, got.Error)
		}
		if told := strings.Join(p.acme.journal(t, r.ID), ""); strings.Contains(told, "partner") || strings.Contains(told, "4711") || strings.Contains(told, "4712") || strings.Count(told, "globex has exhausted") != 2 {
			t.Errorf("the journal tells of it: %s", told)
		}
		raw, err := json.Marshal(p.globex.whole(t, r.ID))
		if err != nil || strings.Contains(string(raw), "partner") {
			t.Errorf("its record, as the origin is shown it, tells of it: %s, %v", raw, err)
		}
		if own := p.globex.get(t, r.ID); own.Error.Details["tenant_id"] != "tnt_partner" {
			t.Errorf("at home it's shown as %+v", own.Error)
		}
	})
}

// TestExecutor_RefusalAbroad checks that a refusal doesn't reveal the value of a limit either.
func TestExecutor_RefusalAbroad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, toGlobex{})
		none := int64(0)
		full := acmePeering
		full.Exports = []registry.Grant{acmePeering.Exports[0]}
		full.Exports[0].Quotas = &registry.GrantQuotas{MaxConcurrentRuns: &none}
		p.globex.keep(t, &full)
		p.node(t, "stk_acme_1")
		r := p.create(t, "")
		var last *run.Refusal
		until(t, func() bool { last = p.acme.get(t, r.ID).Placement.LastRefusal; return last != nil })
		if last.Code != fault.RateLimited || last.Permanent || !strings.HasPrefix(last.Message, "The organisation globex ") || strings.Contains(last.Message, "0") {
			t.Errorf("refused with %+v", last)
		}
	})
}
