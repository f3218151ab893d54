package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/node"
)

// askedAgent uses a heldModel, whose usual answer reserves about 0.04 USD.
const askedAgent = "agt_asked"

// heldModel answers prompts that begin with HOLD only when the test lets it. It reports one input
// token for each word.
type heldModel struct {
	streamingModel
	release chan struct{} // a value releases one call, and closing it all

	mu      sync.Mutex
	prompts []string // of the calls that have begun
	bounded int      // how many of them had an output limit below a usual answer
}

func (m *heldModel) Chat(ctx context.Context, _ string, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
	prompt := req.Messages[len(req.Messages)-1].Content
	m.mu.Lock()
	m.prompts = append(m.prompts, prompt)
	if req.MaxOutputTokens != nil && *req.MaxOutputTokens < 4096 {
		m.bounded++
	}
	m.mu.Unlock()

	if strings.HasPrefix(prompt, "HOLD") {
		select {
		case <-m.release:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}

	return &model.ChatResponse{
		Message: model.Message{Role: "assistant", Content: "Done."}, FinishReason: "stop",
		Usage: &model.Usage{InputTokens: int64(len(strings.Fields(prompt))), OutputTokens: 5},
	}, nil
}

// awaitCalls returns the prompts once at least n calls have begun.
func (m *heldModel) awaitCalls(t *testing.T, n int) (prompts []string) {
	t.Helper()
	eventually(t, time.Minute, func(context.Context) error {
		m.mu.Lock()
		defer m.mu.Unlock()

		prompts = m.prompts
		if len(prompts) < n {
			return fmt.Errorf("got %d calls, want %d", len(prompts), n)
		}
		return nil
	})
	return prompts
}

// newHeldShop returns a shop that has askedAgent and 100 slots.
func newHeldShop(t *testing.T, configure ...func(*node.Options)) (*shop, *heldModel) {
	backend := &heldModel{release: make(chan struct{})}
	s := newShop(t, append(configure, func(o *node.Options) { o.Providers = []model.Provider{backend} })...)
	s.put(t, askedAgent, `"model_ref":"openai/gpt-4o"`)
	s.setSlots(t, 100)
	return s, backend
}

func (s *shop) setSlots(t *testing.T, slots int64) {
	var u client.TenantUpdate
	u.Quotas.Runs.MaxConcurrentRuns = client.Some(&slots)
	result(s.node.Client().UpdateTenant(t.Context(), tenant, u))(t)
}

// sellAsked puts the offer of askedAgent to a customer. b may be nil.
func (s *shop) sellAsked(t *testing.T, customerID string, terms client.Terms, b *client.GrantBudget) trader {
	t.Helper()
	offer := client.NewOffer{AgentID: askedAgent, CustomerID: customerID, Terms: &terms, Budget: b}
	_, access, err := s.AddCustomerOffer(t.Context(), offer)
	if err != nil {
		t.Fatal(err)
	}

	liftRateLimits(t, s.node.Client(), customerID)
	return s.withKey(t, customerID, access.Secret)
}

// putBudget puts a budget in any tenant.
func (s *shop) putBudget(t *testing.T, tenantID string, b client.BudgetRule) {
	t.Helper()
	result(s.adminOf(t, tenantID).PutBudget(t.Context(), b.Per+b.ID, b))(t)
}

// adminOf returns an administrator of any tenant, whose responses go to s.last.
func (s *shop) adminOf(t *testing.T, tenantID string) *client.Client {
	t.Helper()
	key := result(s.IssueKey(t.Context(), tenantID, client.KeyCreate{
		PrincipalID: "usr_finance", PrincipalType: "user", Roles: []string{"tenant_admin"},
	}))(t)

	return s.withKey(t, tenantID, key.Secret).With(client.Call{Answer: s.last})
}

// start creates n runs of askedAgent.
func (tr trader) start(t *testing.T, n int, text string) (runIDs []string) {
	t.Helper()
	for range n {
		runIDs = append(runIDs, result(tr.CreateRun(t.Context(), askedAgent, input(text)))(t).ID)
	}
	return runIDs
}

func (tr trader) wantCompleted(t *testing.T, runIDs ...string) {
	t.Helper()
	for _, runID := range runIDs {
		if r := awaitRun(t, tr.Client, runID, ended); r.Status != "completed" {
			t.Fatalf("got a run that is %s (%+v), want completed", r.Status, r.Error)
		}
	}
}

func wantRunError(t *testing.T, r *client.Run, code fault.Code, part string) {
	t.Helper()
	if r.Error == nil || r.Error.Code != code || !strings.Contains(r.Error.Message, part) {
		t.Fatalf("got a run that is %s (%+v), want %s with %q", r.Status, r.Error, code, part)
	}
}

func refusedOnce(r *client.Run) bool { return r.Placement.LastRefusal != nil || ended(r) }

// Simultaneous questions wait for each other's reservations. None fails, or gets a shorter answer.
//
// Requirements: B6.
func TestReservedBudget_RunsWait(t *testing.T) {
	t.Parallel()
	for _, per := range []string{"agent", "principal", "user", "tenant"} {
		t.Run(per, func(t *testing.T) {
			t.Parallel()
			const usd, fitting = 0.27, 6
			s, backend := newHeldShop(t)
			if per == "tenant" {
				result(0, s.send(t, "PUT", "/v1/admin/tenants/"+tenant+"/quotas",
					`{"quota_config":{"models":{"token_budget":{"window":"month","max_cost_usd":%v}}}}`, usd))(t)
			} else {
				s.putBudget(t, tenant, client.BudgetRule{Per: per, MaxCostUSD: usd, Window: "month"})
			}

			first := s.start(t, fitting, "HOLD")
			backend.awaitCalls(t, fitting)
			others := s.start(t, 24-fitting, "hi")
			r := awaitRun(t, s.Client, others[0], func(r *client.Run) bool { return ended(r) || r.Waiting != nil })
			if r.Waiting == nil {
				t.Errorf("got a run that is %s and waits for %+v, want that it waits for the budget", r.Status, r.Waiting)
			}

			close(backend.release)
			s.wantCompleted(t, append(first, others...)...)
			backend.awaitCalls(t, 24)
			if backend.bounded != 0 {
				t.Errorf("got %d calls with a shortened answer, want none", backend.bounded)
			}
		})
	}
}

// A run that has to wait long for a budget gives up its slot, which colleagues can then use.
func TestReservedBudget_LongWait(t *testing.T) {
	t.Parallel()
	s, backend := newHeldShop(t)
	s.setSlots(t, 2)
	s.putBudget(t, tenant, client.BudgetRule{Per: "principal", MaxCostUSD: 0.03, Window: "month"})
	ann := s.addMember(t, tenant, askedAgent)

	first := ann.start(t, 1, "HOLD")[0]
	backend.awaitCalls(t, 1)
	second := ann.start(t, 1, "hi")[0]
	s.ask(t, askedAgent, "hi") // it is created once there is a slot

	close(backend.release)
	ann.wantCompleted(t, first, second)
}

// A direct call that only reservations block is told to retry in a second, and not at the reset.
//
// Requirements: B6.
func TestReservedBudget_DirectCalls(t *testing.T) {
	t.Parallel()
	s, backend := newHeldShop(t)
	s.putBudget(t, tenant, client.BudgetRule{Per: "principal", MaxCostUSD: 0.03, Window: "month"})
	chat := func(maxTokens string) (*client.Answer, error) {
		body := `{"model":"openai/gpt-4o","messages":[{"role":"user","content":"hi"}],"max_tokens":` + maxTokens + `}`
		return s.Do(t.Context(), client.Request{Method: "POST", Path: "/v1/chat/completions", Body: json.RawMessage(body)})
	}

	held := s.start(t, 1, "HOLD") // it reserves all of the budget
	backend.awaitCalls(t, 1)
	for _, maxTokens := range []string{"2000", "null"} {
		answer, err := chat(maxTokens)
		if !fault.Is(err, fault.RateLimited) || answer.Header.Get("Retry-After") != "1" {
			t.Errorf("max_tokens %s: got %v with %v, want rate_limited with Retry-After: 1", maxTokens, err, answer.Header)
		}
	}
	if _, err := chat("4000"); !fault.Is(err, fault.QuotaExceeded) {
		t.Errorf("got %v for more than the whole budget, want quota_exceeded", err)
	}

	close(backend.release)
	s.wantCompleted(t, held...)
	result(chat("2000"))(t)
}

// tokenPrice has the default cap of one dollar.
var tokenPrice = client.Terms{PerMillionInputUSD: 6, PerMillionOutputUSD: 30}

// With lower_cap off, a grant's budget of one cap admits one run, and says why. By default, runs go on
// until no answer is affordable.
//
// Requirements: B6.
func TestLowerCap_Grant(t *testing.T) {
	t.Parallel()
	s, _ := newHeldShop(t)
	wholeCap := client.GrantBudget{MaxCostUSD: 1, Window: "month", Explicit: client.BudgetFields{LowerCap: true}}
	customer := s.sellAsked(t, "tnt_c1", tokenPrice, &wholeCap)

	// Putting the offer and the grant again keeps the option off.
	offer := result(s.AddOffer(t.Context(), client.NewOffer{AgentID: askedAgent, CustomerID: "tnt_c1"}))(t)
	result(s.PutExports(t.Context(), offer.PeeringID, result(s.GetPeering(t.Context(), offer.PeeringID))(t).Exports))(t)

	customer.ask(t, askedAgent, "hi")
	wantRunError(t, customer.run(t, askedAgent, input("hi")), fault.QuotaExceeded, "must reserve its whole cap")

	s.sellAsked(t, "tnt_c1", tokenPrice, &client.GrantBudget{MaxCostUSD: 1, Window: "month"})
	runIDs := customer.start(t, 2, "hi")
	customer.wantCompleted(t, runIDs...)
	if line := (&market{buyer: customer.Client}).signedLine(t, runIDs[1]); line.State != "agreed" {
		t.Errorf("got the line %+v, want an agreed one", line)
	}

	s.sellAsked(t, "tnt_c1", tokenPrice, &client.GrantBudget{MaxCostUSD: 0.005, Window: "month"})
	wantRunError(t, customer.run(t, askedAgent, input("hi")), fault.QuotaExceeded, "resets at")
}

// A buyer's budget below the cap refuses every run, unless it lowers the cap. Bought runs then wait
// for each other.
//
// Requirements: B6.
func TestLowerCap_BuyersStaff(t *testing.T) {
	t.Parallel()
	s, backend := newHeldShop(t)
	s.sellAsked(t, "tnt_c1", tokenPrice, nil)
	ann := s.addMember(t, "tnt_c1", askedAgent)

	staff := client.BudgetRule{Per: "principal", MaxCostUSD: 0.5, Window: "month", Explicit: client.BudgetFields{LowerCap: true}}
	s.putBudget(t, "tnt_c1", staff)
	wantRunError(t, ann.run(t, askedAgent, input("hi")), fault.QuotaExceeded, "its whole cap of 1 USD")

	staff.Explicit.LowerCap = false
	s.putBudget(t, "tnt_c1", staff)
	first := ann.start(t, 1, "HOLD")[0]
	backend.awaitCalls(t, 1)
	second := ann.start(t, 1, "hi")[0]
	awaitRun(t, ann.Client, second, refusedOnce)

	impatient := input("hi")
	impatient.Options = &client.RunOptions{TimeoutMS: 1000}
	wantRunError(t, ann.run(t, askedAgent, impatient), fault.RateLimited, "reserved the rest of the principal's budget")

	close(backend.release)
	ann.wantCompleted(t, first, second)

	staff.MaxCostUSD = 0.02 // the seller must enforce the lowered cap
	s.putBudget(t, "tnt_c1", staff)
	wantRunError(t, ann.run(t, askedAgent, input(strings.Repeat("word ", 5000))), fault.QuotaExceeded, "limit of")

	staff.MaxCostUSD = 0.005
	s.putBudget(t, "tnt_c1", staff)
	wantRunError(t, ann.run(t, askedAgent, input("hi")), fault.QuotaExceeded, "wait until it resets")
}

// Two organisations agree on the bills of runs whose caps either of them has lowered, also of a run
// that reaches its cap.
func TestLowerCap_LedgersAgree(t *testing.T) {
	t.Parallel()
	const usd = 0.02
	m := newMarket(t)
	liftRateLimits(t, m.buyer, tenant)
	liftRateLimits(t, m.seller, tenant)
	terms := client.Terms{PerRunUSD: 0.001, PerMillionInputUSD: 6, PerMillionOutputUSD: 30}
	offer := client.NewOffer{AgentID: "agt_sold", ModelRef: "builtin/echo-1", Terms: &terms}

	var runIDs []string
	var total int64
	useUp := func(whose string) {
		var spent int64
		for _, text := range []string{"hi", "/tokens 2000"} { // the second answer would cost 0.06 USD
			r := awaitRun(t, m.buyer, m.order(t, "agt_sold", input(text)), ended)
			runIDs = append(runIDs, r.ID)
			spent += nanoDollars(r.Usage.CostUSD)
		}
		if spent < nanoDollars(usd/2) || spent > nanoDollars(usd) {
			t.Errorf("got runs for %d nano-dollars, want most of the %s budget of %v USD", spent, whose, usd)
		}
		total += spent
	}

	offer.Budget = &client.GrantBudget{MaxCostUSD: usd, Window: "month"}
	m.sell(t, offer)
	useUp("grant's")

	offer.Budget.MaxCostUSD = 100
	m.sell(t, offer)
	result(m.buyer.PutBudget(t.Context(), "staff", client.BudgetRule{Per: "principal", MaxCostUSD: usd, Window: "month"}))(t)
	useUp("buyer's")

	for side, c := range map[string]*client.Client{"buyer": m.buyer, "seller": m.seller} {
		eventually(t, time.Minute, func(ctx context.Context) error {
			got, err := c.GetStatements(ctx, m.peeringID, client.StatementQuery{})
			if err != nil {
				return err
			}

			for _, statement := range got.Statements {
				if agreed := statement.Totals["agreed"]; agreed.Runs == int64(len(runIDs)) && agreed.AmountNUSD == total {
					return nil
				}
			}
			return fmt.Errorf("got %+v at the %s, want %d agreed runs for %d nano-dollars", got, side, len(runIDs), total)
		})
	}
}
