package registry

import "encoding/json"

// memoryRight says whether a partner's runs may use private memory without the memory scopes of their
// grant. It is stored like Offer.PrivateMemory.
type memoryRight int

const (
	// memoryByGrant means that the grant's scopes alone decide.
	memoryByGrant memoryRight = iota
	// memoryIncluded means that runs need no scopes for private memory.
	memoryIncluded
	// memoryWithdrawn means that the operator has chosen the grant's memory scopes, and omitted one.
	memoryWithdrawn
	// memoryForAllAgents is memoryIncluded, also for the agents that have no offer. Only grants have it.
	memoryForAllAgents
)

// storedForAllAgents is the stored form of memoryForAllAgents.
const storedForAllAgents = `"all_agents"`

// decodeMemoryRight returns the right that a value of Offer.PrivateMemory stands for.
func decodeMemoryRight(stored *bool) memoryRight {
	switch {
	case stored == nil:
		return memoryByGrant
	case *stored:
		return memoryIncluded
	default:
		return memoryWithdrawn
	}
}

// encode returns the right as a value of Offer.PrivateMemory.
func (r memoryRight) encode() *bool {
	if r == memoryByGrant {
		return nil
	}

	return new(r != memoryWithdrawn)
}

// MarshalJSON implements json.Marshaler.
func (r memoryRight) MarshalJSON() ([]byte, error) {
	if r == memoryForAllAgents {
		return []byte(storedForAllAgents), nil
	}

	return json.Marshal(r.encode())
}

// UnmarshalJSON implements json.Unmarshaler.
func (r *memoryRight) UnmarshalJSON(data []byte) error {
	if string(data) == storedForAllAgents {
		*r = memoryForAllAgents
		return nil
	}

	var stored *bool
	if err := json.Unmarshal(data, &stored); err != nil {
		return err
	}

	*r = decodeMemoryRight(stored)
	return nil
}

func (o *Offer) memoryRight() memoryRight { return decodeMemoryRight(o.PrivateMemory) }

func (o *Offer) setMemoryRight(r memoryRight) { o.PrivateMemory = r.encode() }
