package replica

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// reportStallAfter is how long a copy stands still before its progress says so.
const reportStallAfter = 10 * time.Second

// CopyProgress describes the copy of the state that the leader sends to a member.
type CopyProgress struct {
	SentBytes  int64 `json:"sent_bytes"`
	TotalBytes int64 `json:"total_bytes"`
	// Problem says why the copy doesn't proceed, if it doesn't. The leader keeps trying.
	Problem string `json:"problem,omitempty"`
}

// stateCopy is one attempt to send the state. It is safe for concurrent use, and a nil *stateCopy
// stands for no attempt.
type stateCopy struct {
	archive io.Reader
	index   uint64 // last entry that the state contains
	total   int64

	mu    sync.Mutex
	sent  int64
	moved time.Time // when sent last increased
	err   error     // why the attempt was aborted or has failed
	// previous is why the attempt before has failed. It is reported until this one has sent something.
	previous error
}

// Read implements io.Reader.
func (c *stateCopy) Read(p []byte) (int, error) {
	n, err := c.archive.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent, c.moved, c.previous = c.sent+int64(n), time.Now(), nil
	return n, cmp.Or(c.err, err)
}

// failure returns why the attempt was aborted or has failed, or nil.
func (c *stateCopy) failure() error {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

func (c *stateCopy) active() bool { return c != nil && c.failure() == nil }

// abort ends the attempt with err, unless it has ended already.
func (c *stateCopy) abort(err error) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.err = cmp.Or(c.err, err)
}

func (c *stateCopy) progress() *CopyProgress {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p := &CopyProgress{SentBytes: c.sent, TotalBytes: c.total}
	if err := cmp.Or(c.err, c.previous); err != nil {
		p.Problem = err.Error()
	} else if idle := time.Since(c.moved); idle > reportStallAfter {
		p.Problem = fmt.Sprintf("the member has accepted no data for %v", idle.Truncate(time.Second))
	}
	return p
}

// InstallSnapshot implements raft.Transport. From now on, the log after the copied state is retained.
func (t trackedTransport) InstallSnapshot(
	id raft.ServerID, target raft.ServerAddress,
	req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	c := &stateCopy{archive: data, index: req.LastLogIndex, total: req.Size, moved: time.Now()}
	t.update(id, req.Term, func(f *follower, _ uint64) {
		c.previous = f.copy.failure()
		f.copy, f.match, f.located = c, c.index, true
		f.stored = 0
	})
	err := t.s.checkMemberRoom(string(id), req.Size)
	if err == nil {
		err = t.s.checkLogAfter(c.index)
	}
	if err == nil {
		err = t.networkTransport.InstallSnapshot(id, target, req, resp, c)
	}
	if err != nil || !resp.Success {
		c.abort(cmp.Or(err, errors.New("the member rejected the snapshot")))
		t.update(id, req.Term, func(f *follower, _ uint64) { f.match, f.catchingUp = 0, false })
		return err
	}
	t.update(id, req.Term, func(f *follower, _ uint64) {
		f.copy, f.catchingUp, f.failing = nil, true, time.Time{}
	})
	c.abort(errors.New("snapshot transfer aborted: the Raft term has changed")) // the record of a later term may still refer to c
	t.s.log.Info("sent snapshot to member", zap.String("server_id", string(id)), zap.Int64("bytes", req.Size))
	return nil
}

// checkMemberRoom fails if a member has no space for a copy. The member itself could refuse the copy only
// after all of it had been sent.
func (s *Store) checkMemberRoom(id string, size int64) error {
	if s.o.Room == nil {
		return nil
	}
	if room, known := s.o.Room(id); known && room < size {
		return fmt.Errorf("can't send the snapshot: the receiving node needs %d MiB more free disk space", (size-room)>>20+1)
	}
	return nil
}

// checkLogAfter fails if the log was truncated beyond index while a copy of that state was prepared.
// The member would install the copy, only to need another one.
func (s *Store) checkLogAfter(index uint64) error {
	if first, _ := s.logs.FirstIndex(); first > index+1 {
		return errors.New("snapshot transfer aborted: the Raft log was truncated while the snapshot was prepared")
	}
	return nil
}
