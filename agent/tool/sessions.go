package tool

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"sync"
	"time"

	"github.com/nexixai/agentos/internal/mcp"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// maxSessions limits the sessions with servers that a node keeps.
	maxSessions = 1024
	// sweepInterval is how often a node that has sessions looks for runs that have ended.
	sweepInterval = time.Second
)

// ServerRuns keeps what calls of MCP servers leave with their runs. Its methods are those of service.Service.
type ServerRuns interface {
	ToolSession(ctx context.Context, tenantID, runID, toolID string) (json.RawMessage, error)
	SaveToolSession(ctx context.Context, tenantID, runID, toolID string, session json.RawMessage) error
	EndedRuns(ctx context.Context, tenantID string, runIDs []string) ([]string, error)
	SaveToolImages(ctx context.Context, by tenancy.Actor, runID string, images [][]byte) []model.File
}

// storedSession is what other nodes learn of a run's session.
type storedSession struct {
	mcp.State
	// Target identifies the address and credentials with which the session was opened. With others, it is not continued.
	Target string `json:"target"`
}

// targetOf returns a digest of the members of a config that say how its server is reached.
func targetOf(c ServerConfig) string {
	c.TimeoutMS, c.Tools = 0, nil
	raw, _ := json.Marshal(c) // it was decoded from JSON
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:16])
}

// source returns the key of the session for a call, and how that session is opened.
func (k *Server) source(in *Invocation, target string, o mcp.Options) (mcp.Key, mcp.Source) {
	tenantID, toolID := in.Auth.TenantID, in.Tool.Server
	key := mcp.Key{TenantID: tenantID, RunID: in.RunID, Server: toolID + "/" + target}
	source := mcp.Source{Connect: func(ctx context.Context) (*mcp.Session, error) { return mcp.Connect(ctx, o) }}
	if k.o.Runs == nil {
		return key, source
	}
	source.Resume = func(state mcp.State) *mcp.Session { return mcp.Resume(o, state) }
	source.Load = func(ctx context.Context) (mcp.State, error) {
		var stored storedSession
		raw, err := k.o.Runs().ToolSession(ctx, tenantID, in.RunID, toolID)
		if err == nil && raw != nil {
			err = json.Unmarshal(raw, &stored)
		}
		if stored.State != (mcp.State{}) && stored.Target != target {
			return mcp.State{Connection: stored.Target}, err // a session that can't be resumed
		}
		return stored.State, err
	}
	source.Save = func(ctx context.Context, state mcp.State) error {
		raw, _ := json.Marshal(storedSession{State: state, Target: target}) // strings always encode
		return k.o.Runs().SaveToolSession(ctx, tenantID, in.RunID, toolID, raw)
	}
	return key, source
}

// sweeper ends the sessions of runs that have ended, at whatever node. It runs only while there are sessions.
type sweeper struct {
	pool *mcp.Pool
	runs func() ServerRuns // nil if nobody knows when runs end

	mu     sync.Mutex
	timer  *time.Timer // nil while no sweep is scheduled
	closed bool
}

// schedule makes sure that there will be a sweep.
func (s *sweeper) schedule() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer != nil || s.closed || s.runs == nil {
		return
	}
	s.timer = time.AfterFunc(sweepInterval, func() {
		s.mu.Lock()
		s.timer = nil
		s.mu.Unlock()
		if s.sweep() > 0 {
			s.schedule()
		}
	})
}

// sweep returns how many sessions are left.
func (s *sweeper) sweep() (left int) {
	ctx, cancel := context.WithTimeout(context.Background(), sweepInterval)
	defer cancel()
	keys, runIDs := s.pool.Keys(), make(map[string][]string)
	for _, key := range keys {
		runIDs[key.TenantID] = append(runIDs[key.TenantID], key.RunID)
	}
	ended := make(map[mcp.Key]bool)
	for tenantID, all := range runIDs {
		over, err := s.runs().EndedRuns(ctx, tenantID, all)
		if err != nil {
			continue // the next sweep asks again
		}
		for _, runID := range over {
			ended[mcp.Key{TenantID: tenantID, RunID: runID}] = true
		}
	}
	for _, key := range keys {
		if ended[mcp.Key{TenantID: key.TenantID, RunID: key.RunID}] {
			s.pool.End(key)
		} else {
			left++
		}
	}
	return left
}

// close ends the sessions of runs that have ended, and leaves the others to the nodes that continue their runs.
func (s *sweeper) close() {
	s.mu.Lock()
	if s.closed = true; s.timer != nil {
		s.timer.Stop()
	}
	s.mu.Unlock()
	if s.runs != nil {
		s.sweep()
	}
	s.pool.Close()
}
