package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node/nodetest"
)

// bank is an HTTP tool that records payments. It never answers the first payment to "slow".
type bank struct {
	mu      sync.Mutex
	effects map[string][]string // ids of the calls, by payee
}

// newBank gives a tenant the agent agt_pay. Its tool.pay must not be repeated, tool.keyed is
// idempotent, and tool.clerk calls the agent itself.
func newBank(t *testing.T, c *client.Client) *bank {
	b := &bank{effects: map[string][]string{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var call client.FetchedCall
		var in struct{ To string }
		_ = json.NewDecoder(r.Body).Decode(&call)
		_ = json.Unmarshal(call.Input, &in)
		b.mu.Lock()
		b.effects[in.To] = append(b.effects[in.To], call.ID)
		b.mu.Unlock()
		if strings.HasPrefix(in.To, "slow") && len(b.calls(in.To)) == 1 {
			<-r.Context().Done()
			return
		}
		fmt.Fprint(w, `{"paid":true}`)
	}))
	t.Cleanup(server.Close)
	config := json.RawMessage(`{"url":"` + server.URL + `"}`)
	for toolID, tool := range map[string]client.Tool{
		"tool.pay":   {Kind: "http", Config: config},
		"tool.keyed": {Kind: "http", Config: config, Idempotent: true},
		"tool.clerk": {Kind: "agent", Config: json.RawMessage(`{"agent_id":"agt_pay","history":true}`)},
	} {
		result(c.PutTool(t.Context(), toolID, tool))(t)
	}
	tools := []string{"tool.pay", "tool.keyed", "tool.clerk", "tool.ask"}
	result(c.PutAgent(t.Context(), "agt_pay", client.Agent{ToolIDs: tools}))(t)
	return b
}

func (b *bank) calls(payee string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.effects[payee])
}

func (b *bank) wantPaidOnce(t *testing.T, payees ...string) {
	t.Helper()
	for _, payee := range payees {
		if got := b.calls(payee); len(got) != 1 {
			t.Errorf("%s: got the payments %v, want one", payee, got)
		}
	}
}

// payments returns a request that pays each payee in two steps, and answers in one more.
func payments(maxSteps int, payees ...string) client.RunCreate {
	req := input("/call tool.pay {\"to\":\"" + strings.Join(payees, "\"}\n/call tool.pay {\"to\":\"") + "\"}\n/say done")
	req.Options = &client.RunOptions{MaxSteps: maxSteps}
	return req
}

// resumer resumes the runs of a tenant.
type resumer struct{ *client.Client }

func (c resumer) create(t *testing.T, req client.RunCreate) *client.Run {
	t.Helper()
	return awaitRun(t, c.Client, result(c.CreateRun(t.Context(), "agt_pay", req))(t).ID, settled)
}

// resume resumes a run once it and its child runs have ended.
func (c resumer) resume(t *testing.T, runID string, o *client.RunOptions) (r *client.Run) {
	t.Helper()
	eventually(t, time.Minute, func(ctx context.Context) (err error) {
		if r, err = c.ResumeRun(ctx, runID, o); err != nil && fault.Of(err).Details["reason"] != "unfinished" {
			t.Fatalf("resuming: got %v, want a run", err)
		}
		return err
	})
	return r
}

func (c resumer) wantEnd(t *testing.T, r *client.Run, status string) *client.Run {
	t.Helper()
	if r = awaitRun(t, c.Client, r.ID, ended); r.Status != status {
		t.Fatalf("got a run that is %s with the error %+v, want %s", r.Status, r.Error, status)
	}
	return r
}

func (c resumer) wantConflict(t *testing.T, runID, reason string) {
	t.Helper()
	if _, err := c.ResumeRun(t.Context(), runID, nil); !client.Is(err, fault.Conflict) || fault.Of(err).Details["reason"] != reason {
		t.Errorf("got %v, want a conflict with the reason %s", err, reason)
	}
}

// openCall returns the tenant's call that waits for a person.
func (c resumer) openCall(t *testing.T, needs string) (call client.OpenCall) {
	t.Helper()
	eventually(t, time.Minute, func(ctx context.Context) error {
		page, err := c.Calls(client.CallFilter{Needs: needs}).Page(ctx, "", 1)
		if err != nil || len(page.Items) == 0 {
			return fmt.Errorf("no call needs an %s: %w", needs, err)
		}
		call = page.Items[0]
		return nil
	})
	return call
}

