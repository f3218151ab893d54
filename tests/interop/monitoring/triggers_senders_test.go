package monitoring_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// signedEvent is an event of senders.mjs, with the status that it must get.
type signedEvent struct {
	Name, Verify, Header, Value, Body string
	Status                            int
}

// testSenders sends events that the libraries of Stripe, Shopify and Linear have signed or verified.
func (c *triggerCluster) testSenders(t *testing.T, modules string) {
	const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	script := write(t, filepath.Join(modules, "senders.mjs"), file(t, "tests/interop/monitoring/testdata/senders.mjs"))
	out := harness.Command(t, bound, modules, nil, "env", "-i", "PATH="+os.Getenv("PATH"), "node", script, secret)

	var events []signedEvent
	if err := json.Unmarshal([]byte(out.Stdout), &events); err != nil || len(events) != 7 {
		t.Fatalf("senders.mjs: got %d events and %v, want 7\n%s", len(events), err, out.Stderr)
	}

	for i, e := range events {
		header := ""
		if e.Verify == "hmac" {
			header = e.Header
		}
		c.putAgent(t, e.Name)
		c.putTrigger(t, e.Name, harness.JSON(`{"verify":%q,"header":%q,"secret":%q}`, e.Verify, header, secret))

		sender := c.senders[i%len(c.senders)]
		sender.Want(t, 401, "POST", c.hook(e.Name), e.Body+"\n", e.Header, e.Value)
		a := sender.Want(t, e.Status, "POST", c.hook(e.Name), e.Body, e.Header, e.Value)
		if e.Status != 202 {
			continue
		}

		if got := c.completedInput(t, a.Str("run_id")); got != "Handle this.\n\n"+e.Body {
			t.Errorf("%s: got the input %q, want the stored text and %q", e.Name, got, e.Body)
		}
	}
}
