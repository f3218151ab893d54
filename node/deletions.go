package node

import (
	"context"
	"errors"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/agent/postgres"
	"github.com/nexixai/agentos/agent/run/deletion"
	"github.com/nexixai/agentos/peer/propagation"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy/drill"
)

// openDeletions opens the service that deletes runs and users' data on request.
func (n *Node) openDeletions() {
	w := &n.w
	w.deletions = deletion.New(deletion.Options{
		Store: w.store, Commands: w.commands.run.Deletion, Outbound: w.runs.Outbound, Archive: postgresArchive{n},
		Peers: propagation.Peers{
			Peerings: n.cluster.peerings, Nodes: n.federation.peers, Wire: wire{n.federation.links}, Ledger: w.ledger,
		},
		Logger: n.log.Named("deletion"),
	})
	n.down.close("deletion of runs", w.deletions.Close)
}

// postgresArchive implements deletion.Archive.
type postgresArchive struct{ n *Node }

// Exists also knows of a copy that only other members have the settings for.
func (a postgresArchive) Exists(r storage.Reader) (bool, error) {
	if !a.n.drill().Allows(drill.Feeds) {
		return false, nil
	}

	registered, err := feed.HasReceiver(r, postgresReceiver)
	return registered || a.n.w.postgres != nil, err
}

// Delete implements deletion.Archive.
func (a postgresArchive) Delete(ctx context.Context, rows deletion.Rows) error {
	if a.n.w.postgres == nil {
		return errors.New("failed to delete rows in PostgreSQL: the leader lacks --postgres-url-file")
	}
	return a.n.w.postgres.Delete(ctx, postgres.Selection(rows))
}
