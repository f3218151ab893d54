package model_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/model/route"
)

// slowBackend is a gateway with the connected backends "far", whose list takes a while or fails,
// and "near", which answers at once. Of far's models, only "m" is known without its list.
type slowBackend struct {
	*model.Gateway
	takes  atomic.Int64 // nanoseconds
	down   atomic.Bool
	absent atomic.Bool // the server has no list
	caller model.Caller
}

func newSlowBackend(t *testing.T, takes time.Duration, tiers map[string][]string) *slowBackend {
	b := &slowBackend{caller: modeltest.Caller()}
	b.takes.Store(int64(takes))
	chat := []string{model.OpChat}
	far := &lister{fake: *says("far", "x"), list: func(ctx context.Context) ([]model.Info, error) {
		if !retry.Wait(ctx, nil, time.Duration(b.takes.Load())) {
			return nil, ctx.Err()
		}
		if b.absent.Load() {
			return nil, fault.New(fault.NotFound, "no such path")
		}
		if b.down.Load() {
			return nil, errors.New("down")
		}
		return []model.Info{
			{
				ID: "far/m", Backend: "far", Model: "m", Capabilities: chat,
				ContextWindowTokens: 1000, UnsupportedInputs: []string{model.InputImage, model.InputFile},
			},
			{ID: "far/large", Backend: "far", Model: "large", Capabilities: chat},
			{ID: "far/vectors", Backend: "far", Model: "vectors", Capabilities: []string{model.OpEmbed}},
		}, nil
	}}
	complete := func(list []model.Info) []model.Info {
		if list == nil {
			return []model.Info{{ID: "far/m", Backend: "far", Model: "m", Capabilities: chat}}
		}
		return list
	}
	var nearModels atomic.Pointer[[]string]
	nearModels.Store(&[]string{"small"})
	connected := &model.Connected{
		Backends: []model.ConnectedBackend{{Provider: far, Complete: complete}, {Provider: serving("near", &nearModels)}},
		Tiers:    tiers,
	}
	b.Gateway = modeltest.MustGateway(t, model.Options{
		Providers: []model.Provider{builtin.New()}, Connected: func() *model.Connected { return connected },
	})
	return b
}

// ask returns the model that answered, or the error's code. change may be nil.
func (b *slowBackend) ask(ctx context.Context, ref string, change func(*model.ChatRequest)) string {
	req := modeltest.Say("x")
	req.ModelRef = ref
	if change != nil {
		change(req)
	}
	r, err := b.Chat(ctx, b.caller, req, nil)
	if err != nil {
		return string(fault.CodeOf(err))
	}
	return r.Route.Backend + "/" + r.Route.Model
}

func attach(mediaType string) func(*model.ChatRequest) {
	return func(req *model.ChatRequest) {
		f := model.File{Name: "scan", MediaType: mediaType}
		f.SetData([]byte("content"))
		req.Messages[0].Files = []model.File{f}
	}
}

// A call gets the same result however late its backend's list is, also when the backend was
// unreachable at first.
//
// Requirements: B2.
func TestGateway_SlowList(t *testing.T) {
	t.Parallel()
	const unsupported = string(fault.UnsupportedCapability)
	needsContext := func(req *model.ChatRequest) { req.Requirements.MinContextTokens = 2000 }
	for name, c := range map[string]struct {
		ref    string
		change func(*model.ChatRequest)
		want   string
	}{
		"a PDF":               {"far/m", attach("application/pdf"), unsupported},
		"an image":            {"far/m", attach("image/png"), unsupported},
		"a PDF for a tier":    {"tier:fast", attach("application/pdf"), "near/small"},
		"a context's size":    {"far/m", needsContext, unsupported},
		"a bare name":         {"large", nil, "far/large"},
		"a model's operation": {"far/vectors", nil, string(fault.InvalidRequest)},
		"an unknown model":    {"far/other", nil, string(fault.NotFound)},
	} {
		t.Run(name, func(t *testing.T) {
			for _, takes := range []time.Duration{0, 4 * time.Second, 8 * time.Second} {
				for _, wasDown := range []bool{false, true} {
					synctest.Test(t, func(t *testing.T) {
						b := newSlowBackend(t, 2*time.Second, nil)
						if wasDown {
							b.down.Store(true)
							b.Backends()
							time.Sleep(2 * time.Second)
							b.down.Store(false)
						}
						b.takes.Store(int64(takes))
						if got := b.ask(t.Context(), c.ref, c.change); got != c.want {
							t.Errorf("the list takes %s (down before: %t): got %s, want %s", takes, wasDown, got, c.want)
						}
					})
				}
			}
		})
	}
}

