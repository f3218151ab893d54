package model_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/mem"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/quota"
)

// world is a store with tenants, and a gateway whose direct calls are recorded there.
type world struct {
	store   *mem.Store
	g       *model.Gateway
	ledger  *model.Ledger
	budgets *budget.Service
	tenant  *tenancy.Tenant
}

// newWorld returns a world with these backends, or with the builtin one.
func newWorld(tb testing.TB, q tenancy.ModelQuotas, backends ...model.Provider) *world {
	tb.Helper()
	reg := storage.NewRegistry()
	directory := tenancy.Define(reg)
	commands, budgets := model.Define(reg), budget.Define(reg)
	s := mem.New(mem.Options{Registry: reg})
	s.Start()
	tb.Cleanup(s.Close)
	d := tenancy.New(tenancy.Options{Store: s, Commands: directory})
	tb.Cleanup(d.Close)
	admin := tenancy.Actor{Auth: &tenancy.Auth{
		TenantID: "tnt_root", HomeTenantID: "tnt_root", Principal: tenancy.Principal{ID: "usr_admin", Type: tenancy.User},
		Roles: []tenancy.Role{tenancy.RolePlatformAdmin}, Scopes: tenancy.ScopesOf([]tenancy.Role{tenancy.RolePlatformAdmin}),
	}}
	t, _, _, err := d.CreateTenant(context.Background(), admin, tenancy.TenantCreate{ID: "tnt_books", TenantUpdate: tenancy.TenantUpdate{Name: tenancy.Some("books"), PlanTier: tenancy.Some("enterprise")}})
	if err != nil {
		tb.Fatal(err)
	}
	t, _, err = d.PutQuotas(context.Background(), admin, t.ID, tenancy.Quotas{Models: q})
	if err != nil {
		tb.Fatal(err)
	}
	ledger := model.NewLedger(s, commands)
	return &world{
		budgets: budget.New(budget.Options{Store: s, Commands: budgets}),
		store:   s, tenant: t, ledger: ledger, g: modeltest.MustGateway(tb, model.Options{Providers: backends, Budget: ledger}),
	}
}

func (h *world) caller() model.Caller {
	c := modeltest.Caller()
	c.Tenant = h.tenant
	return c
}

// tokens returns the state of the tenant's token budget.
func (h *world) tokens(tb testing.TB) (spent, reserved int64) {
	tb.Helper()
	err := h.store.View(context.Background(), storage.Read{}, func(r storage.Snapshot) error {
		budgets, err := quota.Budgets(r, h.tenant, time.Now())
		for _, b := range budgets {
			if b.Unit == "tokens" {
				spent, reserved = int64(b.Spent), int64(b.Reserved)
			}
		}
		return err
	})
	if err != nil {
		tb.Fatal(err)
	}
	return spent, reserved
}

func limit(n int64) *int64 { return &n }

func (h *world) want(t *testing.T, when string, spent int64) {
	t.Helper()
	if got, reserved := h.tokens(t); got != spent || reserved != 0 {
		t.Errorf("%s: %d tokens are spent and %d reserved, want %d and none", when, got, reserved, spent)
	}
}

// However many calls arrive at once, the budget isn't exceeded, and what is answered is what is recorded.
//
// Requirements: B6.
func TestLedger_Budget(t *testing.T) {
	t.Parallel()
	h := newWorld(t, tenancy.ModelQuotas{TokenBudget: &tenancy.TokenBudget{Window: "day", MaxTokens: limit(50)}})
	type outcome struct {
		tokens int64
		err    error
	}
	done := make(chan outcome)
	for range 40 {
		go func() {
			req := modeltest.Say("/tokens 8")
			req.RequestID = "" // makes each one a separate call
			got, err := h.g.Chat(context.Background(), h.caller(), req, nil)
			o := outcome{err: err}
			if err == nil {
				o.tokens = got.Usage.TotalTokens
			}
			done <- o
		}()
	}
	answered := int64(0)
	for range 40 {
		o := <-done
		if o.err != nil && !fault.Is(o.err, fault.QuotaExceeded) && !quota.OnlyReserved(o.err) {
			t.Error(o.err)
		}
		answered += o.tokens
	}
	if answered == 0 || answered > 50 {
		t.Errorf("%d tokens were answered out of 50", answered)
	}
	h.want(t, "after all", answered)
}

