package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/feed"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/eligibility"
	"github.com/nexixai/agentos/peer/gossip"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/drill"
)

// Description is the cluster as one node sees it; see the contract, section "Admin", Cluster.
type Description struct {
	ClusterID  string `json:"cluster_id"`
	StoreEpoch string `json:"store_epoch"`
	// Organization is "" while this node doesn't have the cluster's record.
	Organization string `json:"organization,omitempty"`
	// StoreVersion is the version of the store's layouts and commands that is in use.
	StoreVersion int                `json:"store_version"`
	Upgrade      UpgradeDescription `json:"upgrade"`
	// Leader is a stack id, or nil while this node follows no leader.
	Leader       *string             `json:"leader"`
	Term         uint64              `json:"term"`
	AppliedIndex uint64              `json:"applied_index"`
	Version      string              `json:"version"`
	CanSign      bool                `json:"can_sign"`
	Members      []MemberDescription `json:"members"`
	Warnings     []string            `json:"warnings"`
	RunStorage   *RunStorage         `json:"run_storage,omitempty"`
	// ReportedLeader is the leader that other members follow while Leader is nil.
	ReportedLeader string `json:"reported_leader,omitempty"`
	// CA is nil while this node doesn't have the cluster's record.
	CA *CADescription `json:"ca,omitempty"`
	// SealKey is nil if this node doesn't know the cluster's key.
	SealKey *SealKeyDescription `json:"seal_key,omitempty"`
	// Drill is nil unless the cluster is one.
	Drill *drill.State `json:"drill,omitempty"`
	// PostgresCopy is nil without a database.
	PostgresCopy *feed.Status `json:"postgres_copy,omitempty"`
}

// MemberDescription describes one member of the cluster.
type MemberDescription struct {
	StackID string `json:"stack_id"`
	// Role is voter or nonvoter, or "joining" until the leader has added the member to the log's configuration.
	Role   string `json:"role"`
	Status string `json:"status"` // alive, suspect, dead or left
	State  string `json:"state"`  // active or draining
	Region string `json:"region"`
	APIURL string `json:"api_url"`
	// ClusterAddr is where other members dial it.
	ClusterAddr string `json:"cluster_addr"`
	Version     string `json:"version"`
	// StoreVersion is the highest store version that the member's binary supports, as announced by the member.
	StoreVersion int `json:"store_version"`
	// LastContactMS is the time since this node last reached the member, in milliseconds; nil for never.
	LastContactMS *int64 `json:"last_contact_ms"`
	AppliedIndex  uint64 `json:"applied_index"`
	// Lag is how many log entries the member is behind the most advanced one that responds.
	Lag  uint64 `json:"lag"`
	Hash uint64 `json:"hash,string"`
	// Problem says why the member can't serve; "" if it can, or is drained.
	Problem string `json:"problem,omitempty"`
	// Diverged says that the member has stopped serving, because its state differs from the cluster's.
	Diverged bool `json:"diverged,omitempty"`
	// DiskFreeBytes and CertificateExpiresAt are left out if the member doesn't say.
	DiskFreeBytes        uint64    `json:"disk_free_bytes,omitempty"`
	CertificateExpiresAt time.Time `json:"certificate_expires_at,omitzero"`
	// Transfer is the copy of the store that the leader sends to the member; nil if it needs none.
	Transfer *replica.CopyProgress `json:"transfer,omitempty"`
}

// describeTimeout limits how long Describe waits for members that don't respond. It allows for
// a lost first packet, which TCP repeats after a second, on a link between continents. After two
// seconds, the command line would report the asked node as slow.
const describeTimeout = 1800 * time.Millisecond

