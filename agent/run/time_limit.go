package run

// TimeLimit is what an origin says about a run's deadline, under the feature time_limits.
type TimeLimit struct {
	// DefaultDeadline says that the buyer hasn't chosen the deadline, so that it owes no fee there.
	DefaultDeadline bool `json:"default_deadline,omitempty"`
	// MaxTimeoutMS is the longest timeout that the origin adopts from the executor, or 0 if it adopts none.
	MaxTimeoutMS int64 `json:"max_timeout_ms,omitempty"`
}
