package agent

import (
	"slices"
	"time"
	_ "time/tzdata" // for machines without zone files, such as the container image

	"github.com/nexixai/agentos/internal/fault"
)

// maxTemperature is the highest temperature that any vendor accepts.
const maxTemperature = 2

// validateParameters checks what an agent sets for its model calls.
func (a *Agent) validateParameters() error {
	efforts := []string{"", "none", "minimal", "low", "medium", "high", "xhigh", "max"}
	switch {
	case a.Temperature != nil && !(*a.Temperature >= 0 && *a.Temperature <= maxTemperature):
		return fault.Invalid("agent.temperature", "A temperature is a number from 0 to %d.", maxTemperature)
	case !slices.Contains(efforts, a.ReasoningEffort):
		return fault.Invalid("agent.reasoning_effort",
			"A reasoning effort must be none, minimal, low, medium, high, xhigh or max.")
	}
	_, err := a.Location()
	return err
}

// hasParameters reports whether the agent sets anything for its model calls.
func (a *Agent) hasParameters() bool {
	return a.Temperature != nil || a.ReasoningEffort != "" || a.Timezone != ""
}

// Location returns the agent's time zone, or nil if its model isn't told the date.
func (a *Agent) Location() (*time.Location, error) {
	if a.Timezone == "" {
		return nil, nil
	}
	// A zone's name begins with a capital. Other files among a machine's zones, such as "localtime",
	// differ between members, as "Local" does.
	if first := a.Timezone[0]; first >= 'A' && first <= 'Z' && a.Timezone != "Local" {
		if zone, err := time.LoadLocation(a.Timezone); err == nil {
			return zone, nil
		}
	}
	return nil, fault.Invalid("agent.timezone", "%.100q is no time zone; name one such as Europe/Berlin, or UTC.", a.Timezone)
}
