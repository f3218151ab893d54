package cluster_test

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/cluster/internal/clustertest"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/seed"
)

const senderSecret = "the-secret-of-the-sender"

// order is the work of paying once, with an agent and a trigger of its own. Each attempt at it fails:
// before the payment while the agent is broken, and otherwise after the payment.
type order struct {
	*till
	name string
}

// newOrder returns an order with a broken agent, and its first run, which has failed.
func (w *till) newOrder(t *testing.T, name string) (o order, runID string) {
	t.Helper()
	o = order{w, name}
	o.setBroken(t, true)
	w.Want(t, 201, "PUT", "/v1/schedules/"+name, harness.JSON(`{"schedule":{
		"run_request":{"agent_id":%q,"input":{"type":"text","text":%q}},
		"event":{"verify":"bearer","secret":%q,"retry_failed":true}}}`, name, o.text(), senderSecret))

	runID = o.sendEvent(t, w.Client).Str("run_id")
	w.Journal(t, runID)
	return o, runID
}

func (o order) text() string { return payStep(o.name) + "\n/error not_found" }

// setBroken takes the agent's model away, or gives it back.
func (o order) setBroken(t *testing.T, isBroken bool) {
	t.Helper()
	modelRef := "builtin/echo-1"
	if isBroken {
		modelRef = "missing/model"
	}

	agent := harness.JSON(`{"agent":{"model_ref":%q,"tool_ids":["tool.pay"]}}`, modelRef)
	if a := o.Do(t, "PUT", "/v1/agents/"+o.name, agent); a.Status > 201 {
		t.Fatalf("got %s, want the agent", a.Body)
	}
}

func (o order) sendEvent(t *testing.T, at *harness.Client) harness.Answer {
	return at.As(senderSecret).Do(t, "POST", "/hooks/"+o.ID+"/"+o.name, `{}`)
}

// attempts returns the ids of the order's runs, once all have ended.
func (o order) attempts(t *testing.T) (runIDs []string) {
	t.Helper()
	list := o.Want(t, 200, "GET", "/v1/runs?consistency=linearizable&agent_id="+o.name, nil)
	for i := 0; list.At(fmt.Sprint("runs.", i)) != nil; i++ {
		runID := list.Str(fmt.Sprintf("runs.%d.run_id", i))
		o.Journal(t, runID)
		runIDs = append(runIDs, runID)
	}
	return runIDs
}

// wantPayments checks the number of the order's payments, once its runs have ended.
func (o order) wantPayments(t *testing.T, want int, after string) {
	t.Helper()
	o.attempts(t)
	if got := len(o.payments(o.name)); got != want {
		t.Fatalf("%s: got %d payments after %s, want %d", o.name, got, after, want)
	}
}

var consoleToken = regexp.MustCompile(`name="token" value="([^"]+)`)

// press sends a form of a run's page, and reports whether the console has then asked for a confirmation.
func (w *till) press(t *testing.T, at *harness.Client, runID, button, key string, confirms bool) (asked bool) {
	browser := at.As("")
	post := func(path string, values url.Values, headers ...string) harness.Answer {
		headers = append(headers, "Content-Type", "-", "Content-Type", "application/x-www-form-urlencoded")
		return browser.Do(t, "POST", "/console/"+path, values.Encode(), headers...)
	}
	cookie, _, _ := strings.Cut(post("sign-in", url.Values{"key": {w.Key}}).Header.Get("Set-Cookie"), ";")
	page := string(browser.Do(t, "GET", "/console/runs/"+runID, nil, "Cookie", cookie).Body)

	values := url.Values{"token": {consoleToken.FindStringSubmatch(page)[1]}, "once": {key}}
	if strings.Contains(page, `name="confirmed"`) {
		t.Errorf("%s: got a form that is confirmed before the node has refused it", runID)
	}

	answer := post("runs/"+runID+"/"+button, values, "Cookie", cookie)
	asked = strings.Contains(string(answer.Body), `name="confirmed"`)
	if asked && confirms {
		values.Set("confirmed", "true")
		post("runs/"+runID+"/"+button, values, "Cookie", cookie)
	}
	return asked
}

// entrance is a way to ask for a run's work again. key may be "".
type entrance struct {
	name    string
	isRetry bool // it starts from the beginning, and takes a confirmation
	ask     func(t *testing.T, o order, at *harness.Client, runID, key string, confirms bool)
}

func entrances() []entrance {
	command := func(verb string) func(*testing.T, order, *harness.Client, string, string, bool) {
		return func(t *testing.T, o order, at *harness.Client, runID, key string, confirms bool) {
			o.cliAt(t, suite.Binary(t), at.Base, "runs", verb, runID, "--idempotency-key="+key, fmt.Sprint("--yes-really=", confirms))
		}
	}
	post := func(t *testing.T, at *harness.Client, path string, body any, key string, confirms bool) {
		var headers []string
		if key != "" {
			headers = []string{"Idempotency-Key", key}
		}
		if confirms {
			path += "&confirm_repeat=true"
		}
		at.Do(t, "POST", path, body, headers...)
	}

	return []entrance{
		{"runs retry", true, command("retry")},
		{"runs resume", false, command("resume")},
		{"Run again", true, func(t *testing.T, o order, at *harness.Client, runID, key string, confirms bool) {
			o.press(t, at, runID, "again", key, confirms)
		}},
		{"Resume", false, func(t *testing.T, o order, at *harness.Client, runID, key string, confirms bool) {
			o.press(t, at, runID, "resume", key, confirms)
		}},
		{"retry_of", true, func(t *testing.T, o order, at *harness.Client, runID, key string, confirms bool) {
			post(t, at, "/v1/agents/"+o.name+"/runs?retry_of="+runID, harness.Body(o.text(), nil), key, confirms)
		}},
		{":resume", false, func(t *testing.T, _ order, at *harness.Client, runID, key string, confirms bool) {
			post(t, at, "/v1/runs/"+runID+":resume?", nil, key, confirms)
		}},
		{"an event", false, func(t *testing.T, o order, at *harness.Client, _, _ string, _ bool) { o.sendEvent(t, at) }},
	}
}

