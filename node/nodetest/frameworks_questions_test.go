package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// exchange is a question, and the JSON that answers it.
type exchange struct{ question, answer string }

// answer waits until a run of the buyer asks a question, and answers it.
func (s *frameworkSale) answer(t *testing.T, runID string, e exchange) {
	t.Helper()
	want := jsonOf(t, map[string]string{"question": e.question})
	eventually(t, time.Minute, func(ctx context.Context) error {
		page, err := s.buyer.Calls(client.CallFilter{Needs: "answer", RunID: runID}).Page(ctx, "", 10)
		if err != nil {
			return err
		}
		if len(page.Items) != 1 || string(page.Items[0].Input) != want {
			return fmt.Errorf("got the calls %s, want one with %s", jsonOf(t, page.Items), want)
		}

		_, err = s.buyer.ResolveCall(ctx, runID, page.Items[0].ID, client.Resolve{Output: json.RawMessage(e.answer)})
		return err
	})
}

func adkReply(callID, name, response string) string {
	return fmt.Sprintf(`{"data":{"id":%q,"name":%q,"response":%s},"metadata":{"adk_type":"function_response"}}`,
		callID, name, response)
}

func strandsReply(interruptID, response string) string {
	return fmt.Sprintf(`{"data":{"interruptResponse":{"interruptId":%q,"response":%s}}}`, interruptID, response)
}

// ADK and Strands resume only if a reply names the open call, and a tool must run only after a clear yes.
//
// Requirements: P10.
func TestFrameworks_Questions(t *testing.T) {
	const (
		confirmation = "adk_request_confirmation"
		again        = "The answer was not a clear yes or no. "
		order        = `Should the agent call order? Answer yes or no. The arguments are {"article":"lamp"}`
		pay          = `Should the agent call pay? Answer yes or no. It costs 10 euros. The arguments are {"article":"lamp"}`
		plainPay     = `Should the agent call pay? Answer yes or no. The arguments are {"article":"lamp"}`
	)
	cases := map[string]struct {
		exchanges []exchange
		parts     string // of the only reply
	}{
		"adk-confirm": {
			[]exchange{{order, `"yes, unless it is red"`}, {again + order, `" Yes. "`}},
			adkReply("adk-3f90da67-6fb4-4ffd-b29f-b9e93d006797", confirmation, `{"confirmed":true}`),
		},
		"two-confirmations": {
			[]exchange{{order, "true"}, {pay, `"no"`}},
			adkReply("c2", confirmation, `{"confirmed":true}`) + "," + adkReply("c3", confirmation, `{"confirmed":false}`),
		},
		"workflow-confirmation": {
			[]exchange{{order, `"yes"`}},
			adkReply("c1", "adk_request_input", `{"confirmed":true}`),
		},
		"adk-question": {
			[]exchange{{"Which colour?", `"blue"`}},
			adkReply("call_e630195adf04", "adk_request_input", `{"result":"blue"}`),
		},
		"strands-question": {
			[]exchange{{"Agent requires input:\n- colour: Which colour?", `"blue"`}},
			strandsReply("v1:tool_call:call_bcce6e9274a6:10e8709b-abc4-55ea-9f43-3097122bae4a", `"blue"`),
		},
		"two-interrupts": {
			[]exchange{{"colour: Which colour?", `"blue"`}, {"size: Which size?", `{"cm":40}`}},
			strandsReply("i1", `"blue"`) + "," + strandsReply("i2", `{"cm":40}`),
		},
		"kagent-confirm": {[]exchange{{order, `"perhaps"`}, {again + order, `"yes"`}}, `{"data":{"decision_type":"approve"}}`},
		"kagent-refuse":  {[]exchange{{order, `"no"`}}, `{"data":{"decision_type":"reject"}}`},
		"kagent-json": {
			[]exchange{{order, `{"decision_type":"reject","rejection_reason":"red"}`}},
			`{"data":{"decision_type":"reject","rejection_reason":"red"}}`,
		},
		"kagent-two": {
			[]exchange{{order, `"yes"`}, {plainPay, `"no"`}},
			`{"data":{"decision_type":"batch","decisions":{"c1":"approve","c2":"reject"}}}`,
		},
		// A yes must not approve a call that was refused, or that nobody has seen.
		"kagent-two-without-ids": {[]exchange{{order, `"yes"`}, {plainPay, `"no"`}}, `{"data":{"decision_type":"reject"}}`},
		"kagent-sub-agent":       {[]exchange{{order, `"yes"`}, {plainPay, `"no"`}}, `{"data":{"decision_type":"reject"}}`},
		"kagent-unusable":        {[]exchange{{"The agent needs more input.", `"yes"`}}, `{"text":"yes"}`},
		"agentscope-question":    {[]exchange{{"Which colour?", `"blue"`}}, `{"text":"blue"}`},
		"question-with-thought":  {[]exchange{{"Which colour?", `"blue"`}}, `{"text":"blue"}`},
		// The buyer must not be able to supply the result of one of the seller's tools.
		"long-running-tool": {[]exchange{{"The agent needs more input.", `"approved"`}}, `{"text":"approved"}`},
	}

	forEachSale(t, func(t *testing.T, s *frameworkSale) {
		runIDs := orderAll(t, s, cases)
		for round := range 2 {
			for name, c := range cases {
				if round < len(c.exchanges) {
					s.answer(t, runIDs[name], c.exchanges[round])
				}
			}
		}

		for name, c := range cases {
			wantOutput(t, name, s.finish(t, name, runIDs[name], soldFee), "Done.", false)

			want := []string{"[" + c.parts + "]"}
			if got := s.remote.Replies(name); !slices.Equal(got, want) {
				t.Errorf("%s: got the replies %s, want %s", name, got, want)
			}
		}
	})
}

// A question that only the response to a message has is kept, and a tool's result never takes its place.
//
// Requirements: P10.
func TestFrameworks_QuestionsWithoutStatus(t *testing.T) {
	const several = `{"id":"i1","value":"Colour?"}` + "\n" + `{"id":"i2","value":"Size?"}`
	questions := map[string]string{
		"artifact-question data-in-history":     "Which colour?",
		"artifact-question draft-and-question":  "Which colour?",
		"question-with-thought data-in-history": "Which colour?",
		"artifact-questions data-in-history":    several,
		"working artifact-questions":            several,
		"working draft-and-question":            "Shall I book it?",
		"result-and-question":                   "Shall I book it?",
		"data-in-history":                       "The agent needs more input.",
	}

	forEachSale(t, func(t *testing.T, s *frameworkSale) {
		runIDs := orderAll(t, s, questions)
		for name, question := range questions {
			s.answer(t, runIDs[name], exchange{question, `"blue"`})
		}

		for name, runID := range runIDs {
			wantOutput(t, name, s.finish(t, name, runID, soldFee), "Done.", false)
		}
	})
}
