package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/node"
	"github.com/nexixai/agentos/node/nodetest"
)

const hookSecret = "whsec_the-secret-of-the-sender"

// hookDesk is a cluster of three nodes whose triggers start runs of one agent. The agent has
// tool.sql, whose calls need approval if they contain DROP, and the child agent tool.clerk.
type hookDesk struct {
	*organisation
	cluster *nodetest.Cluster
	log     *observer.ObservedLogs
	// executor is the organisation that has the agent.
	executor *organisation
	agentID  string
}

// newHookDesks returns two views of one cluster: its own agent, and an agent that a partner executes.
func newHookDesks(t *testing.T) (local, forwarded hookDesk) {
	core, log := observer.New(zap.WarnLevel)
	network := nodetest.NewNetwork(t)
	cluster := network.NewOrg("acme", 3, func(o *node.Options) {
		o.Logger = zap.New(zapcore.NewTee(o.Logger.Core(), core))

		// A busy machine must cost the cluster neither its leader nor its runs.
		o.Timing = "standard"
		o.SessionTTL = time.Minute
	})

	first := cluster.Node(0)
	acme := &organisation{T: t, node: first, admin: first.Client(), endpoint: client.Options{BaseURL: first.URL()}}
	globex := newOrganisation(t, network, "globex")
	acme.defineClerk("agt_here")
	globex.defineClerk("agt_there")

	invitation, err := acme.admin.InvitePeer(t.Context(), "", time.Hour)
	acme.must(err)
	_, err = globex.admin.AcceptPeer(t.Context(), invitation.Token, invitation.Peering.Fingerprints.Ours)
	acme.must(err)
	_, err = globex.admin.AddOffer(t.Context(), client.NewOffer{
		TenantID: busyTenant, AgentID: "agt_there", Organization: "acme", PartnerTenantID: busyTenant, Journal: "full",
	})
	acme.must(err)
	_, err = acme.tenant.UseOffer(t.Context(), "globex", "agt_there", client.OfferUse{NoRedact: true})
	acme.must(err)

	return hookDesk{acme, cluster, log, acme, "agt_here"}, hookDesk{acme, cluster, log, globex, "agt_there"}
}

func (o *organisation) defineClerk(agentID string) {
	o.do("POST", "/v1/admin/tenants", `{"tenant_create":{"tenant_id":"tnt_busy","name":"Busy"}}`)
	o.do("PUT", "/v1/admin/tenants/tnt_busy/quotas", `{"quota_config":{"tools":{"tool_calls_per_minute":1000},
		"runs":{"max_concurrent_runs":100,"run_create_qps":1000,"run_create_burst":1000},
		"models":{"max_requests_per_minute":1000}}}`)
	o.tenant = o.connect(o.issueAdminKey("svc_busy").Secret)

	o.do("PUT", "/v1/agents/agt_database", `{"agent":{"model_ref":"builtin/echo-1"}}`)
	o.putSQLTool("(?i)drop")
	o.do("PUT", "/v1/tools/tool.clerk", `{"tool":{"kind":"agent","config":{"agent_id":"agt_clerk"}}}`)
	o.do("PUT", "/v1/agents/agt_clerk", `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.sql"]}}`)
	o.do("PUT", "/v1/agents/"+agentID,
		`{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.sql","tool.clerk","tool.echo"]}}`)
}

func (o *organisation) issueAdminKey(principalID string) *client.Key {
	o.Helper()
	create := client.KeyCreate{PrincipalID: principalID, Roles: []string{"tenant_admin"}}
	key, err := o.admin.IssueKey(o.Context(), busyTenant, create)
	o.must(err)
	return key
}

func (o *organisation) putSQLTool(forbidden string) {
	o.Helper()
	o.do("PUT", "/v1/tools/tool.sql", fmt.Sprintf(`{"tool":{"kind":"agent","config":{"agent_id":"agt_database"},
		"approval":"always",
		"auto_approve":{"required":["text"],"properties":{"text":{"type":"string","not":{"pattern":%q}}}}}}`, forbidden))
}

// in returns the desk for a subtest.
func (d hookDesk) in(t *testing.T) hookDesk {
	own, executor := *d.organisation, *d.executor
	own.T = t
	executor.T = t

	d.organisation = &own
	d.executor = &executor
	return d
}

func (d hookDesk) forwards() bool { return d.executor.node != d.node }

// hook is a trigger of a hookDesk.
type hook struct {
	hookDesk
	id    string
	event client.ScheduleEvent
	// warnings are those of the latest put.
	warnings string
}

