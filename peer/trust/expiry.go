package trust

import "time"

// Expiry returns the end of a lifetime that begins now, rounded down to a second. A positive
// lifetime keeps at least one second, so that it hasn't ended by the time it is committed.
func Expiry(now time.Time, lifetime time.Duration) time.Time {
	if lifetime > 0 {
		lifetime = max(lifetime, 2*time.Second)
	}
	return now.Add(lifetime).UTC().Truncate(time.Second)
}
