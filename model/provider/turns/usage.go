package turns

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"

	"github.com/nexixai/agentos/model"
)

// maxTokens is more than any call can use.
const maxTokens = 1 << 40

// maxUsage is the size of the largest usage object that is read, in bytes.
const maxUsage = 64 << 10

// Count is a token count as servers write it: 12, 12.0, 1.2e1 or "12". Any other value is 0.
type Count int64

// UnmarshalJSON implements json.Unmarshaler. It never fails.
func (c *Count) UnmarshalJSON(raw []byte) error {
	n, _ := strconv.ParseFloat(strings.Trim(string(raw), `"`), 64)
	*c = Count(wholeCount(n))
	return nil
}

func wholeCount(n float64) int64 {
	if n > 0 && n < maxTokens {
		return int64(math.Ceil(n))
	}
	return 0
}

// DecodeUsage decodes a server's usage object into a struct with integer counts. It reads counts as
// Count does and skips members of other types, because odd usage must not cost the caller an answer.
func DecodeUsage(raw []byte, usage any) {
	if len(raw) > maxUsage || json.Unmarshal(raw, usage) == nil {
		return
	}
	var value any
	_ = json.Unmarshal(raw, &value) // a number that is out of range becomes null
	if normalized, err := json.Marshal(withWholeCounts(value)); err == nil {
		_ = json.Unmarshal(normalized, usage) // it decodes all members that have the right type
	}
}

// withWholeCounts replaces the numbers and numeric strings in a JSON value with integers.
func withWholeCounts(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for name := range v {
			v[name] = withWholeCounts(v[name])
		}
	case []any:
		for i := range v {
			v[i] = withWholeCounts(v[i])
		}
	case float64:
		return wholeCount(v)
	case string:
		if n, err := strconv.ParseFloat(v, 64); err == nil {
			return wholeCount(n)
		}
	}
	return value
}

// Plausible returns u, or nil if it can't be the usage of a call; the gateway then counts the tokens
// itself.
func Plausible(u *model.Usage) *model.Usage {
	if u == nil || u.InputTokens <= 0 || max(u.InputTokens, u.OutputTokens) >= maxTokens {
		return nil
	}
	return u
}
