package cluster_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

// till is a node with an agent that pays, by itself or through a child, and the server that is paid.
type till struct {
	*harness.Tenant
	cluster *harness.Cluster
	flags   []string // of the node

	mu sync.Mutex
	// keys has the idempotency key of each request, by the order that it pays.
	keys map[string][]string
}

var orderNumber = regexp.MustCompile(`order-\w+`)

func newTill(t *testing.T) *till { return newTillOf(t, suite.Binary(t), 1) }

func newTillOf(t *testing.T, binary string, members int) *till {
	w := &till{keys: map[string][]string{}}
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		order := string(orderNumber.Find(body))

		w.mu.Lock()
		w.keys[order] = append(w.keys[order], r.Header.Get("Idempotency-Key"))
		w.mu.Unlock()

		if order == "order-lost" {
			panic(http.ErrAbortHandler) // after the payment, so that its outcome is unknown
		}
		fmt.Fprint(out, `{"paid":true}`)
	}))
	t.Cleanup(server.Close)

	w.flags = []string{"--tool-networks=" + server.Listener.Addr().String()}
	w.cluster = harness.NewCluster(t, binary, &starter, members, w.flags...)
	w.Tenant = harness.NewTenant(t, w.cluster.Admin(t, 0), nil)

	w.Want(t, 201, "PUT", "/v1/tools/tool.pay", harness.JSON(`{"tool":{"kind":"http","config":{"url":%q}}}`, server.URL))
	w.Want(t, 201, "PUT", "/v1/tools/tool.clerk", `{"tool":{"kind":"agent","config":{"agent_id":"agt_clerk"}}}`)
	for agentID, tools := range map[string]string{
		"agt_clerk": `"tool.pay"`, "agt_shop": `"tool.pay","tool.clerk"`, "agt_boss": `"tool.clerk"`, "agt_reader": `"tool.kv.get"`,
	} {
		w.Want(t, 201, "PUT", "/v1/agents/"+agentID, harness.JSON(`{"agent":{"tool_ids":[%s,"tool.echo","tool.wait"]}}`, tools))
	}
	return w
}

// payments returns the idempotency keys of an order's payments.
func (w *till) payments(order string) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.keys[order])
}

// ended returns a run once it has ended.
func (w *till) ended(t *testing.T, runID string) harness.Answer {
	t.Helper()
	w.Journal(t, runID)
	return w.Want(t, 200, "GET", "/v1/runs/"+runID, nil)
}

// cli runs the command line with the tenant's key.
func (w *till) cli(t *testing.T, args ...string) harness.Outcome {
	t.Helper()
	return w.cliAt(t, suite.Binary(t), w.Base, args...)
}

// cliAt is cli for a binary and a member's URL.
func (w *till) cliAt(t *testing.T, binary, memberURL string, args ...string) harness.Outcome {
	t.Helper()
	keyFile := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte(w.Key), 0o600); err != nil {
		t.Fatal(err)
	}

	env := []string{"AGENTOS_API_URL=" + memberURL, "AGENTOS_KEY_FILE=" + keyFile}
	return harness.Command(t, bound, t.TempDir(), env, append([]string{binary}, args...)...)
}

func payStep(order string) string { return fmt.Sprintf(`/call tool.pay {"order":%q}`, order) }

func clerkStep(text string) string { return fmt.Sprintf(`/call tool.clerk {"text":%q}`, text) }

