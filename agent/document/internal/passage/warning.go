package passage

import (
	"fmt"
	"slices"
)

// maxWarnings is the number of warnings that are kept for one file.
const maxWarnings = 20

// Warn records what the passages lack, for the file's owner. A repeated warning is recorded once.
func (s *Splitter) Warn(format string, args ...any) {
	if len(s.warnings) == maxWarnings {
		return
	}

	if warning := fmt.Sprintf(format, args...); !slices.Contains(s.warnings, warning) {
		s.warnings = append(s.warnings, warning)
	}
}

// Warnings returns all warnings, with the omissions last. It is called when the file has been read.
func (s *Splitter) Warnings() []string {
	s.warnOfOmissions()
	return s.warnings
}
