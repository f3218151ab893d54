package pairing

import (
	"context"

	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Reattach makes clusterID the other side's cluster, and keeps everything else of the peering.
// Unless unseen is set, the other side must have shown that id to this node.
func (s *Service) Reattach(ctx context.Context, by tenancy.Actor, peeringID, clusterID string, unseen bool) (
	p *registry.Peering, replayed bool, index uint64, err error,
) {
	if err := feature.Reattachment.Check(ctx, s.o.Store, storage.Read{}); err != nil { // an earlier leader lacks the command
		return nil, false, 0, err
	}
	a := registry.Reattachment{
		ID: id.New(id.Command), PeeringID: peeringID, ClusterID: clusterID, By: by.ForPlatform(),
		Request: registry.NewRequest(by, peeringID, " ", clusterID, " ", unseen), Unseen: unseen,
	}
	if s.o.SeenClusters != nil && s.o.Detachment != nil {
		a.Seen, a.Detached = s.o.SeenClusters(peeringID), s.o.Detachment(peeringID).Reason != ""
	}
	done, index, err := s.o.Commands.Reattach.Do(ctx, s.o.Store, id.New(id.Command), a)
	if err != nil {
		return nil, false, 0, err
	}
	return withoutBundle(done.Peering), done.ID != a.ID, index, nil
}

// described returns a peering as operators read it, with what this node knows about its clusters.
func (s *Service) described(p registry.Peering) *registry.Peering {
	if s.o.Detachment != nil {
		p.Detached = s.o.Detachment(p.ID).String()
	}
	return withoutBundle(p)
}