// TestPaying_Retries fails a paying run at every step, and in several ways. It then does what a caller would.
// No order is paid twice without a confirmation, and a run that has only read is retried at once.
func TestPaying_Retries(t *testing.T) {
	t.Parallel()
	w := newTill(t)
	random := seed.Rand(t)

	type attempt struct {
		runID, order string
		paid         bool
	}
	var attempts []attempt

	const stepCount = 4
	for way, ending := range []string{"/error rate_limited", "/error invalid_request", `/call tool.wait {"seconds":600}`, "/say done"} {
		for at := range stepCount + 1 {
			order := fmt.Sprintf("order-%d_%d", way, at)
			pay := []string{payStep(order), clerkStep(payStep(order))}[random.IntN(2)]
			steps := []string{pay, "/call tool.echo {}", "/call tool.echo {}", clerkStep("/call tool.echo {}")}
			random.Shuffle(stepCount, func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })

			text := strings.Join(append(steps[:at:at], ending), "\n")
			runID := w.Ask(t, "agt_shop", text, `"run_options":{"timeout_ms":8000}`)
			attempts = append(attempts, attempt{runID, order, slices.Contains(steps[:at], pay)})
		}
	}

	for _, a := range attempts {
		run := w.ended(t, a.runID)
		paid := len(w.payments(a.order)) > 0
		if paid != a.paid && run.Str("run.error.code") != "timeout" {
			t.Errorf("%s: got a payment: %t, want %t: %s", a.order, paid, a.paid, run.Body)
		}
		if a.paid && !paid { // a slow machine has used up the time before
			continue
		}

		advisesRepetition := paid && run.At("run.error.retryable") == true
		if advisesRepetition || (run.At("run.acted") == true) != paid {
			t.Errorf("%s: got %s, want acted = %t, and no advice to repeat a payment", a.order, run.Body, paid)
		}
		if paid && !w.press(t, w.Client, a.runID, "again", "", false) {
			t.Errorf("%s: got no question after Run again, want one", a.order)
		}

		retry := w.cli(t, "runs", "retry", a.runID)
		advisesResume := strings.Contains(retry.Stderr, "runs resume "+a.runID)
		switch {
		case !paid && retry.Code != 0:
			t.Errorf("%s: got %+v for a run that has only read, want a retry", a.order, retry)
		case paid && (retry.Code != 5 || advisesResume != (run.Str("run.status") == "failed")):
			t.Errorf("%s: got %+v, want exit code 5, and advice to resume a failed run", a.order, retry)
		}
		if got := w.payments(a.order); len(got) > 1 {
			t.Errorf("%s was paid %d times", a.order, len(got))
		}
	}

	paid := w.ended(t, w.Ask(t, "agt_shop", payStep("order-again"))).Str("run.run_id")
	if out := w.cli(t, "runs", "retry", paid, "--yes-really", "--watch"); out.Code != 0 || len(w.payments("order-again")) != 2 {
		t.Errorf("got %+v and the payments %q, want a second one after the confirmation", out, w.payments("order-again"))
	}

	o, _ := w.newOrder(t, "order-event")
	o.setBroken(t, false)
	for range 3 {
		o.sendEvent(t, w.Client)
		o.wantPayments(t, 1, "a repeated event")
	}

	w.ended(t, w.Ask(t, "agt_shop", payStep("order-lost")+"\n"+payStep("order-lost")))
	if got := w.payments("order-lost"); len(got) != 2 || got[0] != got[1] {
		t.Errorf("got the keys %q for a call that is repeated after an unknown outcome, want the same key twice", got)
	}
}

// TestPaying_Unfinished checks the two other ways in which a payment could look as if it hadn't been made.
func TestPaying_Unfinished(t *testing.T) {
	t.Parallel()
	w := newTill(t)

	t.Run("a child fails after its payment", func(t *testing.T) {
		for text, want := range map[string]string{payStep("order-below"): "false true", "/call tool.echo {}": "true <nil>"} {
			events := w.Journal(t, w.Ask(t, "agt_boss", clerkStep(text+"\n/error rate_limited")))
			call := events[slices.Index(harness.Types(events), "tool.call.completed")]
			failure := call.Payload["error"]

			if got := fmt.Sprint(harness.At(failure, "retryable"), " ", harness.At(failure, "details.acted")); got != want {
				t.Errorf("got %s, want retryable and acted to be %s", call.Raw, want)
			}
		}
	})

	t.Run("a run is canceled while a worker may pay", func(t *testing.T) {
		w.Want(t, 201, "PUT", "/v1/tools/tool.wire", `{"tool":{"kind":"worker","config":{"queue":"bank"}}}`)
		w.Want(t, 201, "PUT", "/v1/agents/agt_wire", `{"agent":{"tool_ids":["tool.wire"]}}`)

		for _, fetched := range []bool{true, false} {
			runID := w.Ask(t, "agt_wire", "/call tool.wire {}")
			waits := func() bool { return w.Want(t, 200, "GET", "/v1/runs/"+runID, nil).At("run.waiting") != nil }
			if !harness.Poll(bound, 20*time.Millisecond, waits) {
				t.Fatal("the run doesn't wait for its worker")
			}
			if fetched {
				w.Want(t, 200, "POST", "/v1/tools:fetch", `{"fetch":{"worker_id":"wrk_bank","queue":"bank"}}`)
			}

			w.Want(t, 200, "POST", "/v1/runs/"+runID+":cancel", nil)
			w.Journal(t, runID)
			if retry := w.cli(t, "runs", "retry", runID); (retry.Code == 5) != fetched {
				t.Errorf("got %+v, want a refusal: %t", retry, fetched)
			}
		}
	})
}