// newHook puts a trigger whose runs have a program for the built-in model, and further members.
func (d hookDesk) newHook(name string, event client.ScheduleEvent, program string, members ...string) *hook {
	d.Helper()
	event.Secret = hookSecret
	h := &hook{hookDesk: d, id: "sch_" + name + "_" + d.agentID, event: event}
	h.put(program, members...)
	return h
}

func (h *hook) put(program string, members ...string) {
	h.Helper()
	request := fmt.Sprintf(`{"agent_id":%q,%s}`, h.agentID, strings.Join(append(members, text(program)), ","))

	var answer client.Answer
	_, err := h.tenant.With(client.Call{Answer: &answer}).PutSchedule(h.Context(), h.id,
		client.Schedule{RunRequest: json.RawMessage(request), Event: &h.event})
	h.must(err)

	h.warnings = strings.Join(answer.Warnings(), "\n")
	h.cluster.WaitEqual() // each node verifies events against its own copy of the store
}

// delivery is the response to an event.
type delivery struct {
	status    int
	RunID     string `json:"run_id"`
	Duplicate bool   `json:"duplicate"`
}

// sendTo posts an event with a bearer token, and with further headers as names and values.
func (h *hook) sendTo(n *nodetest.Node, body string, header ...string) (got delivery) {
	h.Helper()
	url := n.URL() + "/hooks/" + busyTenant + "/" + h.id
	request, err := http.NewRequestWithContext(h.Context(), http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		h.Error(err)
		return got
	}

	request.Close = true
	request.Header.Set("Authorization", "Bearer "+hookSecret)
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		h.Error(err)
		return got
	}
	defer response.Body.Close()

	_ = json.NewDecoder(response.Body).Decode(&got) // a 204 has no body
	got.status = response.StatusCode
	return got
}

func (h *hook) wantStatus(want int, body string, header ...string) {
	h.Helper()
	if got := h.sendTo(h.node, body, header...); got.status != want {
		h.Errorf("%s: got %+v, want the status %d", body, got, want)
	}
}

// start sends an event that must start a run, and returns the run's id.
func (h *hook) start(body string, header ...string) string {
	h.Helper()
	got := h.sendTo(h.node, body, header...)
	if got.status != http.StatusAccepted || got.Duplicate {
		h.Fatalf("%s: got %+v, want a new run", body, got)
	}
	return got.RunID
}

func (h *hook) wantDuplicate(runID, body string, header ...string) {
	h.Helper()
	want := delivery{http.StatusAccepted, runID, true}
	if got := h.sendTo(h.node, body, header...); got != want {
		h.Errorf("%s: got %+v, want %+v", body, got, want)
	}
}

// await returns a run once it is done.
func (o *organisation) await(runID string, done func(*client.Run) bool) (r *client.Run) {
	o.Helper()
	o.until(func() string {
		var err error
		r, err = o.tenant.GetRun(o.Context(), runID)
		o.must(err)
		if done(r) {
			return ""
		}
		return fmt.Sprintf("%s is still %s", runID, r.Status)
	})
	return r
}

// wantEnd waits for the end of a run, which the desk's executor must have executed.
func (d hookDesk) wantEnd(runID, status string) *client.Run {
	d.Helper()
	r := d.await(runID, (*client.Run).Final)
	if r.Status != status {
		d.Fatalf("%s: got the status %s (%+v), want %s", runID, r.Status, r.Error, status)
	}

	if forwarded := strings.HasPrefix(r.Placement.Organization, "globex"); forwarded != d.forwards() {
		d.Errorf("%s: got the placement %+v, want the organisation of %s", runID, r.Placement, d.agentID)
	}
	return r
}

// openCall waits for the first open call of a run.
func (d hookDesk) openCall(runID string) client.WaitingCall {
	d.Helper()
	hasCall := func(r *client.Run) bool { return r.Waiting != nil && len(r.Waiting.Calls) > 0 }
	r := d.await(runID, func(r *client.Run) bool { return r.Final() || hasCall(r) })
	if r.Final() {
		d.Fatalf("%s: got the status %s (%+v), want an open call", runID, r.Status, r.Error)
	}
	return r.Waiting.Calls[0]
}

func (d hookDesk) cancel(runID string) {
	d.Helper()
	_, err := d.tenant.CancelRun(d.Context(), runID)
	d.must(err)
	d.wantEnd(runID, "canceled")
}
