package run

import (
	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Commands are the store commands that change runs.
type Commands struct {
	tenants *tenancy.Commands
	agents  *agent.Commands

	create   storage.Call[createArgs, created]
	append   storage.Call[Append, uint64]
	settle   storage.Call[settleArgs, struct{}]
	cancel   storage.Call[cancelArgs, string]
	release  storage.Call[releaseArgs, struct{}]
	reclaim  storage.Call[reclaimArgs, bool]
	dispatch storage.Call[dispatchArgs, bool]
	overrun  storage.Call[overrunArgs, overrunAnswer]
	offer    storage.Call[offerArgs, struct{}]
	withdraw storage.Call[withdrawArgs, struct{}]
	relay    storage.Call[Relay, uint64]
	giveUp   storage.Call[giveUpArgs, struct{}]
	wait     storage.Call[waitArgs, struct{}]
	ack      storage.Call[ackArgs, struct{}]
	resolve  storage.Call[Resolving, Call]
	fetch    storage.Call[fetchArgs, Fetched]
	silent   storage.Call[silentArgs, struct{}]
	offers   storage.Call[offersArgs, struct{}]
	forget   storage.Call[forgetArgs, struct{}]
	expire   storage.Call[expireArgs, int]
	clear    storage.Call[clearArgs, struct{}]
	letGo    storage.Call[letGoArgs, bool]
	told     storage.Call[toldArgs, struct{}]
	review   storage.Call[reviewArgs, struct{}]
	reopen   storage.Call[reopenArgs, struct{}]

	polled      storage.Call[polledArgs, struct{}]
	toolSession storage.Call[toolSessionArgs, struct{}]
	toolImages  storage.Call[toolImagesArgs, struct{}]
	chatFind    storage.Call[chatFindArgs, chatFound]
	chatCaller  storage.Call[chatCallerArgs, struct{}]
}

// Define adds the commands to reg. tenants and agents must belong to the same registry.
func Define(reg *storage.Registry, tenants *tenancy.Commands, agents *agent.Commands) *Commands {
	c := &Commands{tenants: tenants, agents: agents}
	c.create = storage.Define(reg, "run.create", c.evalCreate)
	c.append = storage.Define(reg, "run.append", c.evalAppend)
	c.settle = storage.Define(reg, "run.settle", evalSettle)
	c.cancel = storage.Define(reg, "run.cancel", evalCancel)
	c.release = storage.Define(reg, "run.hand_back", c.evalRelease)
	c.reclaim = storage.Define(reg, "run.take_back", c.evalReclaim)
	c.dispatch = storage.Define(reg, "run.dispatch", c.evalDispatch)
	c.overrun = storage.Define(reg, "run.overrun", evalOverrun)
	c.offer = storage.Define(reg, "run.offer", c.evalOffer)
	c.withdraw = storage.Define(reg, "run.withdraw", c.evalWithdraw)
	c.relay = storage.Define(reg, "run.relay", evalRelay)
	c.giveUp = storage.Define(reg, "run.give_up", evalGiveUp)
	c.wait = storage.Define(reg, "run.wait", evalWait)
	c.ack = storage.Define(reg, "run.told", evalAck)
	c.resolve = storage.Define(reg, "run.resolve", evalResolve)
	c.fetch = storage.Define(reg, "run.fetch", evalFetch)
	c.silent = storage.Define(reg, "run.silent", evalSilent)
	c.offers = storage.Define(reg, "run.offers", evalOffers)
	c.letGo = storage.Define(reg, "run.let_go", evalLetGo)
	c.told = storage.Define(reg, "run.origin_told", evalTold)
	c.review = storage.Define(reg, "run.review", evalReview)
	c.reopen = storage.Define(reg, "run.reopen_call", evalReopen)
	c.forget = storage.Define(reg, "run.forget_conversation", evalForget)
	c.expire = storage.Define(reg, "run.expire", evalExpire)
	c.clear = storage.Define(reg, "run.clear", evalClear)
	c.toolSession = storage.Define(reg, "run.tool_session", evalToolSession)
	c.toolImages = storage.Define(reg, "run.tool_images", evalToolImages)
	c.chatFind = storage.Define(reg, "run.chat_find", evalChatFind)
	c.chatCaller = storage.Define(reg, "run.chat_caller", evalChatCaller)
	c.defineTasks(reg)
	declareKinds(reg)
	return c
}
