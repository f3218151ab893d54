package reply

import (
	"strings"

	"github.com/nexixai/agentos/internal/mask"
)

// MaskedURL masks the whole query of a URL, and whatever else in the URL looks like a key.
func MaskedURL(address string) string {
	base, _, hasQuery := strings.Cut(address, "?")
	if hasQuery {
		return mask.URL(base) + "?" + mask.Asterisks
	}
	return mask.URL(base)
}
