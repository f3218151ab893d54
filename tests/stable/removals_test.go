package stable_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/stable"
)

// sampleChangelog has apostrophes in place of backticks.
const sampleChangelog = `# Changelog

## Unreleased

### Removed names

The text names 'agentos_in_text'.

| after | former name | successor |
|---|---|---|
| 'agentos' | 'context' | 'contexts' |
| every group | 'show' | 'get' |
| 'offers' | 'add', 'create' | 'put' |

| former name | successor |
|---|---|
| 'agentos_run_count' | 'agentos_runs_total' |
| 'run.hold', 'api/client: Old' | none |

### New

| 'agentos_in_other_table' | new |

## Preview 1

### Removed names

| 'agentos_in_other_release' | none |
`

// A removal passes only if the section "Unreleased" names it as removed.
func TestRemovals_Unnamed(t *testing.T) {
	named := []string{
		"agentos context", "agentos context list --all", "agentos cluster secret show", "agentos runs show --all",
		"agentos offers add --to", "agentos offers create", "agentos_run_count", "run.hold", "run.hold args.id: string",
		"api/client: Old func() error",
	}
	unnamed := []string{
		"agentos contexts", "agentos runs context", "agentos runs get", "agentos runs get --show", "agentos runs show-all",
		"agentos offers", "agentos offers put", "agentos files add", "agentos_run_count_total", "agentos_runs_total",
		"run.hold.all", "api/client: Older func() error", "agentos_in_text", "agentos_in_other_table",
		"agentos_in_other_release",
	}
	kept := []string{"agentos runs list"}
	released := slices.Concat(named, unnamed, kept)
	changelog := strings.ReplaceAll(sampleChangelog, "'", "`")

	if got := stable.ParseRemovals(changelog).Unnamed(released, kept); !slices.Equal(got, unnamed) {
		t.Errorf("got %q, want %q", got, unnamed)
	}

	afterRelease := strings.Replace(changelog, "Unreleased", "Preview 2", 1)
	want := slices.Concat(named, unnamed)
	if got := stable.ParseRemovals(afterRelease).Unnamed(released, kept); !slices.Equal(got, want) {
		t.Errorf("after the release: got %q, want %q", got, want)
	}
}
