package console

import (
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// startOfDay returns the beginning of the UTC day in a date field, or the zero time if that is empty.
func startOfDay(field, label, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}

	start, err := time.Parse(time.DateOnly, text)
	if err != nil {
		return start, fault.Invalid(field, "%s must be a date such as 2026-01-31.", label)
	}
	return start, nil
}

// endOfDay is like startOfDay, for the beginning of the next day.
func endOfDay(field, label, text string) (time.Time, error) {
	start, err := startOfDay(field, label, text)
	if err != nil || start.IsZero() {
		return start, err
	}
	return start.Add(day), nil
}
