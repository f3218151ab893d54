package run

import (
	"encoding/json"

	"github.com/nexixai/agentos/storage"
)

// OutboundCommands are the store commands of relays.
type OutboundCommands struct {
	runs *Commands

	offer    storage.Call[offerArgs, struct{}]
	withdraw storage.Call[withdrawArgs, struct{}]
	relay    storage.Call[Relay, uint64]
	giveUp   storage.Call[giveUpArgs, struct{}]
	ackEnd   storage.Call[ackArgs, struct{}]
	letGo    storage.Call[letGoArgs, bool]
	reopen   storage.Call[reopenArgs, struct{}]
}

// DefineOutbound adds the commands to reg. runs must belong to the same registry.
func DefineOutbound(reg *storage.Registry, runs *Commands) *OutboundCommands {
	c := &OutboundCommands{runs: runs}
	c.offer = storage.Define(reg, "run.offer", c.evalOffer)
	c.withdraw = storage.Define(reg, "run.withdraw", c.evalWithdraw)
	c.relay = storage.Define(reg, "run.relay", evalRelay)
	c.giveUp = storage.Define(reg, "run.give_up", evalGiveUp)
	c.ackEnd = storage.Define(reg, "run.told", evalAck)
	c.letGo = storage.Define(reg, "run.let_go", evalLetGo)
	c.reopen = storage.Define(reg, "run.reopen_call", evalReopen)
	return c
}

// OutboundOptions configure the OutboundService.
type OutboundOptions struct {
	Commands *OutboundCommands
	Runs     *Service
	// Screener also provides the store, the files and the cluster's id.
	Screener     *OutboundScreener
	Organization string
	// Placer places the replacements of lost runs.
	Placer Placer
	// CheckValue, if set, checks the answers of other organisations against the schemas of their runs.
	CheckValue func(schema, value json.RawMessage) error
}

// OutboundService is the store of forwarded runs, as relays use it. It is safe for concurrent use.
type OutboundService struct {
	*OutboundScreener
	commands *OutboundCommands
	runs     *Service
	org      string
	placer   Placer
	values   func(schema, value json.RawMessage) error
}

// NewOutbound returns the OutboundService.
func NewOutbound(o OutboundOptions) *OutboundService {
	return &OutboundService{
		OutboundScreener: o.Screener, commands: o.Commands, runs: o.Runs, org: o.Organization, placer: o.Placer, values: o.CheckValue,
	}
}