// wantContext checks how often a text is in what a run's model got.
func (c resumer) wantContext(t *testing.T, runID, text string, want int) {
	t.Helper()
	body := string(result(c.Do(t.Context(), client.Request{Method: "GET", Path: "/v1/runs/" + runID + "/context"}))(t).Body)
	if got := strings.Count(body, text); got != want {
		t.Errorf("got %s %d times in the context, want %d: %s", text, got, want, body)
	}
}

// A resumed run repeats no payment and no model call, whether it is local or forwarded.
//
// Requirements: A1.
func TestResume(t *testing.T) {
	t.Parallel()
	m := newMarket(t, loopbackTools)
	b, seller, buyer := newBank(t, m.seller), resumer{m.seller}, resumer{m.buyer}
	m.sell(t, client.NewOffer{AgentID: "agt_pay", Journal: "full"})
	awaitRun(t, m.buyer, m.order(t, "agt_pay", input("hi")), ended)
	liftRateLimits(t, m.seller, tenant)
	liftRateLimits(t, m.buyer, tenant)
	for name, c := range map[string]resumer{"local": seller, "forwarded": buyer} {
		for test, run := range map[string]func(t *testing.T, b *bank, c, executor resumer){
			"step limit": resumeAtStepLimit, "conversation": resumeTurn, "child run": resumeChild, "open call": resumeOpenCall,
			"approval": resumeApproval,
		} {
			t.Run(name+"/"+test, func(t *testing.T) { run(t, b, c, seller) })
		}
	}
	sold := buyer.create(t, payments(2, "sold"))
	seller.wantConflict(t, sold.ID, "received")
	m.sell(t, client.NewOffer{AgentID: "agt_pay", Journal: "withheld"})
	buyer.wantConflict(t, buyer.create(t, payments(2, "withheld")).ID, "withheld")
	refused := buyer.wantEnd(t, buyer.resume(t, sold.ID, nil), "failed")
	m.sell(t, client.NewOffer{AgentID: "agt_pay", Journal: "full"})
	buyer.wantEnd(t, buyer.resume(t, refused.ID, nil), "completed")
	b.wantPaidOnce(t, "sold", "withheld")
}

func resumeAtStepLimit(t *testing.T, b *bank, c, _ resumer) {
	payees := []string{t.Name() + "1", t.Name() + "2", t.Name() + "3"}
	first := c.wantEnd(t, c.create(t, payments(2, payees...)), "failed")
	keyed := resumer{c.With(client.Call{IdempotencyKey: first.ID})}
	second := c.wantEnd(t, keyed.resume(t, first.ID, &client.RunOptions{MaxSteps: 1}), "failed")
	if again := keyed.resume(t, first.ID, &client.RunOptions{MaxSteps: 1}); again.ID != second.ID || again.ResumeOf != first.ID {
		t.Errorf("with the same key: got %s, which resumes %s, want %s and %s", again.ID, again.ResumeOf, second.ID, first.ID)
	}
	last := c.wantEnd(t, c.resume(t, second.ID, &client.RunOptions{MaxSteps: 10}), "completed")
	b.wantPaidOnce(t, payees...)
	whole := c.create(t, payments(10, payees...))
	if got := first.Usage.OutputTokens + second.Usage.OutputTokens + last.Usage.OutputTokens; got != whole.Usage.OutputTokens {
		t.Errorf("got %d output tokens in all, want the %d of a single run", got, whole.Usage.OutputTokens)
	}
	c.wantConflict(t, first.ID, "already_resumed")
	c.wantConflict(t, last.ID, "completed")
}

func resumeTurn(t *testing.T, b *bank, c, _ resumer) {
	turn := func(req client.RunCreate) *client.Run {
		req.Conversation = &client.Conversation{ID: "chat"}
		return c.create(t, req)
	}
	c.wantEnd(t, c.resume(t, turn(payments(2, t.Name())).ID, nil), "completed")
	next := turn(payments(1, "nobody"))
	c.wantContext(t, next.ID, `"role":"user"`, 2)
	c.wantContext(t, next.ID, `"done"`, 1)
	turn(input("hi"))
	c.wantConflict(t, next.ID, "conversation")
	b.wantPaidOnce(t, t.Name())
}

