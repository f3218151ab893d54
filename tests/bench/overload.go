package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

const (
	floodClients = 256
	batchRuns    = 10_000
	longPrompts  = 160
	promptBytes  = 1000 << 10
	payments     = 3
	// otherPromptBytes is long enough that its tokens are counted in turn with other tenants.
	otherPromptBytes = 32 << 10
)

// overloaded is a node of the recommended size.
type overloaded struct {
	*bench
	node  *harness.Node
	admin *harness.Client
}

// overload measures what a node still does for its tenants when one of them asks for too much.
// Each load has one round, whose length is a multiple of -seconds.
func (b *bench) overload() {
	for _, build := range b.builds() {
		cluster := harness.NewCluster(b.stage, b.binaryOf(build), &harness.Starter{}, 1,
			"--timing=standard", "--memory-limit=1843MiB", "--tool-networks=127.0.0.1")
		o := &overloaded{bench: b, node: cluster.Nodes[0], admin: cluster.Admin(b.stage, 0)}
		prefix := ""
		if build != "" {
			prefix = build + ": "
		}

		o.longPrompts(prefix + "160 long prompts: ")
		usual := o.usualRate(prefix)
		o.flood(prefix+"256 clients, timeout 10 s: ", 10_000, 10*b.seconds, usual)
		o.flood(prefix+"256 clients, default timeout: ", 0, 15*b.seconds, usual)
		o.batch(prefix + "batch of 10,000: ")
		o.node.Kill(b.stage)
	}
}

func (o *overloaded) report(name, unit string, value float64) {
	o.table.add(name, unit, []float64{value}, nil, "")
}

// echoRuns returns an order for runs with four tool calls. A timeout of 0 is left out.
func echoRuns(t *harness.Tenant, do string, timeoutMS, connections int, seconds float64) order {
	var extra map[string]any
	if timeoutMS > 0 {
		extra = map[string]any{"run_options": harness.JSON(`{"timeout_ms":%d}`, timeoutMS)}
	}
	body, _ := json.Marshal(harness.Body(strings.Repeat("/call tool.echo {}\n", 4)+"/say done", extra))

	runs := runsOrder(t, do, "", connections, seconds)
	runs.Body = string(body)
	return runs
}

func (o *overloaded) cpu() float64 {
	used, err := harness.CPU(o.node.Pid())
	o.check(err)
	return used.Seconds()
}

// usualRate returns how many runs complete per CPU second if 16 clients wait for theirs.
func (o *overloaded) usualRate(prefix string) float64 {
	t := harness.NewTenant(o.stage, o.admin, nil)
	_, each := o.costing(echoRuns(t, "runs", 0, 16, 2*o.seconds), o.node.Pid())
	o.report(prefix+"16 clients: completed runs", "per CPU second", 1000/each)
	return 1000 / each
}

// flood has clients create runs without waiting for them and without regard to Retry-After, while
// another tenant creates one run after the other. The load fails if one of those is refused.
func (o *overloaded) flood(name string, timeoutMS int, seconds, usual float64) {
	t := harness.NewTenant(o.stage, o.admin, nil)
	other := harness.NewTenant(o.stage, o.admin, nil)
	before := o.cpu()

	var beside result
	var wg sync.WaitGroup
	wg.Go(func() { beside = o.load(runsOrder(other, "runs", "hello", 1, seconds)) })
	r := o.load(echoRuns(t, "flood", timeoutMS, floodClients, seconds))
	wg.Wait()

	completed := o.completed(t)
	accepted := float64(r.Count - r.Refused)
	o.report(name+"accepted", "runs", accepted)
	o.report(name+"refused", "runs", float64(r.Refused))
	o.report(name+"accepted runs that complete", "%", 100*completed/accepted)
	o.table.add(name+"completed runs", "per CPU second", []float64{completed / (o.cpu() - before)}, []float64{usual}, "16 clients")
	o.report(name+"another tenant's run, p50", "ms", ms(median(beside.Took)))
}

// batch submits runs with a timeout of an hour.
func (o *overloaded) batch(name string) {
	const connections = 100

	t := harness.NewTenant(o.stage, o.admin, nil)
	runs := echoRuns(t, "flood", 3_600_000, connections, 600)
	runs.Each = batchRuns / connections
	r := o.load(runs)

	o.report(name+"refused", "runs", float64(r.Refused))
	o.report(name+"completed", "%", 100*o.completed(t)/float64(r.Count))
}

// completed waits until all runs of a tenant have ended, and returns how many have completed.
func (o *overloaded) completed(t *harness.Tenant) float64 {
	for _, status := range []string{"queued", "running"} {
		ended := harness.Poll(10*time.Minute, 200*time.Millisecond, func() bool {
			return t.Want(o.stage, 200, "GET", "/v1/runs?limit=1&status="+status, nil).At("runs.0") == nil
		})
		if !ended {
			o.stage.Fatalf("runs stay %s", status)
		}
	}

	metrics := harness.NewClient(o.node.AdminURL(), "").Want(o.stage, 200, "GET", "/metrics", nil)
	series := fmt.Sprintf(`agentos_tenant_runs_total{status="completed",tenant=%q} `, t.ID)
	_, rest, _ := strings.Cut(string(metrics.Body), series)
	value, _, _ := strings.Cut(rest, "\n")
	count, err := strconv.ParseFloat(value, 64)
	o.check(err)
	return count
}

