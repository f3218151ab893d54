package model_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/openai"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/quota"
)

func daily(tokens int64) tenancy.ModelQuotas {
	return tenancy.ModelQuotas{TokenBudget: &tenancy.TokenBudget{Window: "day", MaxTokens: limit(tokens)}}
}

// recorded returns the tenant's usage of today.
func (h *world) recorded(tb testing.TB) (sum quota.UsageRow) {
	tb.Helper()
	err := h.store.View(context.Background(), storage.Read{}, func(r storage.Snapshot) error {
		rows, err := quota.UsageRows(r, h.tenant.ID, time.Now(), time.Now(), "day", nil)
		if len(rows) > 0 {
			sum = rows[0]
		}
		return err
	})
	if err != nil {
		tb.Fatal(err)
	}
	return sum
}

// An answer that was cut early costs what had arrived, and doesn't make its repetition free: the backend works again.
//
// Requirements: B5.
func TestLedger_CutThenRepeated(t *testing.T) {
	t.Parallel()
	h := newWorld(t, daily(1000))
	ask := func(words int) {
		t.Helper()
		_, err := h.g.Chat(t.Context(), h.caller(), modeltest.Say("/tokens 50"), func(model.Delta) error {
			if words--; words == 0 {
				return errors.New("the reader is gone")
			}
			return nil
		})
		if (err == nil) != (words > 0) {
			t.Error(err)
		}
	}
	ask(2)
	first, _ := h.tokens(t)
	if first < 2+1 || first > 2+3 {
		t.Errorf("the cut answer costs %d", first)
	}
	ask(2)
	h.want(t, "cut twice", 2*first)
	ask(1000)
	h.want(t, "then whole", 2*first+2+50)
	ask(1000)
	h.want(t, "and whole again", 2*first+2*(2+50))
}

// A backend that nobody waits for any longer has worked all the same. As nobody knows how far it was, its output is estimated from the
// time that it had, up to what was reserved.
//
// Requirements: B5, B6.
func TestLedger_Abandoned(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hangs := &fake{name: "far", chat: func(ctx context.Context, _ *model.ChatRequest, _ func(model.Delta) error) (*model.ChatResponse, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}}
		h := newWorld(t, daily(100_000), hangs)
		req := modeltest.Say("hello")
		req.MaxOutputTokens = limit(100)
		spent := int64(0)
		for _, c := range []struct { // always under the same request id
			patience time.Duration
			output   int64
			sink     func(model.Delta) error
		}{
			{500 * time.Millisecond, 50, nil},
			{500 * time.Millisecond, 50, nil},
			{time.Minute, 100, nil},
			{500 * time.Millisecond, 50, func(model.Delta) error { return nil }}, // a stream that has not begun
		} {
			ctx, cancel := context.WithTimeout(t.Context(), c.patience)
			got, err := h.g.Chat(ctx, h.caller(), req, c.sink)
			cancel()
			if !fault.Is(err, fault.Timeout) || !got.Usage.Estimated || got.Usage.OutputTokens != c.output || got.Usage.InputTokens == 0 {
				t.Fatalf("after %v: %v, usage %+v", c.patience, err, got.Usage)
			}
			spent += got.Usage.TotalTokens
			h.want(t, "after a timeout", spent)
		}
		if sum := h.recorded(t); sum.Requests != 4 || sum.OutputTokens != 250 || !sum.Estimated {
			t.Errorf("recorded %+v", sum)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		before, _ := h.tokens(t)
		if _, err := h.g.Chat(ctx, h.caller(), req, nil); err == nil {
			t.Error("a call that was over before it began was answered")
		}
		h.want(t, "a call that was never made", before)
	})
}

