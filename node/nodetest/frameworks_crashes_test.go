package nodetest_test

import (
	"strings"
	"testing"
)

// A framework's crash is free, and only the seller reads the exception. An agent's own explanation of
// a failure reaches the buyer, who pays.
//
// Requirements: P10, P11.
func TestFrameworks_Crashes(t *testing.T) {
	forEachSale(t, func(t *testing.T, s *frameworkSale) {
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
