package secret

// Listed describes a secret that only its source can replace. The description contains no secret.
type Listed struct {
	// TenantID is "" for a secret of the whole cluster.
	TenantID string `json:"tenant_id,omitempty"`
	Kind     string `json:"kind"`
	ID       string `json:"id"`
	// Count is the number of personal logins that the row stands for.
	Count int `json:"count,omitempty"`
	// Exposed says that the holder of a former seal key and a copy of the store may know the secret.
	Exposed bool `json:"exposed"`
	// Replace says how to replace the secret.
	Replace string `json:"replace"`
}

// Exposure reports whether one of the sealed values has a secret that was once encrypted with a former
// key. Nil values are ignored.
type Exposure func(sealed ...[]byte) bool
