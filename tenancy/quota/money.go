package quota

import (
	"strconv"

	"github.com/nexixai/agentos/internal/fault"
)

// MaxUSD is the largest amount that a limit on runs or a grant's budget may have.
const MaxUSD = 1_000_000

// ValidateUSD refuses an amount that is negative or above MaxUSD.
func ValidateUSD(field string, usd float64) error {
	if !(usd >= 0 && usd <= MaxUSD) {
		return fault.Invalid(field, "An amount must be 0 to %d USD.", MaxUSD)
	}
	return nil
}

// FormatUSD formats nano-dollars as dollars, without an exponent.
func FormatUSD(nusd int64) string { return strconv.FormatFloat(USD(nusd), 'f', -1, 64) }
