package node

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/safehttp"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/tenancy/drill"
)

// DrillOptions tell Restore and Recover whether the new cluster is a drill.
type DrillOptions struct {
	// Enabled creates a drill: a new cluster that expires nothing, and reaches only what Allow names.
	Enabled bool
	Allow   []string
	// End lets Restore create a real cluster from the backup of a drill.
	End bool
}

// drillState validates o.Drill, and returns the state of the new drill or nil.
func (o Options) drillState() (*drill.State, error) {
	for _, name := range o.Drill.Allow {
		if !slices.Contains(drill.Permissions(), name) {
			return nil, refuse("allow", "must be one of %s, not %q", strings.Join(drill.Permissions(), ", "), name)
		}
	}
	switch d := o.Drill; {
	case !d.Enabled && len(d.Allow) > 0:
		return nil, refuse("allow", "must be used with --drill")
	case !d.Enabled:
		return nil, nil
	case d.End:
		return nil, refuse("end-drill", "must not be used with --drill")
	}
	unwanted := func(name string) bool { return !slices.Contains(o.Drill.Allow, name) }
	return &drill.State{Allow: slices.DeleteFunc(drill.Permissions(), unwanted)}, nil
}

// drill returns the cluster's drill state, or nil. It reads the data directory's copy, because the
// store lacks the state before a renewal, and while a new member catches up.
func (n *Node) drill() *drill.State { return n.dir.id.Drill }

// runsInDrill reports whether a drill runs a leader task. It runs none that isn't classified here.
func runsInDrill(s *drill.State, task string) (runs, classified bool) {
	switch task {
	case "members", "session_expiry", "run_leases", "run_deadlines", "run_review", "tool_workers",
		"receipt_lines", "tenant_deletion", "file_bucket", "run_trends", "tool_logins", "tool_sealing",
		"backend_reviews", "rekey", "run_deletion":
		return true, true
	case "sweep", "run_retention", "audit_retention", "inbound_notes", "feed_cleanup":
		return false, true
	case "backups":
		return s.Allows(drill.Backups), true
	case "feed_traces", "feed_postgres", "postgres_records":
		return s.Allows(drill.Feeds), true
	case "memory_embedding":
		return s.Allows(drill.Models), true
	case "ledgers", "ledger_upkeep", "peer_notifications":
		return s.Allows(drill.Partners), true
	case "schedules", "schedule_rewind":
		return s.Allows(drill.Schedules), true
	case "a2a_tasks":
		return s.Allows(drill.Tools), true
	case "webhooks":
		return s.Allows(drill.Webhooks), true
	}
	return false, false
}

// admitTask implements leader.Monitor.Admit. No task sees the store before a pending renewal is in it.
func (n *Node) admitTask(ctx context.Context, task string) bool {
	if !n.awaitRenewal(ctx) || !n.admitAtFloor(ctx, task) || !n.awaitEligibility(ctx, task) {
		return false
	}
	runs, _ := runsInDrill(n.drill(), task)
	return runs || n.drill() == nil
}

// confineDrill makes a drill's outbound policy refuse everything, so that each client has to name its permission.
func (n *Node) confineDrill(context.Context) error {
	if s := n.drill(); s != nil {
		n.log.Warn(s.Notice())
		n.w.outbound.Refusal = fault.New(fault.Forbidden, "%s", s.Notice()).With("reason", drill.Reason)
	}
	return nil
}

// outboundFor returns the outbound policy for clients that need a permission in a drill.
func (n *Node) outboundFor(permission string) safehttp.Policy {
	p := n.w.outbound
	p.Refusal = n.drill().Check(permission)
	return p
}

// outboundForReads returns the outbound policy for issuers and the file bucket, which every drill reaches.
func (n *Node) outboundForReads() safehttp.Policy {
	p := n.w.outbound
	p.Refusal = nil
	return p
}

// dialPartner opens all connections to other organisations.
func (n *Node) dialPartner(ctx context.Context, network, address string) (net.Conn, error) {
	if err := n.drill().Check(drill.Partners); err != nil {
		return nil, err
	}

	conn, err := n.dial()(ctx, network, address)
	if tcp, ok := conn.(*net.TCPConn); ok {
		// Otherwise the kernel goes on sending what was given up. An upload would compete with its own
		// repeat, and a request that arrives after a restart would look like a second process.
		_ = tcp.SetLinger(0)
	}
	return conn, err
}

// listsOriginal reports whether a drill's member list is still that of the copied cluster.
func (n *Node) listsOriginal() bool {
	members := n.cluster.members.Load()
	return members != nil && n.drill() != nil && members.Cluster().ID != n.dir.id.ClusterID
}

// checkMemberAddress keeps a drill from dialling the copied cluster, which would accept its certificate.
// A first node that runs with production's settings even advertises one of those addresses.
func (n *Node) checkMemberAddress(address string) error {
	if n.cluster.members.Load() == nil || n.drill() == nil {
		return nil
	}
	inherited := n.dir.id.Joined && slices.Contains(n.drill().OriginalAddrs, address) && !slices.Contains(n.o.Join, address)
	if inherited || n.listsOriginal() {
		return errors.New("a drill cannot connect to " + address + ": the address may belong to production")
	}
	return nil
}

// isForeignToDrill reports whether a caller may be a member of the cluster that this drill was copied from.
func (n *Node) isForeignToDrill(listed bool) bool {
	if n.renewing != nil && n.drill() != nil && (n.cluster.members.Load() == nil || n.listsOriginal()) {
		return true
	}
	return !listed && n.cluster.wasListed.Load() && n.drill() != nil
}

// refusingListener closes each connection.
type refusingListener struct{ net.Listener }

// Accept implements net.Listener.
func (l refusingListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		_ = conn.Close()
	}
}

// checkToolKind refuses the kinds of an embedding program, which don't use the outbound policy.
func (n *Node) checkToolKind(kind string) error {
	if n.o.ToolKinds[kind] == nil {
		return nil
	}
	return n.drill().Check(drill.Tools)
}

// confineProvider returns p, or a stand-in that never calls it.
func (n *Node) confineProvider(p model.Provider) model.Provider {
	if err := n.drill().Check(drill.Models); err != nil {
		return refusingProvider{p.Name(), err}
	}
	return p
}

// refusingProvider is a model.Provider whose calls all fail.
type refusingProvider struct {
	name string
	err  error
}

func (p refusingProvider) Name() string                                 { return p.name }
func (p refusingProvider) Health(context.Context) error                 { return p.err }
func (p refusingProvider) Models(context.Context) ([]model.Info, error) { return nil, p.err }

func (p refusingProvider) Chat(context.Context, string, *model.ChatRequest, func(model.Delta) error) (*model.ChatResponse, error) {
	return nil, p.err
}

func (p refusingProvider) Embed(context.Context, string, *model.EmbedRequest) (*model.EmbedResponse, error) {
	return nil, p.err
}
