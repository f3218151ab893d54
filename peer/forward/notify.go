package forward

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/inbound"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/leader"
)

// notifyArgs says which runs of this organisation have gone on at the other side of a peering.
type notifyArgs struct {
	PeeringID string     `json:"peering_id"`
	Runs      []run.News `json:"runs"`
}

func (c *Commands) evalNotify(tx storage.Tx, a notifyArgs) (found int, err error) {
	if _, err := admit(tx, a.PeeringID, nil); err != nil {
		return 0, err
	}
	return c.outbound.Notify(tx, a.PeeringID, a.Runs)
}

// Notify lets this organisation look at runs that it has forwarded over a peering and that have gone on after they had waited. It returns how many
// of them the other side executes. A call that names others changes nothing, and neither does a repeated one.
func (e *Executor) Notify(ctx context.Context, peeringID string, runs []run.News) (found int, index uint64, err error) {
	if len(runs) == 0 || len(runs) > inbound.MaxNews {
		return 0, 0, fault.Invalid("runs", "runs must contain 1 to %d entries.", inbound.MaxNews)
	}
	for i := range runs {
		if !id.Valid(runs[i].TenantID) {
			return 0, 0, fault.Invalid(fmt.Sprintf("runs[%d].tenant_id", i), "tenant_id must be a valid id.")
		}
		if !id.Valid(runs[i].RunID) {
			return 0, 0, fault.Invalid(fmt.Sprintf("runs[%d].run_id", i), "run_id must be a valid id.")
		}
	}
	return e.o.Commands.notify.Do(ctx, e.o.Store, "", notifyArgs{PeeringID: peeringID, Runs: runs})
}

// News provides what the origins of runs have to be told.
type News interface {
	// ListNews returns what there is, by peering.
	ListNews(ctx context.Context) (map[string][]run.News, error)
	// DropNews forgets what an origin was told, or can't be told.
	DropNews(ctx context.Context, peeringID string, told []run.News) error
}

var _ News = (*inbound.Service)(nil)

// NotifierOptions configure a Notifier.
type NotifierOptions struct {
	Store storage.Store
	News  News
	Peers Peers
	Wire  Wire
	// Logger may be nil.
	Logger *zap.Logger
}

// Notifier tells other organisations when runs of theirs go on here that have waited. The leader does so for the whole cluster. It isn't
// essential: who isn't told looks by itself, later.
type Notifier struct {
	o    NotifierOptions
	task *leader.Task
}

// NewNotifier returns a Notifier and registers its task with the store. It must be called before the store starts.
func NewNotifier(o NotifierOptions) *Notifier {
	n := &Notifier{o: o}
	n.task = leader.Start(leader.Options{
		Store: o.Store, Name: "peer_notifications", Pass: n.pass, Watch: []string{run.NewsKeys}, MaxBackoff: concludePause, Logger: o.Logger,
	})
	return n
}

// Close stops watching the store. The task ends with the store.
func (n *Notifier) Close() { n.task.Close() }

// notifyTries is how often an origin is told before it is left to look by itself: for about ten minutes.
const notifyTries = 17

// pass begins one call to each origin that has pending notifications and no call under way.
func (n *Notifier) pass(ctx context.Context) (time.Duration, error) {
	news, err := n.o.News.ListNews(ctx)
	for peeringID, runs := range news {
		n.task.Go(peeringID, func() error {
			err := n.tell(ctx, peeringID, runs)
			if err == nil || n.task.Failures(peeringID) >= notifyTries {
				err = cmp.Or(n.o.News.DropNews(ctx, peeringID, runs), err)
			}
			retry.Wait(ctx, nil, firstPause) // so that one call carries many notifications
			return err
		})
	}
	return leader.Idle, err
}

// tell makes one call, and returns an error unless it was answered.
func (n *Notifier) tell(ctx context.Context, peeringID string, runs []run.News) error {
	unreachable := fault.New(fault.Unavailable, "Failed to notify the run's origin cluster.")
	peer, ok := reachable(n.o.Peers.ByPeering(peeringID))
	if !ok { // nothing is left to do for a revoked peering
		return n.o.Store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
			if p, _ := registry.GetPeering(r, peeringID); p.State == registry.PeeringRevoked {
				return nil
			}
			return unreachable
		})
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	body, err := json.Marshal(map[string]any{"runs": runs})
	if err != nil {
		return err
	}
	response, err := n.o.Wire.Do(ctx, Call{PeeringID: peeringID, StackID: peer.StackID, Address: peer.Address, Method: http.MethodPost, Path: notifyPath, Body: body})
	if err != nil {
		return unreachable.Because(err)
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, maxAnswer))
	if response.StatusCode >= http.StatusInternalServerError {
		return unreachable.With("status", response.StatusCode)
	}
	return nil
}

func reachable(peers []registry.Peer) (registry.Peer, bool) {
	for _, p := range peers {
		if p.Reachable && p.State == registry.PeerAdmitted {
			return p, true
		}
	}
	return registry.Peer{}, false
}
