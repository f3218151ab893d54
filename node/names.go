package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/dial"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/truncate"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/registry"
)

// resolveInterval is how often the names of all members are resolved in advance.
const resolveInterval = 5 * time.Second

// openResolver creates the resolver for the names of members and peers.
func (n *Node) openResolver() {
	n.cluster.resolver = dial.NewResolver(dial.ResolverOptions{})
	n.down.close("name lookups", n.cluster.resolver.Close)
}

// dial returns the function that opens all connections to members and peers.
func (n *Node) dial() cluster.Dial {
	if n.o.Network != nil {
		return n.o.Network.DialContext
	}
	return n.cluster.resolver.DialContext
}

// lookup returns the function that resolves the names of members, or nil if Options.Network does.
func (n *Node) lookup() dial.LookupFunc {
	if n.o.Network != nil {
		return nil
	}
	return n.cluster.resolver.LookupHost
}

// resolveMembers keeps the addresses of all members at hand until the node stops. A follower rarely
// dials another follower, but must reach it at once in an election.
func (n *Node) resolveMembers(members *registry.MemberCache) {
	if n.o.Network != nil {
		return
	}

	n.down.background("names of members", func(ctx context.Context) {
		for pause := time.Duration(0); retry.Wait(ctx, nil, pause); pause = resolveInterval {
			for _, m := range members.Members() {
				if m.State != registry.Removed && m.StackID != n.dir.id.StackID {
					n.cluster.resolver.Prefetch(m.ClusterAddr)
				}
			}
		}
	})
}

// nameWarnings reports the names that this node couldn't reach after a restart.
func (n *Node) nameWarnings() []string {
	stale := n.cluster.resolver.Stale()
	if len(stale) == 0 {
		return nil
	}

	return []string{fmt.Sprintf("%s can't resolve %s, and uses the last known addresses. Check the name servers before "+
		"you restart it, because a restart discards those addresses.",
		n.dir.id.StackID, truncate.WithEllipsis(strings.Join(stale, ", "), 300))}
}