// TestPaying_EveryEntrance repeats each order through every entrance, naming any of its attempts, with and
// without keys, at two members at once. Only a confirmation leads to a second payment.
func TestPaying_EveryEntrance(t *testing.T) {
	t.Parallel()
	w := newTillOf(t, suite.Binary(t), 3)
	members := w.cluster.Clients(w.Key)
	random := seed.Rand(t)
	all := entrances()

	// atOnce asks through two entrances at two members.
	atOnce := func(o order, first entrance) string {
		runIDs := o.attempts(t)
		second := all[random.IntN(len(all))]
		offset := random.IntN(len(members))

		var requests sync.WaitGroup
		for i, e := range []entrance{first, second} {
			runID := runIDs[random.IntN(len(runIDs))]
			key := []string{"", "k1", fmt.Sprint("k", random.Int())}[random.IntN(3)]
			requests.Go(func() { e.ask(t, o, members[(offset+i)%len(members)], runID, key, false) })
		}
		requests.Wait()
		return first.name + " and " + second.name
	}

	for round := range form.Pick(len(all), 10*len(all)) {
		o, first := w.newOrder(t, fmt.Sprint("order-", round))
		for range random.IntN(3) {
			o.wantPayments(t, 0, atOnce(o, all[random.IntN(len(all))]))
		}

		o.setBroken(t, false)
		atOnce(o, all[round%len(all)])
		o.attempts(t)
		w.cli(t, "runs", "retry", first) // it pays if both requests were refused
		o.wantPayments(t, 1, "the repair")

		for _, i := range random.Perm(len(all)) {
			o.wantPayments(t, 1, atOnce(o, all[i]))
		}

		if e := all[round%len(all)]; e.isRetry {
			o.setBroken(t, true) // so that the latest retry hides the one that has paid
			e.ask(t, o, w.Client, first, "", true)
			o.attempts(t)
			o.setBroken(t, false)
			e.ask(t, o, w.Client, first, "", false)
			o.wantPayments(t, 1, "a confirmed "+e.name+" that has failed")
			e.ask(t, o, w.Client, o.attempts(t)[0], "", false)
			o.wantPayments(t, 1, "an unconfirmed "+e.name+" of that attempt")

			e.ask(t, o, w.Client, first, "", true)
			o.wantPayments(t, 2, "a confirmed "+e.name)
		}
	}
}

// TestPaying_Releases upgrades a node of Preview 10, and repeats paying runs with the command lines of
// both releases at each stage.
func TestPaying_Releases(t *testing.T) {
	t.Parallel()
	old, current := harness.ReleasedBinary(t, harness.LatestRelease), suite.Binary(t)
	w := newTillOf(t, old, 3)
	orders := 0

	check := func(stage, binary string, isChecked, mayConfirm bool) {
		t.Helper()
		orders++
		o, first := w.newOrder(t, fmt.Sprint("order-", orders))
		o.setBroken(t, false)
		run := func(code int, args ...string) harness.Outcome {
			t.Helper()
			out := w.cliAt(t, binary, w.Base, append([]string{"runs"}, args...)...)
			if out.Code != code {
				t.Errorf("%s, %q: got %+v, want the exit code %d", stage, args, out, code)
			}
			o.attempts(t)
			return out
		}

		run(0, "retry", first, "--idempotency-key", "k1")
		run(0, "retry", first, "--idempotency-key", "k1")
		run(5, "retry", first)
		run(5, "retry", o.attempts(t)[0])
		run(5, "resume", first)
		if isChecked { // Preview 10's command line skips its own check if there is a key
			run(5, "retry", first, "--idempotency-key", "k2")
			run(5, "resume", first, "--idempotency-key", "k3")
		}
		o.sendEvent(t, w.Client)
		o.wantPayments(t, 1, stage)

		if mayConfirm {
			run(0, "retry", first, "--yes-really")
			o.wantPayments(t, 2, stage+", and a confirmation")
		} else if out := run(5, "retry", first, "--yes-really"); !strings.Contains(out.Stderr, "upgrade it") {
			t.Errorf("%s: got %q, want the advice to upgrade the command line", stage, out.Stderr)
		}
	}
	upgrade := func(n *harness.Node) {
		n.Stop(t)
		clustertest.StartWith(t, w.cluster, n, current)
		w.Close()
	}

	check("the new command line at Preview 10", current, true, true)

	upgrade(w.cluster.Nodes[0])
	clustertest.MakeLeader(t, w.cluster, w.cluster.Nodes[1])
	check("the new command line under an old leader", current, true, true)

	upgrade(w.cluster.Nodes[1])
	upgrade(w.cluster.Nodes[2])
	check("the new command line before finalising", current, true, true)
	check("the old command line before finalising", old, false, true)

	const newest = clustertest.NewestStoreVersion
	clustertest.AwaitStoreVersions(t, w.cluster, 0, newest, newest, newest, harness.LatestStoreVersion)
	agentos(t, append([]string{"cluster", "finalize"}, clustertest.AdminFlags(t, w.cluster, 0)...)...)
	check("the new command line after finalising", current, true, true)
	check("the old command line after finalising", old, true, false)
}
