package draft

import "github.com/nexixai/agentos/internal/strictjson"

const maxPenalty = 2

// Penalty reads a frequency or presence penalty. It returns nil for 0, which clients send unasked.
func Penalty(o *strictjson.Object, member string) (n *float64) {
	if o.Into(member, &n); n == nil || *n == 0 {
		return nil
	}
	if *n < -maxPenalty || *n > maxPenalty {
		o.Fail(member, "%s must be a number from -%d to %[2]d.", member, maxPenalty)
	}
	return n
}
