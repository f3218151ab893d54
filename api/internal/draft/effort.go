package draft

// EffortOf returns the reasoning effort that corresponds to a budget of thinking tokens.
func EffortOf(budget int64) string {
	switch {
	case budget < 8192:
		return "low"
	case budget < 16384:
		return "medium"
	}
	return "high"
}
