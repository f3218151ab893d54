// Package duration parses the durations that people type.
package duration

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

var withDays = regexp.MustCompile(`^([-+]?)([0-9.]+)d([0-9.].*)?$`)

// Parse is time.ParseDuration with a leading number of days of 24 hours, as in 30d, 1.5d or 1d12h.
func Parse(text string) (time.Duration, error) {
	m := withDays.FindStringSubmatch(text)
	if m == nil {
		return time.ParseDuration(text)
	}
	// ParseDuration adds up repeated units exactly, and detects overflow.
	d, err := time.ParseDuration(m[1] + strings.Repeat(m[2]+"h", 24) + m[3])
	if err != nil {
		return 0, fmt.Errorf("time: invalid duration %q", text)
	}
	return d, nil
}
