package eligibility

import "sync/atomic"

// Judge decides whether its own node is excluded. The zero value is ready to use.
type Judge struct {
	current atomic.Pointer[Setup]
	// keyless are the members whose last answer was that they lack the cluster's seal key.
	keyless map[string]bool
}

// Current returns the result of the last review, or nil before the first. It is safe for concurrent use.
func (j *Judge) Current() *Setup { return j.current.Load() }

// Review compares the node's setup with those of the other members. It calls others only if the
// setup has a defect. Reviews must not run concurrently.
func (j *Judge) Review(own Setup, others func() []Member) {
	if !own.complete() {
		own.Exclusion = j.exclusion(&own, others())
	}
	j.current.Store(&own)
}

func (j *Judge) exclusion(own *Setup, others []Member) string {
	if own.SealKey != KeyMatches && j.anyMayHaveKey(others) {
		return own.keyExclusion()
	}

	var gaps []string // one for each serving member that has the backends which this one lacks
	for _, m := range others {
		if m.Setup == nil || !m.Serving || m.Setup.worseThan(own) {
			continue
		}
		if reason := own.modeExclusion(m.StackID, m.Setup); reason != "" {
			return reason
		}
		if reason := own.backendExclusion(m.StackID, m.Setup); reason != "" {
			gaps = append(gaps, reason)
		}
	}

	// A backend that only a few members can use must not take the rest out of service.
	if members := len(others) + 1; len(gaps) > members/2 {
		return gaps[0]
	}
	return ""
}

// anyMayHaveKey reports whether a member isn't known to lack the seal key. Silent members count, so
// that runs wait during their restart instead of failing here.
func (j *Judge) anyMayHaveKey(others []Member) (found bool) {
	keyless := make(map[string]bool)
	for _, m := range others {
		keyless[m.StackID] = j.keyless[m.StackID]
		if m.Setup != nil {
			keyless[m.StackID] = m.Setup.SealKey != KeyMatches
		}
		found = found || !keyless[m.StackID]
	}

	j.keyless = keyless
	return found
}
