package schedule

import (
	"context"
	"fmt"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// wasDisabled is the stored reason of a schedule that was paused because its tenant was disabled.
// Stored schedules are recognised by it, so it must not change.
const wasDisabled = "The tenant was disabled when a run was due."

// pauseReason returns the reason to store for the message of a refusal. It has to stay true after the
// tenant is enabled again.
func pauseReason(message string) string {
	if fault.IsTenantDisabled(message) {
		return wasDisabled
	}
	return message
}

// PausedByPerson reports whether somebody has asked for the schedule's pause.
func (s *Schedule) PausedByPerson() bool { return s.Status == Paused && s.PausedBecause == "" }

// PausedByDisabling reports whether a schedule's PausedBecause says that its tenant was disabled.
func PausedByDisabling(reason string) bool { return pauseReason(reason) == wasDisabled }

// DisabledWarnings names the schedules and triggers that were paused because their tenant was
// disabled. Enabling the tenant doesn't resume them.
func (s *Service) DisabledWarnings(ctx context.Context, read storage.Read, tenantID string) (warnings []string) {
	for cursor := ""; ; {
		page, next, _, err := s.records.List(ctx, read, tenantID, cursor, 0)
		if err != nil {
			return append(warnings, "Failed to check for schedules that were paused while the tenant was disabled; "+
				"'agentos schedules list' shows them.")
		}

		for i := range page {
			if v := &page[i]; PausedByDisabling(v.PausedBecause) {
				warnings = append(warnings, v.resumeAdvice())
			}
		}

		if next == "" {
			return warnings
		}
		cursor = next
	}
}

func (s *Schedule) resumeAdvice() string {
	noun := "schedule"
	if s.Event != nil {
		noun = "trigger"
	}

	return fmt.Sprintf("The %s %s was paused while the tenant was disabled. "+
		"Resume it with a key of the tenant: 'agentos schedules resume %s --tenant %s'.", noun, s.ID, s.ID, s.TenantID)
}
