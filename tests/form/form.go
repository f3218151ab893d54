// Package form tells a test whether to run its short or its long form. `make faults` runs the long
// form of every package that imports this one; all other targets run the short form.
package form

import (
	"os"
	"runtime/debug"
	"slices"
	"testing"
)

// Long reports whether the long form is asked for (AGENTOS_FAULTS=full).
func Long() bool { return os.Getenv("AGENTOS_FAULTS") == "full" }

// Pick returns the value for the form that is asked for, such as a number of cases or a size.
func Pick[T any](short, long T) T {
	if Long() {
		return long
	}
	return short
}

// RequireLong skips a test that has only a long form, so that the report lists it as not tested.
// Such a test must not return early instead, because it would then pass without any check.
func RequireLong(tb testing.TB) {
	tb.Helper()
	if !Long() {
		tb.Skip("needs the long form, which make faults runs")
	}
}

// RequireLongUnless is RequireLong for the cases of a table that the short form can do without.
func RequireLongUnless(tb testing.TB, inShortForm bool) {
	tb.Helper()
	if !inShortForm {
		RequireLong(tb)
	}
}

// RequireMutants skips a test that builds bugs into the product, except in `make faults PART=mutants`.
// That part finds its tests by this call, which must be in the test's own function.
func RequireMutants(tb testing.TB) {
	tb.Helper()
	if !Long() || os.Getenv("AGENTOS_TEST_MUTANTS") == "" {
		tb.Skip("builds bugs into the product, which make faults PART=mutants does")
	}
}

// RaceDetector reports whether the test was built with the race detector.
func RaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}

// RequireReliablePools skips a test of allocations under the race detector, with which a sync.Pool
// drops objects at random.
func RequireReliablePools(tb testing.TB) {
	tb.Helper()
	if RaceDetector() {
		tb.Skip("measures allocations, which the race detector changes")
	}
}

// ParallelIfShort runs the short form of a test in parallel with others. The long form then has the
// machine to itself, because `make faults` runs one suite at a time.
func ParallelIfShort(t *testing.T) {
	if !Long() {
		t.Parallel()
	}
}
