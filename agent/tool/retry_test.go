package tool_test

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/agent/tool/tooltest"
	"github.com/nexixai/agentos/internal/fault"
)

// What a restartingTool does instead of responding with a status.
const (
	refuseConnection = iota + 1
	dropConnection
)

// restartingTool fails until it is back: in each of the given ways once, and then in the last.
type restartingTool struct {
	failures   []int
	retryAfter string
	back       time.Time
	attempts   int
}

func (r *restartingTool) Do(req *http.Request) (*http.Response, error) {
	status := r.failures[min(r.attempts, len(r.failures)-1)]
	if r.attempts++; !time.Now().Before(r.back) {
		status = http.StatusOK
	}
	switch status {
	case refuseConnection:
		httptrace.ContextClientTrace(req.Context()).GetConn("")
		return nil, syscall.ECONNREFUSED
	case dropConnection:
		return nil, io.EOF
	}
	header := http.Header{"Retry-After": {r.retryAfter}}
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader("1"))}, nil
}

func (r *restartingTool) invocation(idempotent bool, retryForMS *int64) (*tool.Set, tool.Invocation) {
	call := tooltest.Call{Tool: agent.Tool{
		ID: "tool.a", Kind: tool.KindHTTP, Idempotent: idempotent, RetryForMS: retryForMS,
		Config: json.RawMessage(`{"url":"http://127.0.0.1/"}`),
	}}
	in := call.Invocation("tnt_a", "tcall_a")
	in.MayRetry = func() bool { return true }
	return tool.New(tool.Options{Kinds: map[string]tool.Kind{tool.KindHTTP: tool.NewWebhook(r)}}), in
}

// TestRetry: a call outlasts a restart of 20 s, unless another attempt could repeat an effect.
func TestRetry(t *testing.T) {
	minute := new(int64(60_000))
	for name, c := range map[string]struct {
		failures              []int
		retryAfter            string
		idempotent, leaseLost bool
		retryForMS            *int64
		deadline              time.Duration
		succeeds, unsent      bool
		attempts              int           // unless 0
		took                  time.Duration // unless 0
	}{
		"idempotent":        {failures: []int{dropConnection, 429, 502, 503, 504, refuseConnection}, idempotent: true, succeeds: true},
		"key in use":        {failures: []int{504, 409}, idempotent: true, succeeds: true},
		"conflict":          {failures: []int{429, 409}, idempotent: true, attempts: 2},
		"500":               {failures: []int{500}, idempotent: true, attempts: 1},
		"404":               {failures: []int{404}, idempotent: true, attempts: 1},
		"turned off":        {failures: []int{503}, idempotent: true, retryForMS: new(int64), attempts: 1},
		"off by default":    {failures: []int{refuseConnection}, unsent: true, attempts: 1},
		"undelivered":       {failures: []int{refuseConnection}, retryForMS: minute, succeeds: true},
		"effect, 503":       {failures: []int{refuseConnection, 503}, retryForMS: minute, attempts: 2},
		"effect, 429":       {failures: []int{429}, retryForMS: minute, attempts: 1},
		"effect, dropped":   {failures: []int{dropConnection}, retryForMS: minute, attempts: 1},
		"Retry-After":       {failures: []int{429}, retryAfter: "20", idempotent: true, succeeds: true, attempts: 2},
		"long Retry-After":  {failures: []int{503}, retryAfter: "40", idempotent: true, attempts: 1},
		"lease lost":        {failures: []int{refuseConnection}, retryForMS: minute, leaseLost: true, unsent: true, attempts: 1},
		"half the deadline": {failures: []int{503, refuseConnection}, idempotent: true, deadline: 8 * time.Second, took: 4 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			server := &restartingTool{failures: c.failures, retryAfter: c.retryAfter, back: began.Add(20 * time.Second)}
			set, in := server.invocation(c.idempotent, c.retryForMS)
			in.MayRetry = func() bool { return !c.leaseLost }
			ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(c.deadline, time.Hour))
			defer cancel()
			_, _, err := set.Invoke(ctx, in)
			if want := "limited to half of the run"; c.deadline > 0 && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", name, err, want)
			}
			if took := time.Since(began); (err == nil) != c.succeeds || tool.Unsent(err) != c.unsent ||
				server.attempts != cmp.Or(c.attempts, server.attempts) || took != cmp.Or(c.took, took) {
				t.Errorf("%s: got %v after %d attempts and %v, want %+v", name, err, server.attempts, took, c)
			}
		})
	}
}

// TestRetry_longOutage: a tool that stays down delays only the first call, and only its own tenant's.
func TestRetry_longOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &restartingTool{failures: []int{refuseConnection}}
		set, in := server.invocation(true, nil)
		for i, step := range []struct {
			tenantID   string
			down, want time.Duration
		}{
			{"a", time.Hour, 30 * time.Second},
			{"a", time.Hour, 0},
			{"b", time.Hour, 30 * time.Second},
			{"a", 0, 0},
			{"a", time.Hour, 30 * time.Second},
		} {
			time.Sleep(time.Minute)
			began := time.Now()
			server.back, in.Tool.TenantID = began.Add(step.down), step.tenantID
			if _, _, err := set.Invoke(t.Context(), in); time.Since(began) != step.want {
				t.Errorf("call %d took %v (%v), want %v", i, time.Since(began), err, step.want)
			}
		}
	})
}

// A refusal doesn't hide that an earlier attempt may have had its effect.
func TestRetry_refusedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := &restartingTool{failures: []int{504, 429, refuseConnection, 404}, back: time.Now().Add(time.Hour)}
		set, in := server.invocation(true, nil)
		if _, _, err := set.Invoke(t.Context(), in); !fault.Is(err, fault.Timeout) || !strings.Contains(err.Error(), "status 404") {
			t.Errorf("got %v, want the timeout, and the refusal in its message", err)
		}
	})
}
