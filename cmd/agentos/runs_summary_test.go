package main

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// TestRuns_summary: a summary is recognisable in a run's context.
func TestRuns_summary(t *testing.T) {
	for leftOut, want := range map[string]bool{`{"summarized":true}`: true, `{}`: false} {
		node := map[string]string{"GET /v1/runs/run_a/context": `{"context":{"history_dropped":2,"left_out":` + leftOut + `}}`}
		out, voice, code := told(t, node, "runs", "context", "run_a")
		if code != cli.ExitOK || strings.Contains(out, "summarised") != want {
			t.Errorf("%s:\n%s%s", leftOut, out, voice)
		}
	}
}
