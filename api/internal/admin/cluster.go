package admin

import (
	"io"
	"net/http"
	"strconv"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/registry"
)

// GetCluster responds with the state of the cluster's members. It works without a leader.
func (h Handler) GetCluster() error {
	if _, err := h.ReadOptions(); err != nil {
		return err
	}
	brief, err := h.Flag("brief")
	if err != nil {
		return err
	}

	d := h.services.Cluster.Describe(h.Context(), brief)
	if !brief {
		d.Warnings = append(d.Warnings, h.clusterFaults()...)
	}
	return h.Result(0, nil, http.StatusOK, reply.Of("cluster", d))
}

// replyCluster responds with the state of the cluster after a change.
func (h Handler) replyCluster(replayed bool, index uint64, err error) error {
	if err != nil {
		return err
	}
	return h.Result(index, nil, h.Replayed(replayed),
		reply.Of("cluster", h.services.Cluster.Describe(h.Context(), false)))
}

// CreateJoinToken creates a token that lets nodes join. The token is only returned once.
func (h Handler) CreateJoinToken() error {
	var in struct {
		TTLSeconds int64 `json:"ttl_seconds"`
		Uses       int   `json:"uses"`
	}
	if err := h.DecodeOptionalBody(&in); err != nil {
		return err
	}
	ttl, err := request.Seconds("ttl_seconds", in.TTLSeconds)
	if err != nil {
		return err
	}
	if in.Uses < 0 {
		return fault.Invalid("uses", "The field \"uses\" must be between 1 and 1000.")
	}
	tok, replayed, index, err := h.services.Cluster.CreateToken(h.Context(), h.Actor(), ttl, in.Uses)
	return h.Result(index, err, h.Posted(replayed), reply.Of("join_token", tok))
}

// TransferLeader asks the leader to transfer leadership.
func (h Handler) TransferLeader() error {
	var in struct {
		StackID string `json:"stack_id"`
	}
	if err := h.DecodeOptionalBody(&in); err != nil {
		return err
	}
	if in.StackID != "" {
		if err := request.ValidID("stack_id", in.StackID); err != nil {
			return err
		}
	}
	return h.replyCluster(h.services.Cluster.Transfer(h.Context(), h.Actor(), in.StackID))
}

// RotateGossip replaces the key of the members' gossip.
func (h Handler) RotateGossip() error {
	replayed, err := h.services.Cluster.RotateGossip(h.Context(), h.Actor())
	return h.replyCluster(replayed, 0, err)
}

// RotateCA replaces the organisation's CA. Members and peers follow in the background.
func (h Handler) RotateCA() error {
	var in struct {
		Force bool `json:"force"`
	}
	if err := h.DecodeOptionalBody(&in); err != nil {
		return err
	}
	return h.replyCluster(h.services.Cluster.RotateCA(h.Context(), h.Actor(), in.Force))
}

// RetireCA ends the trust in the former CA, whether all members and peers have followed or not.
func (h Handler) RetireCA() error {
	return h.replyCluster(h.services.Cluster.RetireCA(h.Context(), h.Actor()))
}

// FinalizeUpgrade raises the store's version, which ends the way back to the members' earlier release.
func (h Handler) FinalizeUpgrade() error {
	return h.replyCluster(h.services.Cluster.Finalize(h.Context(), h.Actor()))
}

// StreamBackup streams a copy of the store. A truncated response has fewer bytes than its
// Content-Length says. Only one copy can be in progress at a time, including the copies for lagging
// members, so a client that stops reading is disconnected.
func (h Handler) StreamBackup() error {
	var request backup.Request
	if allowed, err := h.Flag("allow_incomplete"); err != nil {
		return err
	} else if allowed {
		request.Incomplete = func(*backup.Missing) error { return nil } // the stream names the files
	}
	b, err := h.services.Cluster.Backup(h.Context(), h.Actor(), request)
	if err != nil {
		return err
	}
	defer b.Close()
	h.Index = b.Index
	h.SetStandardHeaders()
	header := h.Writer.Header()
	header.Set("Content-Type", "application/x-tar")
	header.Set("Content-Length", strconv.FormatInt(b.Size, 10))
	h.Wrote, h.Status = true, http.StatusOK
	h.Writer.WriteHeader(http.StatusOK)
	_, err = io.Copy(h.NewStreamWriter(), b)
	return err
}

// SetMember returns a handler that sets a member's state.
func SetMember(state registry.MemberState) func(Handler) error {
	return func(h Handler) error {
		stackID, err := h.PathID("stack_id")
		if err != nil {
			return err
		}
		m, replayed, index, err := h.services.Cluster.SetState(h.Context(), h.Actor(), stackID, state)
		h.Replayed(replayed)
		if state == registry.Removed {
			return h.NoContent(index, err)
		}
		return h.Result(index, err, http.StatusOK, reply.Of("member", m))
	}
}
