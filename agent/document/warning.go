package document

import (
	"fmt"
	"slices"
)

// maxWarnings is the number of warnings that are kept for one file.
const maxWarnings = 20

// warn records what the passages lack, for the file's owner. A repeated warning is recorded once.
func (s *splitter) warn(format string, args ...any) {
	if len(s.warnings) == maxWarnings {
		return
	}

	if warning := fmt.Sprintf(format, args...); !slices.Contains(s.warnings, warning) {
		s.warnings = append(s.warnings, warning)
	}
}
