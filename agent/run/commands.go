package run

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the store commands of the Service.
type Commands struct {
	tenants *tenancy.Commands
	agents  *agent.Commands
	peer    Peer

	create      storage.Call[CreateArgs, created]
	append      storage.Call[Append, uint64]
	settle      storage.Call[settleArgs, struct{}]
	cancel      storage.Call[CancelArgs, string]
	release     storage.Call[releaseArgs, struct{}]
	wait        storage.Call[waitArgs, struct{}]
	resolve     storage.Call[Resolving, Call]
	forget      storage.Call[forgetArgs, struct{}]
	toolSession storage.Call[toolSessionArgs, struct{}]
	toolImages  storage.Call[toolImagesArgs, struct{}]
}

// Define adds the commands to reg. tenants and agents must belong to the same registry.
func Define(reg *storage.Registry, tenants *tenancy.Commands, agents *agent.Commands, peer Peer) *Commands {
	c := &Commands{tenants: tenants, agents: agents, peer: peer}
	c.create = storage.Define(reg, "run.create", c.evalCreate)
	c.append = storage.Define(reg, "run.append", c.evalAppend)
	c.settle = storage.Define(reg, "run.settle", evalSettle)
	c.cancel = storage.Define(reg, "run.cancel", c.evalCancel)
	c.release = storage.Define(reg, "run.hand_back", c.evalRelease)
	c.wait = storage.Define(reg, "run.wait", evalWait)
	c.resolve = storage.Define(reg, "run.resolve", c.Resolve)
	c.forget = storage.Define(reg, "run.forget_conversation", evalForget)
	c.toolSession = storage.Define(reg, "run.tool_session", evalToolSession)
	c.toolImages = storage.Define(reg, "run.tool_images", evalToolImages)
	return c
}
