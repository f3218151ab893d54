package nodetest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
)

// Even with failed_is_crash off, a framework's crash is free, and only the seller reads the exception.
// An agent's own explanation of a failure then reaches the buyer, who pays.
//
// Requirements: P10, P11.
func TestFrameworks_Crashes(t *testing.T) {
	forEachSale(t, func(t *testing.T, s *frameworkSale) {
		config := fmt.Sprintf(`{"url":%q,"max_data_classification":"internal","failed_is_crash":false}`, s.remote.URL)
		result(s.seller.PutTool(t.Context(), "tool.shop", client.Tool{Kind: "a2a", Config: json.RawMessage(config)}))(t)

		crashes := map[string]string{ // with a part of the exception
			"adk-exception":                "hunter2",
			"working adk-exception":        "hunter2",
			"adk-exception-without-code":   "hunter2",
			"adk-exception-in-message":     "hunter2",
			"adk-exception-before-session": "hunter2",
			"adk-outage":                   "sk-SELLER",
			"strands-outage":               "Agent execution failed",
			"js-exception":                 "hunter2",
			"internal-error":               "hunter2",
		}
		explanations := map[string]string{
			"explained":              "We sell no desks.",
			"explained-like-strands": "Agent execution failed because we sell no desks.",
		}
		crashed := orderAll(t, s, crashes)
		explained := orderAll(t, s, explanations)

		for name, exception := range crashes {
			if r := s.finish(t, name, crashed[name], 0); r.Error == nil || r.Error.Code != "dependency_unavailable" {
				t.Errorf("%s: got the error %+v, want dependency_unavailable", name, r.Error)
			}

			atSeller := jsonOf(t, awaitRun(t, s.seller, crashed[name], ended).Error)
			if strings.Contains(atSeller, exception) != s.withheld {
				t.Errorf("%s: the seller got %s, want %q in it only if the journal is withheld", name, atSeller, exception)
			}
		}

		for name, want := range explanations {
			r := s.finish(t, name, explained[name], soldFee)
			if r.Error == nil || r.Error.Code != "invalid_request" || r.Error.Details["agent_message"] != want {
				t.Errorf("%s: got the error %+v, want invalid_request with %q", name, r.Error, want)
			}
		}
	})
}

// By default, the exception of an unknown framework is free and hidden too. A rejection still explains.
//
// Requirements: P10, P11.
func TestFrameworks_FailedIsCrash(t *testing.T) {
	forEachSale(t, func(t *testing.T, s *frameworkSale) {
		crashed := orderAll(t, s, map[string]bool{"unknown-exception": true, "working unknown-exception": true})
		rejected := s.order(t, frameworkAgent, input("rejected-with-thought"))

		for name, runID := range crashed {
			if r := s.finish(t, name, runID, 0); r.Error == nil || r.Error.Code != "dependency_unavailable" {
				t.Errorf("%s: got the error %+v, want dependency_unavailable", name, r.Error)
			}
		}

		if r := s.finish(t, "rejected", rejected, soldFee); r.Error == nil || r.Error.Details["agent_message"] == nil {
			t.Errorf("rejected: got the error %+v, want the agent's explanation", r.Error)
		}
	})
}