// TestPaying_Rewound lets runs pay after their store was saved, and then continues from that store. The runs that
// could pay again fail and can be resumed, and the others continue.
func TestPaying_Rewound(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"restore", "recover"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			w := newTill(t)
			n := w.cluster.Nodes[0]
			const nap = `/call tool.wait {"seconds":5}` + "\n"

			paying := map[string]string{
				"order-own":   w.Ask(t, "agt_shop", nap+payStep("order-own")),
				"order-child": w.Ask(t, "agt_boss", nap+clerkStep(payStep("order-child"))),
			}
			reading := w.Ask(t, "agt_reader", nap+"/say read")
			guarded := w.Ask(t, "agt_shop", nap+payStep("order-guarded"), `"tooling":{"require_approval":["tool.pay"]}`)

			saved := filepath.Join(t.TempDir(), "saved")
			if how == "restore" {
				agentos(t, append([]string{"backup", "--out", saved}, clustertest.AdminFlags(t, w.cluster, 0)...)...)
				for _, runID := range paying {
					w.Journal(t, runID)
				}
				w.restore(t, n, saved)
			} else {
				n.Kill(t)
				agentos(t, "cluster", "recover", "--data-dir", n.DataDir, "--yes-really")
				w.continueAt(t, n)
			}

			for order, runID := range paying {
				run := w.ended(t, runID)
				if run.Str("run.status") == "completed" && len(w.payments(order)) == 1 {
					continue // a slow machine has saved the store only after the payment
				}

				rewound := run.Str("run.error.details.reason") == "store_rewound" && run.Str("run.error.details.outcome") == "unknown"
				if !rewound || len(w.payments(order)) > 1 {
					t.Errorf("%s: got %s and the payments %q, want an unknown outcome and no repetition",
						order, run.Body, w.payments(order))
				}
				w.Want(t, 201, "POST", "/v1/runs/"+runID+":resume", nil)
			}

			if run := w.ended(t, reading); run.Str("run.status") != "completed" {
				t.Errorf("got %s, want the run that only reads to complete", run.Body)
			}
			asks := func() bool {
				return w.Want(t, 200, "GET", "/v1/calls?needs=approval&run_id="+guarded, nil).At("calls.0") != nil
			}
			if !harness.Poll(bound, 50*time.Millisecond, asks) {
				t.Error("the run that needs an approval doesn't ask for it")
			}
		})
	}
}

// TestPaying_HeldInBackup saves a customer's run that its seller hasn't accepted. The restored seller
// wouldn't know whether it has executed the run since.
func TestPaying_HeldInBackup(t *testing.T) {
	t.Parallel()
	w := newTill(t)
	n := w.cluster.Nodes[0]

	w.Agent = "agt_clerk"
	customer := w.Customer(t, "tnt_buyer")
	w.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+w.ID,
		`{"tenant_update":{"quotas":{"runs":{"run_create_qps":0.02,"run_create_burst":1}}}}`)
	w.ended(t, w.Ask(t, "agt_clerk", "/say the only run for now"))

	runID := customer.Ask(t, "agt_clerk", payStep("order-held"))
	refused := func() bool {
		return customer.Want(t, 200, "GET", "/v1/runs/"+runID, nil).At("run.placement.last_refusal") != nil
	}
	if !harness.Poll(bound, 20*time.Millisecond, refused) {
		t.Fatalf("got %s, want a run that the seller has refused", customer.Want(t, 200, "GET", "/v1/runs/"+runID, nil).Body)
	}

	saved := filepath.Join(t.TempDir(), "saved")
	agentos(t, append([]string{"backup", "--out", saved}, clustertest.AdminFlags(t, w.cluster, 0)...)...)
	w.Key = customer.Key
	w.restore(t, n, saved)

	run := w.ended(t, runID)
	if run.Str("run.error.details.reason") != "store_rewound" || len(w.payments("order-held")) > 0 {
		t.Errorf("got %s and the payments %q, want an unknown outcome and none", run.Body, w.payments("order-held"))
	}
}

// TestPaying_RestoredSchedule lets a schedule pay after a backup. The restored cluster must not catch that time up.
func TestPaying_RestoredSchedule(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	w := newTill(t)
	n := w.cluster.Nodes[0]

	cron := time.Now().UTC().Add(75 * time.Second).Format("4 15 * * *")
	w.Want(t, 201, "PUT", "/v1/schedules/sch_rent", harness.JSON(
		`{"schedule":{"cron":%q,"run_request":{"agent_id":"agt_shop","input":{"type":"text","text":%q}}}}`, cron, payStep("order-rent")))
	saved := filepath.Join(t.TempDir(), "saved")
	agentos(t, append([]string{"backup", "--out", saved}, clustertest.AdminFlags(t, w.cluster, 0)...)...)

	if !harness.Poll(2*time.Minute, 100*time.Millisecond, func() bool { return len(w.payments("order-rent")) > 0 }) {
		t.Fatal("the schedule hasn't paid")
	}
	w.restore(t, n, saved)

	schedule := w.Want(t, 200, "GET", "/v1/schedules/sch_rent", nil)
	runs := w.Want(t, 200, "GET", "/v1/runs", nil)
	if !strings.Contains(schedule.Str("schedule.skips.0.reason"), "restored") || runs.At("runs.0") != nil {
		t.Errorf("got %s and %s, want a skipped time and no run", schedule.Body, runs.Body)
	}
}

// restore kills n, and continues with a new cluster from a backup.
func (w *till) restore(t *testing.T, n *harness.Node, backup string) {
	t.Helper()
	n.Kill(t)

	seal := filepath.Join(n.DataDir, "trust", "seal.key")
	restored := w.cluster.Restored(t, "stk_new", w.flags...)
	agentos(t, "restore", "--from", backup, "--data-dir", restored.DataDir, "--seal-key-file", seal, "--stack-id", "stk_new")
	w.continueAt(t, restored)
}

// continueAt starts a node, to which the tenant's requests then go.
func (w *till) continueAt(t *testing.T, n *harness.Node) {
	t.Helper()
	n.Launch(t)
	n.AwaitReady(t)
	w.Client = n.Client(w.Key)
}