// The child run has paid, and waits for an approval when its parent is canceled, twice.
func resumeChild(t *testing.T, b *bank, c, executor resumer) {
	task := fmt.Sprintf("/call tool.pay {\"to\":%q}\n/call tool.keyed {\"to\":%q}\n/say done", t.Name(), t.Name()+"2")
	req := input(fmt.Sprintf("/call tool.clerk {\"text\":%q}\n/say done", task))
	req.Tooling = &client.Tooling{RequireApproval: []string{"tool.keyed"}}
	parent := result(c.CreateRun(t.Context(), "agt_pay", req))(t)
	for range 2 {
		call := executor.openCall(t, "approval")
		c.wantConflict(t, parent.ID, "unfinished")
		result(c.CancelRun(t.Context(), parent.ID))(t)
		awaitRun(t, executor.Client, call.RunID, ended)
		executor.wantConflict(t, call.RunID, "child_run")
		parent = c.resume(t, parent.ID, nil)
	}
	call := executor.openCall(t, "approval")
	result(executor.ResolveCall(t.Context(), call.RunID, call.ID, client.Resolve{Decision: "approve"}))(t)
	c.wantEnd(t, parent, "completed")
	executor.wantContext(t, parent.ID, `"role":"tool"`, 1)
	executor.wantContext(t, parent.ID, "ended before", 0)
	b.wantPaidOnce(t, t.Name(), t.Name()+"2")
}

func resumeOpenCall(t *testing.T, b *bank, c, executor resumer) {
	payee := "slow " + t.Name()
	source := result(c.CreateRun(t.Context(), "agt_pay", payments(10, payee)))(t)
	awaitRun(t, c.Client, source.ID, func(*client.Run) bool { return len(b.calls(payee)) > 0 })
	result(c.CancelRun(t.Context(), source.ID))(t)
	resumed := c.wantEnd(t, c.resume(t, source.ID, nil), "completed")
	executor.wantContext(t, resumed.ID, "may have had its effect", 1)
	b.wantPaidOnce(t, payee)
}

func resumeApproval(t *testing.T, b *bank, c, executor resumer) {
	req := payments(10, t.Name())
	req.Tooling = &client.Tooling{ApproveAll: true}
	source := c.create(t, req)
	result(c.CancelRun(t.Context(), source.ID))(t)
	resumed := c.resume(t, source.ID, nil)
	call := executor.openCall(t, "approval")
	awaitRun(t, c.Client, resumed.ID, settled)
	if call.RunID != resumed.ID || !strings.Contains(string(call.Input), t.Name()) || len(b.calls(t.Name())) > 0 {
		t.Fatalf("got the call %+v and the payments %v, want the source's call, not yet made", call, b.calls(t.Name()))
	}
	result(executor.ResolveCall(t.Context(), call.RunID, call.ID, client.Resolve{Decision: "approve"}))(t)
	c.wantEnd(t, resumed, "completed")
	b.wantPaidOnce(t, t.Name())
}

// A call that no worker has fetched is made by the resumed run, and for nobody but its creator.
func TestResume_WorkerTool(t *testing.T) {
	t.Parallel()
	ctx, n := t.Context(), nodetest.New(t, 1).Node(0)
	c := resumer{n.Client().With(client.Call{TenantID: tenant})}
	result(c.PutTool(ctx, "tool.pay", client.Tool{Kind: "worker", Config: json.RawMessage(`{"queue":"pay"}`), SendCaller: true}))(t)
	result(c.PutAgent(ctx, "agt_pay", client.Agent{OnlyTool: "tool.pay"}))(t)
	source := c.create(t, input("{}"))
	result(c.CancelRun(ctx, source.ID))(t)

	key := result(c.IssueKey(ctx, tenant, client.KeyCreate{PrincipalID: "usr_other", PrincipalType: "user", Roles: []string{"tenant_user"}}))(t)
	transport := &http.Transport{DialContext: n.Network().DialContext}
	defer transport.CloseIdleConnections()
	other := result(client.New(client.Options{BaseURL: n.URL(), Key: key.Secret, HTTP: &http.Client{Transport: transport}}))(t)
	resumer{other}.wantConflict(t, source.ID, "other_principal")

	resumed := awaitRun(t, c.Client, c.resume(t, source.ID, nil).ID, settled)
	if want := source.Waiting.Calls[0].ID; ended(resumed) || resumed.Waiting.Calls[0].ID != want {
		t.Errorf("got the error %+v and the wait %+v, want a wait for %s", resumed.Error, resumed.Waiting, want)
	}
}
