package run

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// InboundCommands change the runs of other organisations. Their methods are meant for a command that
// has authenticated and authorised the sender.
type InboundCommands struct {
	tenants *tenancy.Commands
	agents  *agent.Commands
	runs    *Commands

	dropNotifications storage.Call[dropNotificationsArgs, struct{}]
}

// DefineInbound adds the commands to reg. The other arguments must belong to the same registry.
func DefineInbound(reg *storage.Registry, tenants *tenancy.Commands, agents *agent.Commands, runs *Commands) *InboundCommands {
	c := &InboundCommands{tenants: tenants, agents: agents, runs: runs}
	c.dropNotifications = storage.Define(reg, "run.origin_told", evalDropNotifications)
	return c
}

// InboundOptions configure the InboundService.
type InboundOptions struct {
	Store    storage.Store
	Commands *InboundCommands
	Runs     *Service
	// ClusterID, Organization and Session are this node's. Session may be nil.
	ClusterID, Organization string
	Session                 Session
	// Files, if set, receives the files of other organisations. FilePolicy, if set, is applied to them
	// before their runs are accepted.
	Files      Files
	FilePolicy FilePolicy
}

// InboundService prepares the runs of other organisations. It is safe for concurrent use.
type InboundService struct {
	store          storage.Store
	commands       *InboundCommands
	runs           *Service
	clusterID, org string
	session        Session
	files          Files
	filePolicy     FilePolicy
}

// NewInbound returns the InboundService.
func NewInbound(o InboundOptions) *InboundService {
	return &InboundService{
		store: o.Store, commands: o.Commands, runs: o.Runs, clusterID: o.ClusterID, org: o.Organization,
		session: o.Session, files: o.Files, filePolicy: o.FilePolicy,
	}
}
