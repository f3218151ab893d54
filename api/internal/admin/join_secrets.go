package admin

import (
	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/api/internal/request"
	"github.com/nexixai/agentos/peer/cluster"
)

// CreateJoinSecret creates a join secret; its text is only returned once.
func (h Handler) CreateJoinSecret() error {
	var in struct {
		Nodes []string `json:"nodes"`
	}
	if err := h.DecodeBody(&in); err != nil {
		return err
	}
	s, replayed, index, err := h.services.Cluster.CreateSecret(h.Context(), h.Actor(), in.Nodes)
	return h.Result(index, err, h.Posted(replayed), reply.Of("join_secret", s))
}

// ListJoinSecrets lists the secrets without their texts.
func (h Handler) ListJoinSecrets() error {
	return request.ListAll(h.Call, "join_secrets", h.services.Cluster.Secrets,
		func(s cluster.Secret) string { return s.ID })
}

// RevokeJoinSecret revokes a join secret, so that no further node can join with it.
func (h Handler) RevokeJoinSecret() error {
	return h.DeleteOne("secret_id", h.services.Cluster.RevokeSecret)
}
