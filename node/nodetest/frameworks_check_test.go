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
		s.connect(t, client.Tool{SendCaller: c.sendCaller}, `,"failed_is_crash":true,"per_call_usd":1`+c.options)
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
		if want := []string{"failed_is_crash"}; !slices.Equal(report.Recommended, want) {
			t.Errorf("%s: got the settings %q, want %q", tasks, report.Recommended, want)
		}
	}

	for options, buyerReads := range map[string]bool{"": true, `,"failed_is_crash":true`: false} {
		steps := check("unknown-exception", options).Steps
		if len(steps) != 1 || steps[0].Error == nil {
			t.Fatalf("got the steps %s, want one error", jsonOf(t, steps))
		}
		if e := steps[0].Error; !sellersSecrets.MatchString(e.Message) || (e.ForBuyer != "") != buyerReads {
			t.Errorf("got the error %+v, want the exception, and for the buyer too: %v", e, buyerReads)
		}
	}
}
