package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/nexixai/agentos/internal/retry"
)

// commitNotifier tells followers that an entry is committed. Otherwise they would learn it only with the next entry or after raft's
// CommitTimeout, because heartbeats don't carry the commit index. When a group is committed and the queue is empty, the leader sends
// each follower one empty AppendEntries request with the new commit index. It uses the term of its leadership and refers only to that
// term's entries, because the current term at the time of sending may belong to another leader. A lost notification costs one
// CommitTimeout.
//
// There is one worker for each other member, which starts with the first notification. They end with the leadership, but nobody waits
// for them: one may hang in an RPC to an unreachable member. Only the leadership's goroutine calls notify.
type commitNotifier struct {
	s       *Store
	ctx     context.Context // of the leadership
	term    uint64
	index   uint64 // of the latest notification
	workers map[raft.ServerID]*notifyWorker
}

type notifyWorker struct {
	address atomic.Value  // raft.ServerAddress
	index   atomic.Uint64 // latest commit index to send
	wake    chan struct{} // capacity 1
}

// A member that does not accept a notification may still have to receive the entry, lag far behind, or be unreachable: it is retried
// after notifyRetry, then with exponential backoff up to notifyRetryMax.
const notifyRetry, notifyRetryMax = 2 * time.Millisecond, 250 * time.Millisecond

func newCommitNotifier(ctx context.Context, s *Store, term uint64) *commitNotifier {
	return &commitNotifier{s: s, ctx: ctx, term: term, workers: make(map[raft.ServerID]*notifyWorker)}
}

// notify tells the followers that index is committed, unless they have been told.
func (n *commitNotifier) notify(index uint64) {
	if index <= n.index {
		return
	}
	n.index = index

	for _, server := range n.s.servers() {
		if server.ID == raft.ServerID(n.s.o.ServerID) {
			continue
		}
		w := n.workers[server.ID]
		if w == nil {
			w = &notifyWorker{wake: make(chan struct{}, 1)}
			n.workers[server.ID] = w
			n.s.background.Go(func() { n.run(server.ID, w) })
		}
		w.address.Store(server.Address)
		w.index.Store(index)
		retry.Signal(w.wake)
	}
}

func (n *commitNotifier) run(id raft.ServerID, w *notifyWorker) {
	for {
		select {
		case <-w.wake:
		case <-n.ctx.Done():
			return
		}
		for try := 0; ; try++ {
			index := w.index.Load()
			to := raft.Server{ID: id, Address: w.address.Load().(raft.ServerAddress)}
			if n.s.emptyAppend(to, n.term, &raft.AppendEntriesRequest{PrevLogEntry: index, PrevLogTerm: n.term, LeaderCommitIndex: index}) {
				break
			}
			if n.s.addressOf(id) == "" { // it was removed
				break
			}
			if !retry.Wait(n.ctx, nil, retry.Backoff(notifyRetry, notifyRetryMax, try)) {
				return
			}
		}
	}
}

// emptyAppend sends req, which has no entries, in term, and reports whether the member accepted it.
func (s *Store) emptyAppend(to raft.Server, term uint64, req *raft.AppendEntriesRequest) bool {
	self := s.trans.EncodePeer(raft.ServerID(s.o.ServerID), s.trans.LocalAddr())
	req.RPCHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(s.o.ServerID), Addr: self}
	req.Term = term

	send := s.trans.AppendEntries
	if tracked, ok := s.trans.(trackedTransport); ok {
		send = tracked.appendOnce // the callers decide about another attempt
	}

	var resp raft.AppendEntriesResponse
	err := send(to.ID, to.Address, req, &resp)
	return err == nil && resp.Success
}

// firstToRespond probes servers and returns the first that responds within an election timeout; ok is false if none does. The probe
// passes through a member's main loop, unlike a heartbeat, to which even a member with a hanging disk responds.
func (s *Store) firstToRespond(ctx context.Context, term uint64, servers []raft.Server) (first raft.Server, ok bool) {
	responded := make(chan raft.Server, len(servers))
	for _, server := range servers {
		go func() { // ends with the RPC, at the latest when the transport is closed
			if s.emptyAppend(server, term, &raft.AppendEntriesRequest{LeaderCommitIndex: 1}) {
				responded <- server
			}
		}()
	}
	t := time.NewTimer(s.o.timeouts().election)
	defer t.Stop()
	select {
	case first = <-responded:
		return first, true
	case <-t.C:
	case <-ctx.Done():
	}
	return first, false
}
