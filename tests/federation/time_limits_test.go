package federation_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// A deadline may change only if both sides have the feature time_limits, or their receipts could differ.
func TestTimeLimits_WithRelease(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	today := suite.Binary(t)
	withoutFeature := harness.StampedRelease(t, 20)

	for name, c := range map[string]struct {
		buyer, seller string
		adopted       bool
	}{
		"the buyer lacks it":    {withoutFeature, today, false},
		"the seller lacks it":   {today, withoutFeature, false},
		"both have the feature": {today, today, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := pairOf(t, c.buyer, c.seller, 1).market(t)
			m.offerPriced(t, "--per-run", "0.25")

			shown := squeezed(runCLI(t, m.buyer, "offers", "get", "globex/"+pricedAgent))
			if c.buyer == today && strings.Contains(shown, "time limit 5m0s") != c.adopted {
				t.Errorf("got %s, want that it shows the agent's limit: %t", shown, c.adopted)
			}

			m.wantAdopted(t, c.adopted)
			if c.adopted {
				runCLI(t, m.buyer, "routes", "put", "rte_globex_"+pricedAgent, "--adopt-timeout=false")
				mentions(t, runCLI(t, m.buyer, "offers", "use", "globex/"+pricedAgent), "--adopt-timeout")
				m.wantAdopted(t, false)
			}
			m.balanced(t)
		})
	}
}

// wantAdopted buys a run, and checks its receipt and whether both sides give it the agent's time limit.
func (m *market) wantAdopted(t *testing.T, want bool) {
	t.Helper()
	runID := m.order(t, "completed", "hi")
	m.agreed(t, runID)
	signedLine(t, m.buyer, runID, "agreed", quarter)

	for _, side := range []*harness.Tenant{m.buyer, m.seller} {
		timeoutMS := await(t, side.Client, runID, final).Int("run.run_options.timeout_ms")
		if adopted := timeoutMS == 300_000; adopted != want {
			t.Errorf("%s: got a timeout of %d ms, want that it is the agent's: %t", side.ID, timeoutMS, want)
		}
	}
}

// silentChat prints the answers of a plain and of a streamed call of the official OpenAI client.
const silentChat = `import OpenAI from "openai";
const { completions } = new OpenAI({ maxRetries: 0 }).chat;
const request = { model: process.env.MODEL, messages: [{ role: "user", content: process.env.TEXT }] };
const answers = await Promise.all([completions.create(request), completions.stream(request).finalChatCompletion()]);
console.log(answers.map((answer) => answer.choices[0].message.content).join());`

// A chat client can't set a timeout, so a plain "offers use" has to be enough for a slow agent.
func TestTimeLimits_SilentModel(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	harness.Needs(t, "node")

	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(root, "tests", "js")
	harness.NeedsFile(t, filepath.Join(dir, "node_modules", "openai", "package.json"))

	m := pairOf(t, suite.Binary(t), suite.Binary(t), 1).market(t)
	m.offerPriced(t, "--per-run", "0.25")
	m.seller.Agent = pricedAgent
	customer := m.seller.Customer(t, "tnt_patient")

	var calls sync.WaitGroup
	for _, buyer := range []*harness.Tenant{m.buyer, customer} {
		env := []string{
			fmt.Sprintf("OPENAI_BASE_URL=%s/v1", buyer.Base), "OPENAI_API_KEY=" + buyer.Key,
			"MODEL=agent/" + pricedAgent, "TEXT=/wait 4m\n/say done",
		}
		calls.Go(func() {
			began := time.Now()
			out := harness.Command(t, 6*time.Minute, dir, env, "node", "--input-type=module", "--eval", silentChat)

			if took := time.Since(began); out.Stdout != "done,done\n" || took < 4*time.Minute {
				t.Errorf("%s: got %+v after %v, want two answers after four minutes", buyer.ID, out, took)
			}
		})
	}
	calls.Wait()
}
