package replica

import "time"

const (
	// backlogBuffers is how much of the log may wait to be applied, in write buffers of the state.
	backlogBuffers = 8
	// backlogWait bounds the delay of one append, so that the leader's call doesn't time out.
	backlogWait = 5 * time.Second
	backlogPoll = 2 * time.Millisecond
)

// awaitBacklog delays an append while the state is far behind the log. Raft queues up to 128 batches
// of committed entries in memory, so a member that catches up could otherwise hold gigabytes. An idle
// state is not waited for: its entries are uncommitted, and only this append can change that.
func (s *Store) awaitBacklog() {
	for waited := time.Duration(0); waited < backlogWait && s.fsm.busy.Load(); waited += backlogPoll {
		if s.logs.startOfLast(backlogBuffers*s.o.MemTableBytes) <= s.position.Load().index+1 {
			return
		}
		<-time.After(backlogPoll)
	}
}
