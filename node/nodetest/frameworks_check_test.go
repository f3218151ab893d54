package nodetest_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

// The check recommends an option only where it helps, and notices a memory that buyers share.
//
// Requirements: P10.
func TestFrameworks_Check(t *testing.T) {
	t.Parallel()
	const shared = "Another buyer read a code word"
	s := newEchoSale(t, new(a2aserver.Echo))

	for name, c := range map[string]struct {
		echo             *a2aserver.Echo
		sendCaller       bool
		options, finding string
		recommended      []string
	}{
		"by context":  {echo: &a2aserver.Echo{Memory: a2aserver.ByContext}, finding: "knew the code word"},
		"by resource": {echo: &a2aserver.Echo{Memory: a2aserver.ByResource}, sendCaller: true, finding: "doesn't prove"},
		"forgetful":   {echo: new(a2aserver.Echo), recommended: []string{"stateless"}},
		"last part": {
			echo:        &a2aserver.Echo{Memory: a2aserver.ByContext, Reads: a2aserver.LastPart},
			recommended: []string{"repeat_message"},
		},
		"both":       {echo: &a2aserver.Echo{Reads: a2aserver.LastPart}, recommended: []string{"repeat_message", "stateless"}},
		"corrected":  {echo: &a2aserver.Echo{Reads: a2aserver.LastPart}, options: `,"stateless":true,"repeat_message":true`},
		"first part": {echo: &a2aserver.Echo{Reads: a2aserver.FirstPart}, finding: "may not have understood"},
		"one memory": {echo: &a2aserver.Echo{Memory: a2aserver.OneMemory}, finding: shared},
		"on purpose": {echo: &a2aserver.Echo{Memory: a2aserver.ByResource}, options: `,"share_memory":true`, finding: shared},
	} {
		s.url = c.echo.Start(t)
		s.connect(t, client.Tool{SendCaller: c.sendCaller}, `,"per_call_usd":1`+c.options)
		report := result(s.seller.seller.CheckTool(t.Context(), "tool.shop"))(t)

		findings := jsonOf(t, report.Findings)
		warnsRightly := strings.Contains(findings, shared) == (c.finding == shared)
		if !slices.Equal(report.Recommended, c.recommended) || !strings.Contains(findings, c.finding) || !warnsRightly {
			t.Errorf("%s: got %s, want the settings %q and the finding %q", name, jsonOf(t, report), c.recommended, c.finding)
		}
	}

	if runs := result(s.seller.seller.Runs(client.RunFilter{}).Page(t.Context(), "", 10))(t); len(runs.Items) > 0 {
		t.Errorf("got %d runs, want none, so that nobody is billed", len(runs.Items))
	}
}

// The check shows answers and questions with the filters of a buyer's run, and errors as the seller gets them.
//
// Requirements: P10.
func TestFrameworks_CheckSteps(t *testing.T) {
	t.Parallel()
	s := newEchoSale(t, new(a2aserver.Echo))
	check := func(tasks, options string) *client.ToolCheck {
		remote := a2aserver.StartReplay(t, "1.0")
		remote.Always(tasks)

		s.url = remote.URL
		s.connect(t, client.Tool{}, options)
		return result(s.seller.seller.CheckTool(t.Context(), "tool.shop"))(t)
	}

	for tasks, want := range map[string]string{"working adk-new-tools": lampPrice, "artifact-question data-in-history": "Which colour?"} {
		report := check(tasks, "")
		if first := report.Steps[0]; first.Answer+first.Question != want || sellersSecrets.MatchString(jsonOf(t, report)) {
			t.Errorf("%s: got %s, want %q and none of the seller's secrets", tasks, jsonOf(t, report), want)
		}
		if len(report.Recommended) > 0 {
			t.Errorf("%s: got the settings %q, want none", tasks, report.Recommended)
		}
	}

	for options, buyerReads := range map[string]bool{"": false, `,"failed_is_crash":false`: true} {
		steps := check("unknown-exception", options).Steps
		if len(steps) != 1 || steps[0].Error == nil {
			t.Fatalf("got the steps %s, want one error", jsonOf(t, steps))
		}
		if e := steps[0].Error; !sellersSecrets.MatchString(e.Message) || (e.ForBuyer != "") != buyerReads {
			t.Errorf("got the error %+v, want the exception, and for the buyer too: %v", e, buyerReads)
		}
	}
}

// The check names the unknown metadata in which the parts of an answer differ, and no other.
//
// Requirements: P10.
func TestFrameworks_CheckMetadata(t *testing.T) {
	t.Parallel()
	s := newEchoSale(t, new(a2aserver.Echo))

	for _, version := range []string{"1.0", "0.3"} {
		remote := a2aserver.StartReplay(t, version)
		s.url = remote.URL
		s.connect(t, client.Tool{}, "")

		for tasks, want := range map[string]string{
			"unknown-marks":         `"block_type", "channel"`,
			"working unknown-marks": `"block_type", "channel"`,
			"unknown-artifacts":     `"draft"`,
			"agentscope-thinking":   "",
			"agentscope-call":       "",
			"java-thought":          "",
			"adk-new-tools":         "",
		} {
			remote.Always(tasks)
			report := result(s.seller.seller.CheckTool(t.Context(), "tool.shop"))(t)

			got := ""
			for _, f := range report.Findings {
				if _, names, found := strings.Cut(f.Message, "the node doesn't know: "); found && f.Warning {
					got, _, _ = strings.Cut(names, ". A buyer reads all of these parts.")
				}
			}
			if got != want {
				t.Errorf("%s in version %s: got the names %s, want %s", tasks, version, got, want)
			}
			if answer := report.Steps[0].Answer; want == "" && answer != lampPrice {
				t.Errorf("%s in version %s: got the answer %q, want %q", tasks, version, answer, lampPrice)
			}
		}
	}
}

// The seller's own message is sent even if the agent refuses the check's, and its answer is judged too.
//
// Requirements: P10.
func TestFrameworks_CheckOwnMessage(t *testing.T) {
	t.Parallel()
	s := newEchoSale(t, new(a2aserver.Echo))
	s.url = a2aserver.StartReplay(t, "0.3").URL
	s.connect(t, client.Tool{}, "")

	for message, want := range map[string]string{"agentscope-call": lampPrice, "unknown-marks": "Let me see. " + lampPrice} {
		report := result(s.seller.seller.CheckToolWith(t.Context(), "tool.shop", client.ToolCheckOptions{Message: message}))(t)

		last := report.Steps[len(report.Steps)-1]
		warns := strings.Contains(jsonOf(t, report.Findings), "channel")
		if last.Message != message || last.Answer != want || warns != (want != lampPrice) {
			t.Errorf("%s: got %s, want the answer %q, and a warning only of unknown marks", message, jsonOf(t, report), want)
		}
	}
}
