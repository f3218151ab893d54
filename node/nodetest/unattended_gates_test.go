package nodetest_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/feature"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// A member of an earlier release would drop a rule or an event, and couldn't use a personal login.
// So a put, and the plan that `agentos apply` asks for first, are refused until the upgrade is final.
func TestUnattended_BeforeFinalizing(t *testing.T) {
	t.Parallel()
	wantGate(t, min(feature.AutoApprove, feature.Triggers, feature.PersonalLogins), unattendedDefinitions(t))
}

// A member of an earlier release would take such a rule for one that matches nothing.
func TestUnanchoredPatterns_BeforeFinalizing(t *testing.T) {
	t.Parallel()
	about := func(keyword string) string {
		return `{"required":["text"],"properties":{"text":{"type":"string",` + keyword + `}}}`
	}

	wantGate(t, feature.UnanchoredPatterns, map[string]string{
		"/v1/tools/tool.sql": `{"tool":{"kind":"worker","config":{"queue":"office"},"approval":"always",
			"auto_approve":` + about(`"not":{"pattern":"(?i)drop"}`) + `}}`,
		"/v1/schedules/sch_comments": `{"schedule":{"event":{"verify":"bearer","when":` + about(`"pattern":"@bot"`) + `},
			"run_request":{"agent_id":"agt_triage","input":{"type":"text","text":"Triage."}}}}`,
	})
}

// A member of an earlier release would refuse every such event, or drop the option.
func TestTriggerOptions_BeforeFinalizing(t *testing.T) {
	t.Parallel()
	trigger := func(event string) string {
		return `{"schedule":{"event":` + event + `,"run_request":{"agent_id":"agt_triage","input":{"text":"Triage."}}}}`
	}

	wantGate(t, min(feature.SignedEvents, feature.EventRetries), map[string]string{
		"/v1/schedules/sch_jira":   trigger(`{"verify":"hmac","header":"X-Hub-Signature"}`),
		"/v1/schedules/sch_stripe": trigger(`{"verify":"stripe","secret":"whsec_of-the-endpoint"}`),
		"/v1/schedules/sch_alerts": trigger(`{"verify":"bearer","retry_failed":true}`),
	})
}

// wantGate checks that definitions, which are bodies by their paths, need the store version of a feature.
func wantGate(t *testing.T, needed feature.Feature, definitions map[string]string) {
	version := int(needed) - 1
	n := nodetest.New(t, 1, loopbackTools, func(o *node.Options) { o.StoreVersion = version }).Node(0)
	admin := func() *client.Client { return n.Client().With(client.Call{TenantID: tenant}) }
	result(admin().PutAgent(t.Context(), "agt_triage", client.Agent{Name: "Triage", ModelRef: "tier:fast"}))(t)

	putAll := func(stage string, refused bool) {
		t.Helper()
		for path, body := range definitions {
			for _, r := range []client.Request{
				{Method: http.MethodPost, Path: path + ":plan", Body: json.RawMessage(body)},
				{Method: http.MethodPut, Path: path, Body: json.RawMessage(body)},
			} {
				_, err := admin().Do(t.Context(), r)
				if refused && !fault.Is(err, fault.UnsupportedCapability) {
					t.Errorf("%s, %s %s: got %v, want unsupported_capability", stage, r.Method, r.Path, err)
				}
				if !refused && err != nil {
					t.Errorf("%s, %s %s: got %v, want no error", stage, r.Method, r.Path, err)
				}
			}
		}
	}
	putAll("with an older member", true)

	version++
	n.Restart()
	putAll("before finalizing", true)

	eventually(t, time.Minute, func(ctx context.Context) error {
		_, err := n.Client().FinalizeUpgrade(ctx)
		return err
	})
	putAll("after finalizing", false)
}

// unattendedDefinitions returns the bodies of puts that need one of the features, by their paths.
func unattendedDefinitions(t *testing.T) map[string]string {
	mail := httptest.NewUnstartedServer(nil)
	mail.Config.Handler = mcpserver.Mailbox("http://" + mail.Listener.Addr().String())
	mail.Start()
	t.Cleanup(mail.Close)

	const rule = `"approval":"always","auto_approve":{"required":["amount"],"properties":{"amount":{"const":1}}}`
	mailURL := `"url":"` + mail.URL + `/mail/mcp"`

	return map[string]string{
		"/v1/tools/tool.refund": `{"tool":{"kind":"worker","config":{"queue":"office"},` + rule + `}}`,
		"/v1/tools/tool.shared": `{"tool":{"kind":"mcp","config":{` + mailURL + `,
			"headers":{"Authorization":"Bearer access"},"tools":{"read":{` + rule + `}}}}}`,
		"/v1/tools/tool.mail": `{"tool":{"kind":"mcp","config":{` + mailURL + `,"oauth":{"grant":"personal"}}}}`,
		"/v1/schedules/sch_alerts": `{"schedule":{"event":{"verify":"bearer"},
			"run_request":{"agent_id":"agt_triage","input":{"type":"text","text":"Triage."}}}}`,
	}
}