// Describe asks all members for their state. Those that don't respond within describeTimeout are described by what is already known.
// It works without a leader.
// brief leaves out RunStorage, which takes longer the more tenants there are.
func (m *Membership) Describe(ctx context.Context, brief bool) *Description {
	states := m.probeAll(ctx, describeTimeout)
	own := m.o.Status()

	// The probes may have taken seconds. Only the applied index has to be as old as the others' answers.
	self := states[own.StackID]
	self.Leader, self.Term = own.Leader, own.Term
	self.Unmet = own.Unmet
	self.Followers = m.followers()

	d := m.describeCluster(&own, states)
	roles, voters := m.roles()
	for _, row := range m.o.Members.Members() {
		if row.State == registry.Removed {
			continue
		}

		member := m.describeMember(&row, roles, states)
		d.Members = append(d.Members, member)

		if st := states[row.StackID]; st != nil {
			d.warnOnce(slices.Concat(st.Warnings, storeWarnings(st, &own)))
		}
		d.Warnings = append(d.Warnings, member.transferWarnings()...)
	}

	found := diagnosis{self: own.StackID, states: states}
	found.apply(d)
	d.addWarnings(voters, own.Diverged, states)
	d.Warnings = append(d.Warnings, m.clockWarnings(states)...)
	d.Warnings = append(d.Warnings, d.SealKey.warnings()...)
	if d.CA != nil && len(d.CA.RetiredAcceptedBy) > 0 {
		d.Warnings = append(d.Warnings, RetiredCAWarning(d.Organization, d.CA.Fingerprint, d.CA.RetiredAcceptedBy))
	}
	d.Warnings = append(d.Warnings, eligibility.Warnings(m.setups(states))...)

	if m.o.Warnings != nil {
		d.Warnings = append(d.Warnings, m.o.Warnings()...)
	}
	if m.o.DescribeCopy != nil {
		m.o.DescribeCopy(ctx, d, states)
	}
	if m.o.RunStorage != nil && !brief {
		d.RunStorage = m.o.RunStorage(ctx)
	}
	return d
}

// describeCluster returns a description without its members.
func (m *Membership) describeCluster(own *Status, answers states) *Description {
	cluster := m.o.Members.Cluster()
	upgrade := m.o.Members.Upgrade()
	wrongKey := own.Setup != nil && own.Setup.SealKey == eligibility.KeyDiffers

	d := &Description{
		ClusterID:    cluster.ID,
		StoreEpoch:   cluster.StoreEpoch,
		Organization: cluster.Organization,
		StoreVersion: upgrade.InUse,
		Upgrade:      m.describeUpgrade(upgrade),
		Term:         own.Term,
		AppliedIndex: own.Applied,
		Version:      own.Version,
		CanSign:      m.o.Seal != nil && !wrongKey,
		Members:      []MemberDescription{},
		Warnings:     []string{},
		CA:           m.describeCA(&cluster, answers),
	}

	d.SealKey = m.describeSealKey(&cluster, d.CanSign, answers)

	if m.o.Drill != nil {
		d.Drill = &drill.State{Allow: m.o.Drill.Allow}
		d.Warnings = []string{m.o.Drill.Notice()}
	}
	if own.Leader != "" {
		d.Leader = new(StackOf(own.Leader))
	}

	return d
}

// roles returns the role of each server in the log's configuration by its id, and the number of voters.
func (m *Membership) roles() (roles map[string]string, voters int) {
	roles = make(map[string]string)
	for _, s := range m.o.Log.Configuration() {
		roles[s.ID] = "nonvoter"
		if s.Voter {
			roles[s.ID] = "voter"
			voters++
		}
	}

	return roles, voters
}

// describeMember describes a member by its answer, or else by what is already known.
func (m *Membership) describeMember(row *registry.Member, roles map[string]string, answers states) MemberDescription {
	member := MemberDescription{
		StackID:      row.StackID,
		Role:         cmp.Or(roles[row.ServerID], "joining"),
		State:        string(row.State),
		Region:       row.Region,
		APIURL:       row.APIURL,
		ClusterAddr:  row.ClusterAddr,
		Version:      row.Version,
		StoreVersion: max(row.StoreVersion, 1),
		Transfer:     answers.copyFor(row.ServerID),
	}

	st := answers[row.StackID]
	if st == nil {
		member.Status, member.LastContactMS = m.lastKnown(row.StackID)
		return member
	}

	member.Status = "alive"
	member.LastContactMS = new(int64)
	member.Version = st.Version
	member.AppliedIndex = st.Applied
	member.Hash = st.Hash
	member.Diverged = st.Diverged
	member.DiskFreeBytes = st.DiskFreeBytes
	member.CertificateExpiresAt = st.CertificateExpiresAt

	return member
}

// warnOnce adds the warnings that d doesn't have yet. Several members may know of the same.
func (d *Description) warnOnce(warnings []string) {
	for _, w := range warnings {
		if !slices.Contains(d.Warnings, w) {
			d.Warnings = append(d.Warnings, w)
		}
	}
}

// BackfillWanted reports whether another member has the setting postgres-backfill, or doesn't respond.
func (m *Membership) BackfillWanted(ctx context.Context) bool {
	states := m.probeAll(ctx, describeTimeout)
	return slices.ContainsFunc(m.others(), func(other registry.Member) bool {
		st := states[other.StackID]
		if st == nil {
			return true
		}
		return st.Postgres != nil && st.Postgres.Settings.Backfill
	})
}