func TestGateway_SlowListIsShown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newSlowBackend(t, 4*time.Second, nil)
		list, err := b.Models(t.Context(), b.caller.Tenant)
		if err != nil || !slices.ContainsFunc(list, func(m model.Info) bool { return m.ID == "far/large" }) {
			t.Errorf("%+v, %v", list, err)
		}
	})
}

// A list that hangs delays only calls that its backend may serve, only once, and not beyond their
// deadline.
func TestGateway_HangingList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newSlowBackend(t, time.Hour, map[string][]string{"fast": {"near/small"}})
		check := func(ctx context.Context, ref, want string, waits time.Duration) {
			t.Helper()
			began := time.Now()
			if got := b.ask(ctx, ref, nil); got != want || time.Since(began) != waits {
				t.Errorf("%s: %s after %s, want %s after %s", ref, got, time.Since(began), want, waits)
			}
		}
		check(t.Context(), "near/small", "near/small", 0)
		check(t.Context(), "tier:fast", "near/small", 0)
		b.caller.Tenant.Entitlements.ModelBackendsAllowed = []string{"near"}
		check(t.Context(), "tier:balanced", "near/small", 0)
		b.caller.Tenant.Entitlements.ModelBackendsAllowed = nil

		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		check(short, "far/m", string(fault.Timeout), time.Second)
		if list, err := b.Models(short, b.caller.Tenant); err != nil || len(list) == 0 {
			t.Errorf("the models that are known by a deadline: %+v, %v", list, err)
		}
		check(t.Context(), "far/m", "far/m", 9*time.Second)
		for range 20 {
			check(t.Context(), "far/m", "far/m", 0)
			check(t.Context(), "far/other", "far/other", 0)
			time.Sleep(time.Second)
		}
	})
}

// Without a list, what is known otherwise still counts.
func TestGateway_NoList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newSlowBackend(t, 0, map[string][]string{"premium": {"far/large:latest", "far/huge"}})
		b.down.Store(true)
		b.caller.Tenant.Entitlements.ModelTiersAllowed = []string{"fast"}
		const notFound = string(fault.NotFound)
		for ref, want := range map[string]string{
			"m": "far/m", "far/other": "far/other",
			"far/large": notFound, "far/large:latest": notFound, "far/huge": notFound, "far/huge:latest": notFound,
		} {
			if got := b.ask(t.Context(), ref, nil); got != want {
				t.Errorf("%s: got %s, want %s", ref, got, want)
			}
		}
	})
}

// A server that has no list isn't asked for one before each call.
func TestGateway_AbsentList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := newSlowBackend(t, time.Second/2, nil)
		b.absent.Store(true)
		b.Backends()
		for range 50 {
			time.Sleep(2 * time.Second)
			began := time.Now()
			if got := b.ask(t.Context(), "far/m", nil); got != "far/m" || time.Since(began) != 0 {
				t.Fatalf("%s after %s", got, time.Since(began))
			}
		}
	})
}

// A backend that is changed while a call waits for its list has a new list to wait for.
func TestGateway_ChangedWhileListing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var connected atomic.Pointer[model.Connected]
		connect := func() {
			far := &lister{fake: *says("far", "x"), list: func(context.Context) ([]model.Info, error) {
				time.Sleep(2 * time.Second)
				return []model.Info{{ID: "far/m", Backend: "far", Model: "m", UnsupportedInputs: []string{model.InputImage}}}, nil
			}}
			connected.Store(&model.Connected{Backends: []model.ConnectedBackend{{Provider: far}}})
		}
		connect()
		time.AfterFunc(time.Second, connect)
		b := &slowBackend{Gateway: modeltest.MustGateway(t, model.Options{Connected: connected.Load}), caller: modeltest.Caller()}
		if got := b.ask(t.Context(), "far/m", attach("image/png")); got != string(fault.UnsupportedCapability) {
			t.Errorf("an image: %s", got)
		}
	})
}

// What an adapter refuses by itself doesn't show that its backend works.
func TestGateway_RefusalKeepsFailures(t *testing.T) {
	t.Parallel()
	far := &fake{name: "far", chat: func(_ context.Context, req *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
		if len(req.Messages[0].Files) > 0 {
			return nil, fault.New(fault.UnsupportedCapability, "no PDFs")
		}
		return nil, fault.New(fault.Unavailable, "down")
	}}
	router := route.New(route.Options{Threshold: 2})
	b := &slowBackend{
		Gateway: modeltest.MustGateway(t, model.Options{Providers: []model.Provider{far}, Routes: router}), caller: modeltest.Caller(),
	}
	for _, change := range []func(*model.ChatRequest){nil, attach("application/pdf"), nil} {
		b.ask(t.Context(), "far/m", change)
	}
	if router.OpenCircuits("far") == 0 {
		t.Error("the circuit is closed after two failures")
	}
}
