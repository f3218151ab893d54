package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/cluster"
	"github.com/nexixai/agentos/peer/trust"
)

const (
	// unclaimedName is the file within the trust folder that says that nobody has confirmed yet to have the first key.
	unclaimedName = "first-key.unclaimed"
	// claimPeriod is how long after the creation of a cluster its first key may be requested again.
	claimPeriod = time.Hour
	// initPatience limits how long a waiting node asks others before it creates a cluster.
	initPatience = 25 * time.Second
	// again is the interval at which a node asks another one whose answer is not final.
	again = 300 * time.Millisecond
)

// initCall is a request to create the cluster, and its outcome.
type initCall struct {
	req  *cluster.InitRequest
	done chan initResult // has room for one
}

type initResult struct {
	answer *cluster.InitResponse
	err    error
}

func (c *initCall) refuse(err error) {
	if c != nil {
		c.done <- initResult{err: err}
	}
}

// Init implements api.Initiator.
func (w *uninitialized) Init(ctx context.Context, source, _ string, body []byte) (*cluster.InitResponse, error) {
	req, err := cluster.ReadInit(body)
	if err != nil {
		return nil, err
	}
	s := w.secret.Load()
	if s == nil {
		return nil, fault.New(fault.Unauthorized,
			"Cannot create a cluster: node %s was started without a join secret; restart the nodes with --join-secret-file "+
				"instead of a join token.",
			w.req.Member.StackID)
	}
	if err := req.Authorize(ctx, s.ID, s.Key()); err != nil {
		w.n.log.Warn("rejected request to create cluster", zap.String("source", source), zap.Error(err))
		return nil, err
	}
	if req.Received {
		return nil, fault.New(fault.Unavailable, "The cluster is not ready yet.").With("service", "cluster").After(time.Second)
	}
	if !w.initializing.CompareAndSwap(false, true) {
		return nil, fault.New(fault.Conflict, "Cluster creation is already in progress on node %s.", w.req.Member.StackID)
	}
	call := &initCall{req: req, done: make(chan initResult, 1)}
	select {
	case w.inits <- call:
	case <-w.ended:
		return nil, starting()
	case <-ctx.Done():
		w.initializing.Store(false)
		return nil, ctx.Err()
	}
	d := <-call.done
	if d.err != nil {
		return nil, d.err
	}
	w.n.log.Info("creating the cluster at an operator's request", zap.String("source", source), zap.String("cluster_id", d.answer.ClusterID))
	d.answer.Sign(ctx, s.Key())
	return d.answer, nil
}

// initialize creates the cluster unless there may be one, and answers the call. It reports whether the node belongs to a cluster now.
func (w *uninitialized) initialize(ctx context.Context, call *initCall) bool {
	err := w.checkNoCluster(ctx, call.req)
	if err == nil {
		var answer *cluster.InitResponse
		if answer, err = w.create(); err == nil {
			close(w.ended)
			call.done <- initResult{answer: answer}
			return true
		}
		w.n.log.Error("failed to create cluster", zap.Error(err))
		err = w.creationError(err)
	}
	w.initializing.Store(false)
	call.refuse(err)
	return false
}

// creationError returns what the operator is told when the cluster could not be created. The errors of
// settings for secrets may quote a command's output, so only the log has those.
func (w *uninitialized) creationError(cause error) error {
	stackID := w.req.Member.StackID
	if invalid := w.n.o.CheckCA(); invalid != nil {
		return fault.New(fault.InvalidRequest, "Node %s can't create the cluster: %v.", stackID, invalid).Because(cause)
	}

	return fault.New(fault.Unavailable, "Node %s failed to create the cluster; see its log.", stackID).
		With("service", "cluster").Because(cause)
}

// checkNoCluster returns an error unless all other nodes have proved that they belong to no cluster. The node says that it is initializing
// before it asks, so of two that initialize at the same time at least one sees the other.
func (w *uninitialized) checkNoCluster(ctx context.Context, req *cluster.InitRequest) error {
	ctx, cancel := context.WithTimeout(ctx, initPatience)
	defer cancel()
	all := slices.Concat(w.n.o.Join, req.Addresses)
	slices.Sort(all)
	responded, listed := map[string]bool{w.req.Member.StackID: true}, false
	var asked []string
	for _, configured := range slices.Compact(all) {
		for _, addr := range cluster.Resolve(ctx, w.n.lookup(), configured) {
			who, answered, err := w.checkUninitialized(ctx, addr)
			spared := slices.Contains(req.Without, addr) || slices.Contains(req.Without, configured)
			switch {
			case err == nil:
				responded[who], listed = true, listed || w.own(ctx, addr)
				asked = append(asked, addr)
			case !answered && spared:
			case answered:
				return mayBelong(addr, err)
			default:
				return fault.New(fault.Unavailable,
					"Cannot create a cluster: the node at %s did not respond. %s Start that node, and try again.",
					addr, fault.Of(err).Message).
					With("service", "cluster").With("address", addr)
			}
		}
	}
	if listed {
		return nil
	}
	return w.checkAllNodes(ctx, asked, responded)
}

func mayBelong(addr string, err error) error {
	return fault.New(fault.Conflict, "Cannot create a cluster: the node at %s may already belong to a cluster. %s",
		addr, fault.Of(err).Message).With("address", addr)
}

