package api

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
)

// Cluster manages the membership of this node's cluster.
type Cluster interface {
	Describe(ctx context.Context, brief bool) *cluster.Description
	CreateToken(ctx context.Context, by tenancy.Actor, ttl time.Duration, uses int) (*cluster.Token, bool, uint64, error)
	Transfer(ctx context.Context, by tenancy.Actor, to string) (bool, uint64, error)
	SetState(ctx context.Context, by tenancy.Actor, stackID string, state registry.MemberState) (*registry.Member, bool, uint64, error)
	RotateGossip(ctx context.Context, by tenancy.Actor) (replayed bool, err error)
	Finalize(ctx context.Context, by tenancy.Actor) (replayed bool, index uint64, err error)
	RotateCA(ctx context.Context, by tenancy.Actor, force bool) (replayed bool, index uint64, err error)
	RetireCA(ctx context.Context, by tenancy.Actor) (replayed bool, index uint64, err error)
	Backup(ctx context.Context, by tenancy.Actor, request backup.Request) (*replica.Backup, error)
	// CreateSecret, Secrets and RevokeSecret manage the secrets with which nodes join.
	CreateSecret(ctx context.Context, by tenancy.Actor, nodes []string) (*cluster.Secret, bool, uint64, error)
	Secrets(ctx context.Context, r storage.Read) ([]cluster.Secret, uint64, error)
	RevokeSecret(ctx context.Context, by tenancy.Actor, secretID string) (uint64, error)
	// Allow and Join handle requests of unauthenticated nodes on the cluster listener.
	Allow(source string) error
	Join(ctx context.Context, source, correlationID string, body []byte) (*cluster.JoinResponse, error)
}

var _ Cluster = (*cluster.Membership)(nil)

// getCluster responds with the state of the cluster's members. It works without a leader.
func (c *call) getCluster() error {
	if _, err := c.read(); err != nil {
		return err
	}
	brief, err := c.flag("brief")
	if err != nil {
		return err
	}

	d := c.s.o.Cluster.Describe(c.ctx(), brief)
	if !brief {
		d.Warnings = append(d.Warnings, c.clusterFaults()...)
	}
	return c.result(0, nil, http.StatusOK, member{"cluster", d})
}

// replyCluster responds with the state of the cluster after a change.
func (c *call) replyCluster(replayed bool, index uint64, err error) error {
	if err != nil {
		return err
	}
	return c.result(index, nil, c.replayed(replayed), member{"cluster", c.s.o.Cluster.Describe(c.ctx(), false)})
}

// createJoinToken creates a token that lets nodes join; it is only returned once.
func (c *call) createJoinToken() error {
	var in struct {
		TTLSeconds int64 `json:"ttl_seconds"`
		Uses       int   `json:"uses"`
	}
	if err := c.optionalBody(&in); err != nil {
		return err
	}
	ttl, err := seconds("ttl_seconds", in.TTLSeconds)
	if err != nil {
		return err
	}
	if in.Uses < 0 {
		return fault.Invalid("uses", "The field \"uses\" must be between 1 and 1000.")
	}
	tok, replayed, index, err := c.s.o.Cluster.CreateToken(c.ctx(), c.actor(), ttl, in.Uses)
	return c.result(index, err, c.posted(replayed), member{"join_token", tok})
}

// transferLeader asks the leader to transfer leadership.
func (c *call) transferLeader() error {
	var in struct {
		StackID string `json:"stack_id"`
	}
	if err := c.optionalBody(&in); err != nil {
		return err
	}
	if in.StackID != "" {
		if err := validID("stack_id", in.StackID); err != nil {
			return err
		}
	}
	return c.replyCluster(c.s.o.Cluster.Transfer(c.ctx(), c.actor(), in.StackID))
}

// rotateGossip replaces the key of the members' gossip.
func (c *call) rotateGossip() error {
	replayed, err := c.s.o.Cluster.RotateGossip(c.ctx(), c.actor())
	return c.replyCluster(replayed, 0, err)
}

// rotateCA replaces the organisation's CA. Members and peers follow in the background.
func (c *call) rotateCA() error {
	var in struct {
		Force bool `json:"force"`
	}
	if err := c.optionalBody(&in); err != nil {
		return err
	}
	return c.replyCluster(c.s.o.Cluster.RotateCA(c.ctx(), c.actor(), in.Force))
}

// retireCA ends the trust in the former CA, whether all have followed or not.
func (c *call) retireCA() error {
	return c.replyCluster(c.s.o.Cluster.RetireCA(c.ctx(), c.actor()))
}

// finalizeUpgrade raises the store's version, which ends the way back to the members' earlier release.
func (c *call) finalizeUpgrade() error {
	return c.replyCluster(c.s.o.Cluster.Finalize(c.ctx(), c.actor()))
}

// streamBackup streams a copy of the store. A truncated response has fewer bytes than its Content-Length says. Only one copy can be in
// progress at a time, including those for lagging members, so a client that stops reading is disconnected.
func (c *call) streamBackup() error {
	var request backup.Request
	if allowed, err := c.flag("allow_incomplete"); err != nil {
		return err
	} else if allowed {
		request.Incomplete = func(*backup.Missing) error { return nil } // the stream names the files
	}
	b, err := c.s.o.Cluster.Backup(c.ctx(), c.actor(), request)
	if err != nil {
		return err
	}
	defer b.Close()
	c.index = b.Index
	c.outHeaders()
	h := c.w.Header()
	h.Set("Content-Type", "application/x-tar")
	h.Set("Content-Length", strconv.FormatInt(b.Size, 10))
	c.wrote, c.status = true, http.StatusOK
	c.w.WriteHeader(http.StatusOK)
	_, err = io.Copy(c.newSink(), b)
	return err
}

// setMember returns a handler that sets a member's state.
func setMember(state registry.MemberState) func(*call) error {
	return func(c *call) error {
		stackID, err := c.ident("stack_id")
		if err != nil {
			return err
		}
		m, replayed, index, err := c.s.o.Cluster.SetState(c.ctx(), c.actor(), stackID, state)
		if c.replayed(replayed); state == registry.Removed {
			return c.noContent(index, err)
		}
		return c.result(index, err, http.StatusOK, member{"member", m})
	}
}

// joinRoutes are the routes that the cluster listener serves to nodes that aren't members yet.
var joinRoutes = []Route{
	{Method: "POST", Template: cluster.JoinPath, Open: true, MaxBody: cluster.MaxJoinBody, wait: never, serve: (*call).joinCluster},
	{Method: "POST", Template: cluster.InitPath, Open: true, MaxBody: cluster.MaxJoinBody, wait: never, serve: (*call).initCluster},
	{Method: "POST", Template: cluster.SetupPath, Open: true, MaxBody: cluster.MaxJoinBody, wait: never, serve: (*call).sendSetup},
}

// JoinHandler serves the join requests of new nodes, which need no certificate.
func (s *Server) JoinHandler() http.Handler { return s.handler(s.joining) }

// joinCluster handles a node's request to become a member.
func (c *call) joinCluster() error {
	source := c.sourceIP()
	if err := c.s.joins.Allow(source); err != nil {
		return err
	}
	body, err := c.rawBody()
	if err != nil {
		return err
	}
	joined, err := c.s.joins.Join(c.ctx(), source, c.correlationID, body)
	return c.result(0, err, http.StatusOK, member{"", joined})
}
