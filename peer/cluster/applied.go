package cluster

import "context"

// LeastApplied asks the members for the last log entry that all of them have applied. It returns 0 if
// one doesn't respond.
func (m *Membership) LeastApplied(ctx context.Context) uint64 {
	answers := m.probeAll(ctx, describeTimeout)
	least := m.o.Status().Applied

	for _, server := range m.o.Log.Configuration() {
		st := answers.of(server.ID)
		if st == nil {
			return 0
		}
		least = min(least, st.Applied)
	}
	return least
}