// lastKnown describes a member that doesn't respond: its status according to gossip, and the time since the last contact.
func (m *Membership) lastKnown(stackID string) (status string, lastContactMS *int64) {
	status = "dead"
	for _, g := range m.o.Gossip().Members() {
		switch {
		case g.Name != stackID:
		case g.State == gossip.Left:
			status = "left"
		case g.State == gossip.Alive:
			status = "suspect"
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if at, ok := m.lastSeen[stackID]; ok {
		lastContactMS = new(time.Since(at).Milliseconds())
	}
	return status, lastContactMS
}

// storeWarnings says what is wrong with a member's copy of the store. The member may not have noticed a
// divergence yet, so its hash is also compared with this node's.
func storeWarnings(st, own *Status) (warnings []string) {
	switch {
	case st.Diverged:
		warnings = append(warnings, fmt.Sprintf("Member %s has stopped serving because its data differs from the "+
			"cluster's. Follow /runbooks/AgentOSMemberDiverged before you empty any data directory.", st.StackID))
	case st.Applied == own.Applied && st.Hash != own.Hash && !own.Diverged:
		warnings = append(warnings, fmt.Sprintf("The data of %s and %s differs at entry %d: see /runbooks/AgentOSMemberDiverged.",
			st.StackID, own.StackID, st.Applied))
	}
	if st.DiskFull {
		warnings = append(warnings, fmt.Sprintf("Free disk space on %s is below the minimum: free up space, or delete data.",
			st.StackID))
	}
	return warnings
}

// addWarnings adds the warnings for the operator. After a divergence it doesn't advise a recovery, which
// could keep the wrong data.
func (d *Description) addWarnings(voters int, selfDiverged bool, answers states) {
	alive, diverged := 0, 0
	for _, m := range d.Members {
		switch {
		case m.Role != "voter":
		case m.Diverged:
			diverged++
		case m.Status == "alive" || answers.isUp(m.StackID):
			alive++
		}
	}
	switch {
	case 2*diverged > voters:
		d.Warnings = append(d.Warnings,
			"The data of most voters differs from the last leader's, so the leader's data is probably wrong: keep the other "+
				"members' data directories.")
	case selfDiverged:
		d.Warnings = append(d.Warnings, "This node has stopped replicating: query another member to find the leader.")
	case d.ReportedLeader != "": // the cluster works, and this node can't tell which voters are down
	case d.Leader == nil && 2*alive > voters:
		d.Warnings = append(d.Warnings, "There is no leader, although a majority of voters responds. "+
			"If no election succeeds within seconds, check the network between them in both directions.")
	case d.Leader == nil:
		d.Warnings = append(d.Warnings,
			"There is no leader among the members that this node reaches: writes fail until a majority of voters is up. "+
				"Ask the other members too, because this node may be cut off. If the voters are permanently lost, run "+
				"'agentos cluster recover' on a surviving node.")
	case voters > 1 && alive <= voters/2+1 && alive < voters:
		orReplace := ", replace their machines with 'agentos cluster add HOST'"
		if d.SealKey != nil && d.SealKey.Next != nil { // which refuses that command
			orReplace = ""
		}
		d.Warnings = append(d.Warnings, fmt.Sprintf("%d of %d voters down; another failure will stop writes. "+
			"Restart the failed voters%s, or remove them with 'agentos cluster remove NODE --yes-really'.",
			voters-alive, voters, orReplace))
	case voters == 2:
		d.Warnings = append(d.Warnings, "A cluster with two voters can't tolerate a failure: "+d.nextVoter("third"))
	}
	if voters == 1 && len(d.Members) > 1 {
		d.Warnings = append(d.Warnings, "Only one member votes, so losing its disk loses acknowledged writes: "+d.nextVoter("second"))
	}
}

// nextVoter says how the cluster can get its second or third voter.
func (d *Description) nextVoter(nth string) string {
	var drained string
	for _, m := range d.Members {
		switch {
		case m.State == string(registry.Draining) && m.Role == "voter":
			return m.StackID + " is drained, but keeps its vote until another member can take it: don't stop it yet."
		case m.State == string(registry.Draining):
			drained = m.StackID
		case m.Role != "voter" && m.Status == "alive":
			return m.StackID + " will become the " + nth + " voter once it has caught up."
		case m.Role != "voter":
			return m.StackID + " will become the " + nth + " voter once it is reachable and has caught up."
		}
	}
	if drained != "" {
		return drained + " is drained; make it a voter again with: agentos cluster drain " + drained + " --undo"
	}
	return "add a " + nth + " node."
}

// RunStorage says how much disk the runs of all tenants take, on the node that is asked.
type RunStorage struct {
	Bytes int64 `json:"bytes"`
	// KeptForEver are the tenants without a period after which their ended runs are deleted, the largest first, as many as MaxKeptForEver.
	KeptForEver []TenantRuns `json:"kept_for_ever"`
}

// MaxKeptForEver limits RunStorage.KeptForEver.
const MaxKeptForEver = 10

// TenantRuns is the part of one tenant.
type TenantRuns struct {
	TenantID string `json:"tenant_id"`
	Bytes    int64  `json:"bytes"`
}

// Copies converts the result of replica.Store.Followers to Status.Copies.
func Copies(followers map[string]replica.Follower) map[string]*replica.CopyProgress {
	all := make(map[string]*replica.CopyProgress)
	for id, f := range followers {
		if f.Copy != nil {
			all[id] = f.Copy
		}
	}
	return all
}

// copyFor returns the progress of the copy that the leader sends to a server, or nil.
func (s states) copyFor(serverID string) *replica.CopyProgress {
	for _, st := range s {
		if p := st.Copies[serverID]; p != nil {
			return p
		}
	}
	return nil
}

// transferWarnings says what keeps the member's copy of the store from proceeding. For a member that
// doesn't respond, its status says so.
func (m *MemberDescription) transferWarnings() []string {
	if m.Status != "alive" || m.Transfer == nil || m.Transfer.Problem == "" {
		return nil
	}
	return []string{fmt.Sprintf("The snapshot transfer to %s is stalled: %s.",
		m.StackID, strings.TrimSuffix(m.Transfer.Problem, "."))}
}

// Room asks a member how many bytes it can store; see replica.Options.Room.
func (m *Membership) Room(serverID string) (bytes int64, known bool) {
	member, ok := m.o.Members.Member(StackOf(serverID))
	if !ok {
		return 0, false
	}
	st, _ := m.Probe(context.Background(), member) // limited by requestTimeout
	return st.room()
}

// room returns the member's disk space above its floor. st may be nil.
func (st *Status) room() (bytes int64, known bool) {
	if st == nil {
		return 0, false
	}
	return int64(st.DiskFreeBytes) - st.DiskFloorBytes, st.DiskFreeBytes > 0
}

// UpgradeDescription says whether the members can return to an earlier release, and what an upgrade is waiting for.
type UpgradeDescription struct {
	// Final means that the store is at the highest version that any member supports, so no earlier release can read it.
	Final bool `json:"final"`
	// StoreVersion is the highest store version that any member supports.
	StoreVersion int `json:"store_version"`
	// Behind are the members that don't support StoreVersion, whether they respond or not.
	Behind []string `json:"behind"`
	// ReversibleUntil is when the store's version rises by itself; nil if it won't, because it is final or members are behind.
	ReversibleUntil *time.Time `json:"reversible_until"`
}

// describeUpgrade returns what an operator needs to know about u.
func (m *Membership) describeUpgrade(u registry.Upgrade) UpgradeDescription {
	d := UpgradeDescription{Final: u.InUse == u.Highest, StoreVersion: u.Highest, Behind: append([]string{}, u.Behind...)}
	if u.Supported > u.InUse {
		at := u.Since.Add(m.o.FinalizeAfter).UTC()
		d.ReversibleUntil = &at
	}
	return d
}

// Finalize raises the store's version to the highest that the members support, after which none can return to its earlier release.
// It returns fault.UnsupportedCapability, with their names, if some members don't support it yet. If the version is in use already,
// nothing changes. It returns when Describe shows the version.
func (m *Membership) Finalize(ctx context.Context, by tenancy.Actor) (replayed bool, index uint64, err error) {
	f := registry.Finalization{ID: id.New(id.Command), By: by.ForPlatform(), Request: registry.NewRequest(by)}
	done, index, err := m.o.Commands.Finalize.Do(ctx, m.o.Store, id.New(id.Command), f)
	if err != nil {
		return false, 0, err
	}
	m.awaitCache(ctx, index)
	return done.ID != f.ID, index, nil
}

// awaitCache makes this node show the change at index in the responses that follow. The change is
// stored, so a node that has lost contact with the leader meanwhile must not report it as failed.
func (m *Membership) awaitCache(ctx context.Context, index uint64) {
	_ = m.o.Members.Refresh(ctx, storage.Read{Consistency: storage.Stale, MinIndex: index})
}