// own reports whether addr is this node's own address, at which no other node can answer.
func (w *uninitialized) own(ctx context.Context, addr string) bool {
	if addr == w.req.Member.ClusterAddr {
		return true
	}
	host, port, err := net.SplitHostPort(addr)
	_, bound, boundErr := net.SplitHostPort(w.n.o.ClusterListen)
	if err != nil || boundErr != nil || port != bound || w.n.o.Network != nil {
		return false
	}
	found, err := w.n.cluster.resolver.LookupHost(ctx, host)
	local, localErr := net.InterfaceAddrs()
	if err != nil || localErr != nil {
		return false
	}
	return slices.ContainsFunc(found, func(ip string) bool {
		return slices.ContainsFunc(local, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(net.ParseIP(ip))
		})
	})
}

// checkAllNodes asks at addrs until all nodes that the join secret names have answered. It is for a list without this node's own address,
// such as that of a load balancer: several nodes may be behind one address, and the one that answered first says nothing about the
// others.
func (w *uninitialized) checkAllNodes(ctx context.Context, addrs []string, responded map[string]bool) error {
	for {
		var missing []string
		if s := w.secret.Load(); s != nil {
			missing = slices.DeleteFunc(slices.Clone(s.Nodes), func(name string) bool { return responded[name] })
		}
		if len(missing) == 0 {
			return nil
		}
		for _, addr := range addrs {
			switch who, answered, err := w.checkUninitialized(ctx, addr); {
			case err == nil:
				responded[who] = true
			case answered && !fault.Is(err, fault.RateLimited) && ctx.Err() == nil:
				return mayBelong(addr, err)
			}
		}
		if !retry.Wait(ctx, nil, again) {
			return fault.New(fault.Unavailable,
				"Cannot create a cluster: node %s could not reach these nodes: %s. Set --join to the direct addresses of all "+
					"nodes, including this node.", w.req.Member.StackID, strings.Join(missing, ", ")).
				With("service", "cluster")
		}
	}
}

// checkUninitialized returns nil if the node at addr has proved that it belongs to no cluster, or is this one; who is its stack id. Otherwise
// answered says whether it was reached at all.
func (w *uninitialized) checkUninitialized(ctx context.Context, addr string) (who string, answered bool, err error) {
	for {
		a, err := w.request(ctx, addr)
		if err == nil {
			return "", true, fault.New(fault.Conflict, "This node has already joined cluster %s.", a.ClusterID)
		}
		other, waits := errors.AsType[*cluster.UninitializedError](err)
		switch {
		case fault.Is(err, fault.RateLimited):
		case !waits:
			return "", answered || cluster.IsResponse(err), err
		case other.ServerID == w.req.Member.ServerID || !other.Initializing:
			return other.StackID, true, nil
		case other.StackID < w.req.Member.StackID:
			return "", true, fault.New(fault.Conflict, "Node %s is already creating a cluster.", other.StackID)
		} // of two nodes that found at the same time, the first by name waits until the other has given up, or has succeeded
		answered = true
		if !retry.Wait(ctx, nil, again) {
			return "", true, err
		}
	}
}

// create makes this node the first of a new cluster. What the answer says is on disk then: the node completes the rest, now or
// after its next start.
func (w *uninitialized) create() (_ *cluster.InitResponse, err error) {
	n, before := w.n, w.n.dir.id
	defer func() {
		if err == nil {
			return
		}
		n.dir.id = before // the node goes on waiting
		err = errors.Join(err, n.dir.save())
		for _, name := range []string{n.dir.Trust(nodeCertName), n.dir.Trust(unclaimedName), filepath.Join(n.dir.Path, PlatformKeyName)} {
			err = errors.Join(err, os.RemoveAll(name))
		}
	}()
	if err := WriteFile(n.dir.Trust(unclaimedName), nil, 0o600); err != nil {
		return nil, err
	}
	if _, err := n.platformKey(); err != nil {
		return nil, err
	}
	n.dir.found(n.o)
	if err := n.dir.save(); err != nil {
		return nil, err
	}
	if err := n.createCluster(); err != nil {
		return nil, err
	}
	return n.firstAnswer()
}

// firstAnswer describes the new cluster, with the first key if it is still there.
func (n *Node) firstAnswer() (*cluster.InitResponse, error) {
	raw, err := os.ReadFile(n.dir.Trust(caName))
	if err != nil {
		return nil, fmt.Errorf("trust: %w", err)
	}
	ca, err := trust.BundleFingerprint(raw)
	if err != nil {
		return nil, err
	}
	key, err := os.ReadFile(filepath.Join(n.dir.Path, PlatformKeyName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return &cluster.InitResponse{
		ClusterID: n.dir.id.ClusterID, Organization: n.dir.id.Organization, StackID: n.dir.id.StackID, CAFingerprint: ca,
		AdminKey: strings.TrimSpace(string(key)),
	}, nil
}

// initialized answers a repeated request to create the cluster. The first key is handed out until its receiver confirms it, because
// the first answer may have been lost, and only for a while. After that nobody gets it: fault.Conflict.
func (n *Node) initialized(received bool) (*cluster.InitResponse, error) {
	name := n.dir.Trust(unclaimedName)
	info, err := os.Stat(name)
	if err != nil || time.Since(info.ModTime()) > claimPeriod {
		return nil, fault.New(fault.Conflict, "Node %s already belongs to cluster %s.", n.dir.id.StackID, n.dir.id.ClusterID)
	}
	a, err := n.firstAnswer()
	if err != nil || !received {
		return a, err
	}
	a.AdminKey = ""
	err = os.Remove(filepath.Join(n.dir.Path, PlatformKeyName)) // the receiver has it, and it is needed nowhere else
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return a, errors.Join(err, os.Remove(name))
}
