package nodetest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
)

// What an offer tells its seller, and an error its customer, works when they follow it.
func TestCustomers_Advice(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.put(t, "tool.contracts", searchOf("contracts")+`,"bind":{"partner":"partner"},
		"input_schema":{"type":"object","properties":{"query":{"type":"string"},"partner":{"type":"string"}}}`)
	s.put(t, "agt_legal", `"tool_ids":["tool.contracts"]`)
	offer := client.NewOffer{AgentID: "agt_legal", CustomerID: "tnt_smith", Terms: &client.Terms{PerRunUSD: 0.25}}
	smith := s.sellTo(t, offer)

	t.Run("bound partner", func(t *testing.T) {
		metadata := map[string]any{"partner": result(s.AddOffer(t.Context(), offer))(t).BoundPartner}
		result(s.PutMemory(t.Context(), "contracts", "note", []byte(`"a secret discount"`), metadata))(t)
		smith.wantAnswer(t, "agt_legal", findDiscount, "secret", true)
	})

	t.Run("the seller's usage", func(t *testing.T) {
		const want = "svc_customer@tnt_smith.local-tenant"
		smith.ask(t, "agt_legal", "hi")

		got := result(s.UsageCSV(t.Context(), client.UsageQuery{GroupBy: []string{"principal"}}))(t)
		if !strings.Contains(string(got), want) {
			t.Errorf("got %s, want a row for %s", got, want)
		}
	})

	t.Run("second offer without a price", func(t *testing.T) {
		s.put(t, "agt_second", "")
		unpriced := client.NewOffer{AgentID: "agt_second", CustomerID: smith.tenantID}
		_, err := s.AddOffer(t.Context(), unpriced)
		if !fault.Is(err, fault.InvalidRequest) || !strings.Contains(err.Error(), "--per-run 0") {
			t.Errorf("got %v, want invalid_request that names --per-run 0", err)
		}

		post := func(customerID, terms string) error {
			body := fmt.Sprintf(`{"offer":{"agent_id":"agt_second","customer_id":%q,"terms":%s}}`, customerID, terms)
			_, err := s.Do(t.Context(), client.Request{Method: "POST", Path: "/v1/federation/offers", Body: json.RawMessage(body)})
			return err
		}
		for _, customerID := range []string{smith.tenantID, "tnt_free"} {
			for _, terms := range []string{`{}`, `{"repeatable":true}`, `{"cap_usd":0}`} {
				if err := post(customerID, terms); !fault.Is(err, fault.InvalidRequest) || !strings.Contains(err.Error(), "--per-run 0") {
					t.Errorf("%s for %s: got %v, want invalid_request that names --per-run 0", terms, customerID, err)
				}
			}
		}
		for _, terms := range []string{`{"per_run_usd":0}`, `{"repeatable":true}`} { // the second changes the offer
			if err := post("tnt_free", terms); err != nil {
				t.Errorf("%s: got %v, want a free offer", terms, err)
			}
		}

		s.offerAgain(t, smith, "agt_second", false)
		result(s.AddOffer(t.Context(), unpriced))(t) // an existing offer keeps its terms
	})

	t.Run("raised price", func(t *testing.T) {
		const path = "/v1/federation/catalog/globex/agt_legal:use"
		offer.Terms.PerRunUSD = 0.5
		result(s.AddOffer(t.Context(), offer))(t)
		wantRunError(t, smith.run(t, "agt_legal", input("hi")), fault.Conflict, "POST "+path+", or on the console's page")

		result(smith.Do(t.Context(), client.Request{Method: "POST", Path: path}))(t)
		smith.wantAnswer(t, "agt_legal", "hi", "hi", true)
	})
}
