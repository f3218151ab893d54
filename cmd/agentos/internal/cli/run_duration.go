package cli

import "time"

// RunDuration formats a duration, to a tenth of a second if it is longer than one.
func RunDuration(ms int64) string {
	d := time.Duration(ms) * time.Millisecond
	if d > time.Second {
		d = d.Round(100 * time.Millisecond)
	}
	return d.String()
}
