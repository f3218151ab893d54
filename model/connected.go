package model

// Connected are the backends that an operator has connected to a running node. It is never modified: a change makes a new one.
type Connected struct {
	// Backends are in the order in which they were connected, which is the order in which they serve a tier that isn't in Tiers.
	Backends []ConnectedBackend
	// Tiers lists the models that serve a tier ("backend/model"), in the order in which they are tried, as far as the operator has
	// decided it.
	Tiers map[string][]string
	// Canaries are those of the tiers that have one.
	Canaries map[string]*Canary
}

// ConnectedBackend is a connected backend.
type ConnectedBackend struct {
	// Provider calls the backend. As long as it is the same value, what is known about its models is kept.
	Provider Provider
	// Complete returns the models that a provider has listed together with what the operator and public lists know about them. It gets
	// nil as long as the provider has listed none. Its first models of each capability serve the tiers for which nothing else is
	// decided. A nil function changes nothing.
	Complete func([]Info) []Info
}

func (c ConnectedBackend) complete(models []Info) []Info {
	if c.Complete == nil {
		return models
	}
	return c.Complete(models)
}
