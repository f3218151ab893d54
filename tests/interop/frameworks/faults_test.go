package frameworks_test

import (
	"context"
	"fmt"
	"maps"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// faultyRun is a run whose requests pass a faultyProxy. text is its input.
type faultyRun struct {
	*sale
	proxy *faultyProxy
	text  string
}

// TestTasks_FaultyProxy calls an agent of the official SDK through a proxy that fails its polls,
// cancellations and messages. No message is sent twice, a task that finishes gives its result, and a
// run that ends first ends its task. The long form tries every story with every fault.
//
// Requirements: P10.
func TestTasks_FaultyProxy(t *testing.T) {
	t.Parallel()
	m := openMarket(t, "adk")
	if m == nil {
		return
	}

	s := &sale{market: m, agent: serve(t, m.program(t, "task_agent.py", "PORT="+agentPort), agentURL+cardPath, 200)}
	proxy := &faultyProxy{trips: map[string]*trip{}}
	server := httptest.NewServer(proxy)
	defer server.Close()
	m.command(t, "agents connect "+soldAgent+" --org acme --max-class internal --a2a "+server.URL)

	stories := map[string]func(*faultyRun, *testing.T){
		"finish":                 (*faultyRun).finishes,
		"finish, losing message": (*faultyRun).losesMessage,
		"ask":                    (*faultyRun).isAnswered,
		"ask, losing answer":     (*faultyRun).losesAnswer,
		"ask, canceled":          (*faultyRun).isCanceledAsking,
		"ask, declined":          (*faultyRun).isDeclined,
		"hang, canceled":         (*faultyRun).isCanceledWorking,
		"hang, late":             (*faultyRun).isLate,
	}

	random := seed.Rand(t)
	longest := form.Pick(time.Second, 20*time.Second)
	outageOf := func(fault string) *outage {
		return &outage{fault: fault, length: min(longest, time.Duration(random.Int64N(int64(longest*3/2))))}
	}

	var runs []func()
	for i, name := range slices.Sorted(maps.Keys(stories)) {
		for j := range form.Pick(2, len(proxyFaults)) {
			fault := proxyFaults[(2*i+j)%len(proxyFaults)]
			tr := &trip{outages: map[string]*outage{"GetTask": outageOf(fault), "CancelTask": outageOf(fault)}}
			tr.outages["GetTask"].spared = random.IntN(2)

			tr.outages["SendMessage"] = outageOf("delay")
			if strings.Contains(name, "losing") {
				lost := []string{"lost response", "lost request", "503"}[j%3]
				tr.outages["SendMessage"] = &outage{fault: lost, spared: strings.Count(name, "answer")}
			}

			r := &faultyRun{sale: s, proxy: proxy, text: strings.ReplaceAll(name, ",", "") + " with " + fault}
			proxy.trips[r.text] = tr
			runs = append(runs, func() { t.Run(r.text, func(t *testing.T) { stories[name](r, t) }) })
		}
	}

	var running sync.WaitGroup
	for _, run := range runs {
		running.Go(run)
	}
	running.Wait()
}

func (r *faultyRun) start(t *testing.T, members ...string) (runID string) {
	return r.buyer.Ask(t, soldAgent, r.text, members...)
}

// end waits for the run's end, and checks its status and that each message was sent once.
func (r *faultyRun) end(t *testing.T, runID, status string, answers ...string) harness.Answer {
	t.Helper()
	if _, err := r.buyer.TryJournal(runID, bound); err != nil {
		t.Fatal(err)
	}

	run := r.buyer.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
	if run.Str("run.status") != status {
		t.Fatalf("got %s, want a run that is %s", run.Body, status)
	}
	if got, want := r.proxy.seen(r.text).messages, append([]string{r.text}, answers...); !slices.Equal(got, want) {
		t.Errorf("got the messages %q, want %q", got, want)
	}
	return run
}

func (r *faultyRun) wantResult(t *testing.T, runID string, answers ...string) {
	t.Helper()
	got := r.end(t, runID, "completed", answers...).Str("run.output.text")
	want := strings.Join(append([]string{r.text}, answers...), ", ")
	if cancels := r.proxy.seen(r.text).cancels; got != want || cancels > 0 {
		t.Errorf("got %q and %d cancellations, want %q and none", got, cancels, want)
	}
}

// wantCanceledTask waits until the agent itself says that the task is canceled.
func (r *faultyRun) wantCanceledTask(t *testing.T) {
	t.Helper()
	request := harness.JSON(`{"jsonrpc":"2.0","id":1,"method":"GetTask","params":{"id":%q}}`, r.proxy.seen(r.text).taskID)

	var state string
	if !harness.Poll(bound, 250*time.Millisecond, func() bool {
		answer := harness.NewClient(agentURL, "").Want(t, 200, "POST", "/", request, "A2A-Version", "1.0")
		state = answer.Str("result.status.state")
		return state == "TASK_STATE_CANCELED"
	}) {
		t.Errorf("got the state %s, want a canceled task", state)
	}
}

// awaitCall returns the id of the run's call once it needs something.
func (r *faultyRun) awaitCall(t *testing.T, runID, needs string) string {
	t.Helper()
	calls := r.await(t, "/v1/calls?needs="+needs+"&run_id="+runID, func(a harness.Answer) bool {
		return a.Str("calls.0.tool_call_id") != ""
	})
	return calls.Str("calls.0.tool_call_id")
}

func (r *faultyRun) finishes(t *testing.T) { r.wantResult(t, r.start(t)) }

func (r *faultyRun) isAnswered(t *testing.T) {
	runID := r.start(t)
	r.reply(t, runID, "Book the trip?", "yes")
	r.reply(t, runID, "Add insurance for 900 EUR?", "no")
	r.wantResult(t, runID, "yes", "no")
}

func (r *faultyRun) losesMessage(t *testing.T) {
	wantWords(t, string(r.end(t, r.start(t), "failed").Body), `"outcome":"unknown"`)
}

func (r *faultyRun) losesAnswer(t *testing.T) {
	runID := r.start(t)
	r.reply(t, runID, "Book the trip?", "yes")
	wantWords(t, string(r.end(t, runID, "failed", "yes").Body), `"outcome":"unknown"`)
	r.wantCanceledTask(t)
}

func (r *faultyRun) isCanceledAsking(t *testing.T)  { r.cancelWhen(t, "answer") }
func (r *faultyRun) isCanceledWorking(t *testing.T) { r.cancelWhen(t, "run") }

func (r *faultyRun) cancelWhen(t *testing.T, needs string) {
	runID := r.start(t)
	r.awaitCall(t, runID, needs)
	r.buyer.Do(t, "POST", "/v1/runs/"+runID+":cancel", harness.JSON("{}"))
	r.end(t, runID, "canceled")
	r.wantCanceledTask(t)
}

func (r *faultyRun) isDeclined(t *testing.T) {
	runID := r.start(t)
	path := "/v1/runs/" + runID + "/calls/" + r.awaitCall(t, runID, "answer") + ":resolve"
	r.buyer.Want(t, 200, "POST", path, harness.JSON(`{"resolve":{"error":{"message":"Never mind."}}}`))
	r.end(t, runID, "failed")
	r.wantCanceledTask(t)
}

// isLate lets the run's deadline pass. If that happens before the node has read the response to its
// message, the task is not known, and the outcome is unknown.
func (r *faultyRun) isLate(t *testing.T) {
	runID := r.start(t, fmt.Sprintf(`"run_options":{"timeout_ms":%d,"max_wait_ms":0}`, form.Pick(5000, 30_000)))
	events, err := r.buyer.TryJournal(runID, bound)
	if err != nil {
		t.Fatal(err)
	}

	wantWords(t, r.buyer.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Str("run.error.code"), "timeout")
	if known := strings.Contains(fmt.Sprint(events), "cancel_confirmed"); known || form.Long() {
		r.wantCanceledTask(t)
	}
}

// everyRunAsks keeps all processors busy, and wants each of 50 runs to ask the graph's question.
func (s *sale) everyRunAsks(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	for range runtime.NumCPU() {
		load.Go(func() {
			for ctx.Err() == nil {
				runtime.Gosched()
			}
		})
	}

	for range 10 {
		var running sync.WaitGroup
		for range 5 {
			running.Go(func() { t.Run("run", s.question) })
		}
		running.Wait()
	}
}
