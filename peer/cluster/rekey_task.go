package cluster

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage/leader"
	"github.com/nexixai/agentos/tenancy"
)

// RekeyStatus says how far a member has prepared for the latest seal key.
type RekeyStatus struct {
	// Generation is that of the latest key if the member has that key, and otherwise 0. It stays
	// after the switch, so that a member that hasn't seen the switch doesn't think the key is missing.
	Generation int `json:"generation"`
	// KnowsNextKeys says that the member accepts the next node keys of all members.
	KnowsNextKeys bool `json:"knows_next_keys"`
}

// StartRekeyTask registers the leader's part in the replacement of the seal key; see DESIGN.md. The
// store must not have been started, and the task must be closed.
func StartRekeyTask(m *Membership) *leader.Task {
	task := leader.Start(leader.Options{Store: m.o.Store, Name: "rekey", Pass: m.rekeyPass, MaxBackoff: idleInterval, Logger: m.log})
	m.o.Members.Subscribe(task.Wake)
	return task
}

// rekeyPass takes the step that follows from the cluster's record, so any leader can continue.
func (m *Membership) rekeyPass(ctx context.Context) (time.Duration, error) {
	c := m.o.Members.Cluster()
	pending, isPending := c.SealKeys.Pending()
	by := m.leaderActor()

	switch {
	case c.HasExposedCA():
		return checkInterval, m.replaceExposedCA(ctx, by, &c)
	case slices.ContainsFunc(c.GossipKeys, c.SealKeys.IsFormer):
		_, err := m.RotateGossip(ctx, by)
		return checkInterval, err
	case isPending && registry.AllPrepared(m.o.Members.Members(), pending.Generation):
		return checkInterval, m.switchSealKey(ctx, by, pending)
	}
	return time.Hour, nil
}

func (m *Membership) leaderActor() tenancy.Actor {
	auth := &tenancy.Auth{Principal: tenancy.Principal{ID: "leader/" + m.o.Self().StackID}}
	return tenancy.Actor{Auth: auth, CorrelationID: id.New(id.Correlation)}
}

// switchSealKey activates the pending key once every member is ready. A member that had missed the next
// node keys of the others would refuse them all, even to fetch the member list.
func (m *Membership) switchSealKey(ctx context.Context, by tenancy.Actor, pending trust.KeyEntry) error {
	if !m.allReady(ctx, pending.Generation, 0) {
		return nil
	}

	// A member saves which entries are committed only with the next entry that it appends. Without this
	// record, a member that is killed now could start again without the next keys.
	record := registry.AuditedAction{Action: "cluster.seal_key.ready", By: by.ForPlatform()}
	_, recorded, err := m.o.Commands.AuditAction.Do(ctx, m.o.Store, id.New(id.Command), record)
	if err != nil {
		return err
	}

	wait, cancel := context.WithTimeout(ctx, idleInterval)
	defer cancel()
	if retry.Poll(wait, afterChange, func() bool { return m.allReady(ctx, pending.Generation, recorded) }) != nil {
		return nil // the next pass waits for the member
	}

	args := registry.SealKeySwitch{Generation: pending.Generation, By: by.ForPlatform()}
	switched, index, err := m.o.Commands.SwitchSealKey.Do(ctx, m.o.Store, "", args)
	if err != nil {
		return err
	}

	m.awaitCache(ctx, index)
	m.log.Info("seal key in use", zap.String("fingerprint", switched.SealKeys.Active().Fingerprint))
	return nil
}

// allReady reports whether every member responds, is ready for a generation, and has applied a log entry.
func (m *Membership) allReady(ctx context.Context, generation int, index uint64) bool {
	responses := m.probeAll(ctx, requestTimeout)
	ready := RekeyStatus{Generation: generation, KnowsNextKeys: true}

	return !slices.ContainsFunc(m.o.Members.Members(), func(row registry.Member) bool {
		st := responses.of(row.ServerID)
		isReady := st != nil && st.Rekey == ready && st.Applied >= index
		return row.State != registry.Removed && !isReady
	})
}

// replaceExposedCA takes one step towards a CA whose key no former seal key decrypts. It waits neither for
// peers nor for members that are down, because those follow when they return.
func (m *Membership) replaceExposedCA(ctx context.Context, by tenancy.Actor, c *registry.Cluster) error {
	if _, isReplacing := c.ReplacingCA(); !isReplacing {
		_, _, err := m.RotateCA(ctx, by, true)
		return err
	}

	fingerprint, err := trust.BundleFingerprint(c.CA)
	if err != nil {
		return err
	}

	// Peers would refuse a running member that still shows a certificate of the retired CA.
	const renewalTime = 30 * time.Second
	if time.Since(c.FormerCAs[0].ReplacedAt) < renewalTime {
		for _, st := range m.probeAll(ctx, requestTimeout) {
			if st.CAFingerprint != fingerprint {
				return nil
			}
		}
	}

	_, _, err = m.RetireCA(ctx, by)
	return err
}