// longPrompts has one tenant send prompts that exceed its limit per request, all at once. Another
// tenant alternates runs and shorter prompts meanwhile, and has payments in progress.
func (o *overloaded) longPrompts(name string) {
	other := harness.NewTenant(o.stage, o.admin, nil)
	prompts := o.promptOrder(other)
	timePrompt := func(seed int) time.Duration {
		body := countedChat(ledgerText(int64(seed), otherPromptBytes))
		begun := time.Now()
		other.Want(o.stage, 200, "POST", "/v1/chat/completions", body)
		return time.Since(begun)
	}
	timeRun := func() time.Duration {
		begun := time.Now()
		other.Complete(o.stage, "hello", nil)
		return time.Since(begun)
	}

	var quiet, busy, quietPrompts, busyPrompts []time.Duration
	for i := range 200 {
		quiet = append(quiet, timeRun())
		quietPrompts = append(quietPrompts, timePrompt(i))
	}

	sent := make(chan struct{})
	paid := o.beginPayments(other, sent)
	o.check(harness.ResetPeak(o.node.Pid()))
	resident, err := harness.RSS(o.node.Pid())
	o.check(err)
	before := o.cpu()

	go func() {
		defer close(sent)
		o.load(prompts)
	}()
	for sending := true; sending; {
		busy = append(busy, timeRun())
		busyPrompts = append(busyPrompts, timePrompt(len(busy)))
		select {
		case <-sent:
			sending = false
		case <-time.After(20 * time.Millisecond):
		}
	}

	peak, err := harness.PeakRSS(o.node.Pid())
	o.check(err)
	o.report(name+"CPU time", "s", o.cpu()-before)
	o.report(name+"growth of the node", "MiB", float64(peak-resident)/(1<<20))
	o.table.add(name+"another tenant's run, p50", "ms", []float64{ms(median(busy))}, []float64{ms(median(quiet))}, "quiet")
	o.report(name+"another tenant's run, longest", "ms", ms(quantile(busy, 1)))
	o.table.add(name+"its prompt of 32 KiB, p50", "ms",
		[]float64{ms(median(busyPrompts))}, []float64{ms(median(quietPrompts))}, "quiet")
	o.report(name+"its payments that complete", "%", 100*float64(paid())/payments)
}

// promptOrder returns the order for the long prompts of a new tenant with the plan standard. The
// other tenant may use the same model.
func (o *overloaded) promptOrder(other *harness.Tenant) order {
	t := harness.NewDefaultTenant(o.stage, o.admin)
	o.admin.Want(o.stage, 201, "PUT", "/v1/admin/backends/fake",
		harness.JSON(`{"backend":{"kind":"vllm","url":"http://%s/v1"},"tenants":[%q,%q]}`, o.modelServer(), t.ID, other.ID))
	t.Want(o.stage, 200, "POST", "/v1/chat/completions", countedChat("Load the vocabulary."))

	return order{
		Do: "refused", Addr: t.Addr(), Path: "/v1/chat/completions", Key: t.Key,
		Body: countedChat(ledgerText(0, promptBytes)), Connections: longPrompts, Each: 1, Seconds: 600,
	}
}

// countedChat returns a request for a model whose tokens the node counts.
func countedChat(text string) string {
	return fmt.Sprintf(`{"model":"fake/%s","messages":[{"role":"user","content":%q}]}`, countedModel, text)
}

// beginPayments starts runs whose tool isn't idempotent, and answers once release is closed. paid
// waits for the runs, and returns how many have got their result.
func (o *overloaded) beginPayments(t *harness.Tenant, release <-chan struct{}) (paid func() int) {
	var called sync.WaitGroup
	called.Add(payments)
	bank := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		called.Done()
		<-release
		fmt.Fprint(w, `{"paid":true}`)
	}))

	t.Want(o.stage, 201, "PUT", "/v1/tools/tool.pay",
		harness.JSON(`{"tool":{"kind":"http","config":{"url":%q,"timeout_ms":170000}}}`, bank.URL))
	payer := *t
	payer.Agent = "agt_payer"
	t.Want(o.stage, 201, "PUT", "/v1/agents/"+payer.Agent, `{"agent":{"model_ref":"builtin/echo-1","tool_ids":["tool.pay"]}}`)

	var runIDs []string
	for range payments {
		runIDs = append(runIDs, payer.Create(o.stage, "/call tool.pay {}", nil))
	}
	called.Wait()

	return func() (count int) {
		defer bank.Close()
		for _, runID := range runIDs {
			for _, e := range t.Journal(o.stage, runID) {
				if e.Type == "agentos.tool.call.completed" && strings.Contains(string(e.Raw), `"paid":true`) {
					count++
				}
			}
		}
		return count
	}
}

// flood creates a run, or counts its refusal.
func (l *loader) flood(c *conn) (time.Duration, error) {
	status, body, err := c.do("POST", l.Path, l.Key, []byte(l.Body))
	switch {
	case err != nil || status == http.StatusCreated:
		return 0, err
	case status != http.StatusTooManyRequests:
		return 0, fmt.Errorf("status %d: %s", status, body)
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.res.Refused++
	return 0, nil
}

// refused sends a request that has to be refused, as too long or because the node is busy.
func (l *loader) refused(c *conn) (time.Duration, error) {
	status, body, err := c.do("POST", l.Path, l.Key, []byte(l.Body))
	if err == nil && status != http.StatusBadRequest && status != http.StatusTooManyRequests {
		err = fmt.Errorf("status %d: %s", status, body)
	}
	return 0, err
}