// Each repetition of a call reaches the provider, so each counts, also with the same request id.
//
// Requirements: B5.
func TestLedger_Repetitions(t *testing.T) {
	t.Parallel()
	h := newWorld(t, tenancy.ModelQuotas{TokenBudget: &tenancy.TokenBudget{Window: "month", MaxTokens: limit(1000)}})

	for range 3 {
		req := modeltest.Say("/tokens 5")
		req.RequestID = "req_1"
		if _, err := h.g.Chat(t.Context(), h.caller(), req, nil); err != nil {
			t.Fatal(err)
		}
	}
	h.want(t, "three chat calls", 3*7)

	for range 2 {
		if _, err := h.g.Embed(t.Context(), h.caller(), &model.EmbedRequest{RequestID: "req_e", Texts: []string{"a b c"}}); err != nil {
			t.Fatal(err)
		}
	}
	h.want(t, "and two embeddings", 3*7+2*3)
}

// A failed call costs nothing, and the same request is billed afterwards.
func TestLedger_Failure(t *testing.T) {
	t.Parallel()
	h := newWorld(t, tenancy.ModelQuotas{TokenBudget: &tenancy.TokenBudget{Window: "day", MaxTokens: limit(100)}})
	for range 2 {
		if _, err := h.g.Chat(t.Context(), h.caller(), modeltest.Say("/error timeout"), nil); !fault.Is(err, fault.Timeout) {
			t.Fatal(err)
		}
	}
	h.want(t, "after failures", 0)
	ctx, cancel := context.WithCancel(t.Context())
	n := 0
	_, _ = h.g.Chat(ctx, h.caller(), modeltest.Say("/tokens 50"), func(model.Delta) error {
		if n++; n == 4 {
			cancel()
		}
		return nil
	})
	cancel()
	if spent, reserved := h.tokens(t); spent < 2+4 || spent > 2+6 || reserved != 0 {
		t.Errorf("a caller that left after 4 tokens: %d spent, %d reserved", spent, reserved)
	}
}

func TestLedger_RequestsPerMinute(t *testing.T) {
	t.Parallel()
	h := newWorld(t, tenancy.ModelQuotas{MaxRequestsPerMinute: limit(3)})
	for i := range 5 {
		_, err := h.g.Chat(t.Context(), h.caller(), modeltest.Say("x"), nil)
		if (err != nil) != (i >= 3) || err != nil && (!fault.Is(err, fault.RateLimited) || fault.Of(err).RetryAfter <= 0) {
			t.Errorf("call %d: %v", i+1, err)
		}
	}
}

// An answer of unknown length gets what is left of the budget, not more; if that is too little for an answer, the call is refused. A
// model that goes on all the same is paid for, and the tenant's audit log says that the budget was exceeded.
//
// Requirements: B6.
func TestLedger_UnboundedAnswer(t *testing.T) {
	t.Parallel()
	told := int64(0)
	chatty := &fake{name: "far", chat: func(_ context.Context, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
		if told = 0; req.MaxOutputTokens != nil {
			told = *req.MaxOutputTokens
		}
		return &model.ChatResponse{Message: model.Message{Content: "x"}, FinishReason: "stop", Usage: &model.Usage{InputTokens: 8, OutputTokens: 6000}}, nil
	}}
	h := newWorld(t, daily(7000), sized{chatty, 16_384, 128_000})
	ask := func() error {
		_, err := h.g.Chat(t.Context(), h.caller(), &model.ChatRequest{ModelRef: "far/m", Messages: []model.Message{{Role: "user", Content: "a b"}}}, nil)
		return err
	}
	if err := ask(); err != nil || told != 0 {
		t.Errorf("with a full budget: %v, bounded to %d", err, told)
	}
	h.want(t, "one answer", 6008)
	if err := ask(); err != nil || told != 7000-6008-8 {
		t.Errorf("with little left: %v, bounded to %d", err, told)
	}
	if err := ask(); !fault.Is(err, fault.QuotaExceeded) {
		t.Errorf("with nothing left: %v", err)
	}
	noticed := 0
	err := h.store.View(t.Context(), storage.Read{}, func(r storage.Snapshot) error {
		return r.Scan(storage.Prefix("tenant/"+h.tenant.ID+"/"), func(_ string, raw []byte) bool {
			if strings.Contains(string(raw), `"budget.exceeded"`) {
				noticed++
			}
			return true
		})
	})
	if err != nil || noticed != 1 {
		t.Errorf("the audit log says %d times that the budget was exceeded, %v", noticed, err)
	}
}
