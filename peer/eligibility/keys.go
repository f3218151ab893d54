package eligibility

import "sync"

// Keys remembers what the members have last said about their seal keys. The zero value is ready to
// use, and is safe for concurrent use.
type Keys struct {
	mu   sync.Mutex
	last map[string]SealKey
}

// Update records the members' answers. It returns those that lacked the cluster's key when they last
// answered, and those that have never answered.
func (k *Keys) Update(members []Member) (lacking, unknown []string) {
	k.mu.Lock()
	defer k.mu.Unlock()

	current := make(map[string]SealKey)
	for _, m := range members {
		key := k.last[m.StackID]
		if m.Setup != nil {
			key = m.Setup.SealKey
		}
		current[m.StackID] = key

		if key == "" {
			unknown = append(unknown, m.StackID)
		} else if key != KeyMatches {
			lacking = append(lacking, m.StackID)
		}
	}

	k.last = current
	return lacking, unknown
}