// If a provider gives up waiting for its server, that is charged, and so is the backend that answers instead. A server that can't be
// reached, or that reports its own timeout, costs nothing.
//
// Requirements: B5.
func TestGateway_AbandonedServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			wire      *http.Transport
			estimated bool
		}{
			"silent":               {answering(""), true},
			"a timeout of its own": {answering("HTTP/1.1 504 Gateway Timeout\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"), false},
			"unreachable": {&http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
				return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
			}}, false},
		} {
			far, err := openai.New(openai.Options{
				Options: transport.Options{Name: "far", BaseURL: "http://far", Transport: c.wire, IdleTimeout: 100 * time.Millisecond},
				Models:  []model.Info{{Model: "m", Capabilities: []string{"chat"}, Tiers: []string{"fast"}}},
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(far.Close)
			books := &modeltest.Books{}
			g := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{far, says("near", "one two three")}, Budget: books})
			req := modeltest.Say("hello")
			req.MaxOutputTokens = limit(100)
			got, err := g.Chat(t.Context(), modeltest.Caller(), req, nil)
			if err != nil || got.Route.Backend != "near" || len(got.Route.Attempts) != 1 {
				t.Fatalf("%s: %v, route %+v", name, err, got.Route)
			}
			u := books.Settled[0].Usage
			if (u.OutputTokens > 5) != c.estimated || u.OutputTokens != got.Usage.OutputTokens || u.CostNUSD != got.Usage.CostNUSD {
				t.Errorf("%s: booked %+v, told %+v", name, u, got.Usage)
			}
		}
	})
}

// answering returns a transport to an in-memory server, which sends response and then stays silent.
func answering(response string) *http.Transport {
	return &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			if r, err := http.ReadRequest(bufio.NewReader(server)); err == nil {
				_, _ = io.Copy(io.Discard, r.Body)
				_, _ = io.WriteString(server, response)
				_, _ = io.Copy(io.Discard, server) // until the client hangs up
			}
		}()
		return client, nil
	}}
}

// Embeddings that nobody waits for any longer are charged as well.
func TestLedger_AbandonedEmbed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newWorld(t, daily(1000), slowEmbed{says("far", "x")})
		ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		got, err := h.g.Embed(ctx, h.caller(), &model.EmbedRequest{ModelRef: "far/m", Texts: []string{"one two three"}})
		if !fault.Is(err, fault.Timeout) || !got.Usage.Estimated || got.Usage.InputTokens == 0 {
			t.Errorf("%v, usage %+v", err, got.Usage)
		}
		h.want(t, "after a timeout", got.Usage.InputTokens)
	})
}

type slowEmbed struct{ *fake }

func (slowEmbed) Embed(ctx context.Context, _ string, _ *model.EmbedRequest) (*model.EmbedResponse, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// A backend that takes a call and breaks off before its first word has read the input, and charges it. The answer of the next backend is
// charged besides.
//
// Requirements: B5.
func TestGateway_BrokenOff(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = w.Write([]byte(": wait\n\n"))
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}))
	t.Cleanup(server.Close)
	far, err := openai.New(openai.Options{
		Options: transport.Options{Name: "far", BaseURL: server.URL},
		Models:  []model.Info{{Model: "m", Capabilities: []string{"chat"}, Tiers: []string{"fast"}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(far.Close)
	chat := func(backends ...model.Provider) *model.ChatResult {
		g := modeltest.MustGateway(t, model.Options{Providers: backends, Budget: &modeltest.Books{}})
		got, err := g.Chat(t.Context(), modeltest.Caller(), modeltest.Say("hello"), func(model.Delta) error { return nil })
		if err != nil || got.Route.Backend != "near" {
			t.Fatalf("%v, route %+v", err, got.Route)
		}
		return got
	}
	alone, after := chat(says("near", "one two three")), chat(far, says("near", "one two three"))
	if after.Usage.InputTokens <= alone.Usage.InputTokens || after.Usage.OutputTokens != alone.Usage.OutputTokens || !after.Usage.Estimated {
		t.Errorf("alone %+v, after a backend that broke off %+v", alone.Usage, after.Usage)
	}
}

// All that a backend counts reaches the caller, also what is only a part of another count.
func TestGateway_WholeUsage(t *testing.T) {
	t.Parallel()
	want := model.Usage{InputTokens: 9, CachedInputTokens: 3, CacheWriteTokens: 2, OutputTokens: 7, ReasoningTokens: 5, TotalTokens: 16}
	counts := &fake{name: "far", chat: func(context.Context, *model.ChatRequest, func(model.Delta) error) (*model.ChatResponse, error) {
		return &model.ChatResponse{Message: model.Message{Role: "assistant", Content: "x"}, FinishReason: "stop", Usage: &want}, nil
	}}
	got, err := modeltest.MustGateway(t, model.Options{Providers: []model.Provider{counts}}).Chat(t.Context(), modeltest.Caller(), modeltest.Say("x"), nil)
	if err != nil {
		t.Fatal(err)
	}
	got.Usage.CostNUSD, got.Usage.Estimated = 0, false
	if got.Usage != want {
		t.Errorf("told %+v, want %+v", got.Usage, want)
	}
}
