package offer_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/offer"
	"github.com/nexixai/agentos/peer/registry"
)

const valid = `{"tenant_id":"tnt_a","agent_id":"agt_x","terms":{"per_run_usd":0.02,"cap_usd":0.02},"journal":"withheld",` +
	`"digest":"d","details":{"kind":"agent","name":"X","description":"Answers.","input_schema":{"type":"object"}}}`

func page(offers ...string) []byte {
	return fmt.Appendf(nil, `{"offers":[%s]}`, strings.Join(offers, ","))
}

// One bad offer of a partner must neither be shown nor hide its other offers.
func TestDecodePage_Invalid(t *testing.T) {
	for _, c := range []struct{ old, bad, named string }{
		{"Answers.", strings.Repeat("x", 4097), "4096"},
		{`"X"`, `"` + strings.Repeat("x", 257) + `"`, "256"},
		{`"object"`, `"` + strings.Repeat("x", 64<<10) + `"`, "65536"},
		{`{"type":"object"}`, `[]`, "JSON Schema object"},
		{"tnt_a", "tnt_b", "tenant_id must be tnt_a"},
		{"agt_x", `agt_\u001b[2J`, "agent id"},
		{`"cap_usd":0.02`, `"cap_usd":0`, "must have a cap"},
		{"0.02", "0.30000000000000004", "nine decimal"},
		{`"d"`, `"` + strings.Repeat("d", 257) + `"`, "digest"},
	} {
		got, invalid, err := offer.DecodePage(page(strings.Replace(valid, c.old, c.bad, 1), valid), "tnt_a")
		if err != nil || len(got.Offers) != 1 || invalid == nil || !strings.Contains(invalid[0].Error(), c.named) {
			t.Errorf("%.40s: %d offers, invalid: %v, error: %v", c.bad, len(got.Offers), invalid, err)
		}
	}
}

// Names of a later version get the meaning that promises least.
func TestDecodePage_UnknownNames(t *testing.T) {
	got, invalid, err := offer.DecodePage(page(strings.NewReplacer("withheld", "summary", `"agent",`, `"team",`).Replace(valid)), "tnt_a")
	if len(got.Offers) != 1 || got.Offers[0].Journal != "withheld" || got.Offers[0].Details.Kind != "agent" {
		t.Errorf("got %+v (%v, %v), want an agent with a withheld journal", got, invalid, err)
	}
}

// A partner's schema must not make this node read files or URLs.
func TestDetails_References(t *testing.T) {
	for _, ref := range []string{"file:///schema.json", "https://schemas.invalid/x.json"} {
		got, _, err := offer.DecodePage(page(strings.Replace(valid, `"type":"object"`, `"$ref":"`+ref+`"`, 1)), "tnt_a")
		if err != nil {
			t.Fatal(err)
		}
		err = got.Offers[0].Details.Normalize("details", tool.New(tool.Options{}).CheckSchema)
		if err == nil || !strings.Contains(err.Error(), "external schema references are not supported") {
			t.Errorf("%s: %v", ref, err)
		}
	}
}

// slowSeller sends the valid offer after a delay.
type slowSeller struct {
	offer.Peers
	delay time.Duration
}

func (*slowSeller) Down(string) bool { return false }

func (s *slowSeller) Fetch(ctx context.Context, _ *registry.Peering, _ string, _ int64) ([]byte, error) {
	select {
	case <-time.After(s.delay):
		return page(valid), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// The cache outwaits a seller's probe of its model, and never passes an old schema for a changed offer.
func TestSchemaCache_SlowSeller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seller := new(slowSeller)
		cache := offer.NewSchemaCache(seller)

		for _, c := range []struct {
			delay  time.Duration
			digest string
			known  bool
		}{{3 * time.Second, "d", true}, {time.Hour, "d", true}, {time.Hour, "changed", false}} {
			seller.delay = c.delay
			reported := &registry.OfferSummary{TenantID: "tnt_a", AgentID: "agt_x", Digest: c.digest}

			if _, known := cache.Output(new(registry.Peering), reported, time.Now()); known != c.known {
				t.Errorf("digest %s after %v: got a known schema: %t, want %t", c.digest, c.delay, known, c.known)
			}
		}
	})
}

func FuzzDecodePage(f *testing.F) {
	f.Add(page(valid))
	f.Add(page(strings.Replace(valid, `"journal"`, `"announced":{"terms":{"cap_usd":1e6},"from":"9999-12-31T23:59:59Z"},"journal"`, 1)))
	f.Add(page(strings.Replace(valid, `"type":"object"`, `"allOf":[{"$ref":"#"},{"$ref":"#"}],"pattern":"(a+)+$"`, 1)))
	f.Add(page("null", "{}"))
	tools := tool.New(tool.Options{})
	f.Fuzz(func(t *testing.T, body []byte) {
		got, _, _ := offer.DecodePage(body, "tnt_a")
		for _, o := range got.Offers {
			if _, err := json.Marshal(o); err != nil || !id.Valid(o.AgentID) || o.Terms.Validate() != nil || len(o.Details.Description) > 4096 {
				t.Fatalf("accepted %+v: %v", o, err)
			}
			if o.Details.Normalize("details", tools.CheckSchema) == nil {
				_, _ = tools.InputValue(o.Details.InputSchema, strings.Repeat("a", 100)+"!") // must return
			}
		}
	})
}
