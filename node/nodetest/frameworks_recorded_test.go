package nodetest_test

import "testing"

// Recorded tasks of LangGraph, Agent Framework and Mastra give the buyer the answer or the question and
// nothing else. Their exceptions are hidden and free.
//
// Requirements: P10, P11.
func TestFrameworks_Recorded(t *testing.T) {
	answers := map[string]string{
		"langgraph-price": lampPrice,
		"agentframework-price agentframework-price-polled": lampPrice,
		"mastra-price mastra-price-polled":                 lampPrice,
	}
	questions := map[string]string{
		"langgraph-ask langgraph-ask-polled":       "Which colour?",
		"langgraph-review langgraph-review-polled": "Which colour?",
	}
	crashes := map[string]bool{
		"langgraph-crash": true,
		"agentframework-price agentframework-crash-polled": true,
		"mastra-price mastra-crash-polled":                 true,
	}

	forEachSale(t, func(t *testing.T, s *frameworkSale) {
		answered := orderAll(t, s, answers)
		asking := orderAll(t, s, questions)
		crashed := orderAll(t, s, crashes)

		for name, question := range questions {
			s.answer(t, asking[name], exchange{question, `"blue"`})
		}
		for name, runID := range asking {
			wantOutput(t, name, s.finish(t, name, runID, soldFee), "Done.", false)
		}

		for name, want := range answers {
			wantOutput(t, name, s.finish(t, name, answered[name], soldFee), want, false)
		}

		for name, runID := range crashed {
			if r := s.finish(t, name, runID, 0); r.Error == nil || r.Error.Code != "dependency_unavailable" {
				t.Errorf("%s: got the error %+v, want dependency_unavailable", name, r.Error)
			}
		}
	})
}
