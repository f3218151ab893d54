package inbound

import (
	"bytes"
	"cmp"
	"encoding/json"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/partner"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
)

// inboundTooling is the part of an Inbound that only requests with lists of tools have.
type inboundTooling struct {
	// Explicit says that the lists were written for this run, and not inherited from a run above it.
	Explicit bool `json:"explicit,omitempty"`
	// UnknownTool is set if require_approval names a tool that the agent can't call. It is reported
	// only if the partner may know the agent's tools.
	UnknownTool *run.Error `json:"unknown_tool,omitempty"`
}

// inboundTooling returns nil if the request has no lists of tools.
func (a *Arrival) inboundTooling() *inboundTooling {
	if a.Request.Tooling.Empty() {
		return nil
	}
	tooling := &inboundTooling{Explicit: a.Meta.ExplicitTooling}
	if a.Meta.UnknownTool != nil {
		f := fault.Of(a.Meta.UnknownTool)
		tooling.UnknownTool = &run.Error{Code: string(f.Code), Message: f.Message, Details: f.Details}
	}
	return tooling
}

// applyRules replaces the request in the run's record, and its complete options o, by what package
// partner makes of them. Everything that derives from the run reads the result.
func (c *Commands) applyRules(r storage.Reader, in *Inbound, o *run.RunOptions) error {
	a := &in.Create
	own, err := c.agents.Agent(r, a.TenantID, a.AgentID)
	if fault.Is(err, fault.NotFound) { // only a route has it
		own, err = new(agent.Agent), nil
	}
	if err != nil {
		return err
	}
	if err := in.checkSchema(r, own); err != nil {
		return err
	}
	defaults, err := agent.ParseRunDefaults(own.RunDefaults)
	if err != nil {
		return err
	}

	in.boundOptions(o, defaults)

	// The timeout of a child run is only what is left of a default, and so isn't the whole time.
	inheritsDefault := in.DefaultDeadline && a.Given&(run.GivenTimeout|run.GivenWait) == run.GivenTimeout
	if inheritsDefault {
		mostMS := run.DefaultPersonWait.Milliseconds()
		a.PersonWaitMS = min(mostMS, *cmp.Or(defaults.MaxWaitMS, &mostMS))
	}

	if in.Offer != nil && in.Offer.Stream { // an answer that breaks a schema is withheld, which is known only at its end
		in.Offer.Stream = len(own.OutputSchema) == 0 && !hasOutputSchema(a.Record)
	}
	if in.Offer != nil && len(own.OutputSchema) == 0 { // the buyer alone chooses the schema, and pays if it can't be met
		in.Offer.FixedSchema = false
	}
	host := partner.Host{Offer: in.Offer, OutputSchema: own.OutputSchema, PassesOn: a.Forwarding != nil}
	switch t := in.Tooling; {
	case t == nil:
	case in.Withheld && (t.Explicit || in.Settlement): // an earlier origin doesn't always say which lists it needs
		host.HidesTools, host.ExplicitTooling = true, t.Explicit
	case t.UnknownTool != nil:
		return &fault.Error{Code: fault.Code(t.UnknownTool.Code), Message: t.UnknownTool.Message, Details: t.UnknownTool.Details}
	}
	if !host.MayChange(a.Record) {
		return nil
	}
	var rec state.Record
	var req run.Request
	if err = json.Unmarshal(a.Record, &rec); err == nil {
		err = json.Unmarshal(rec.Request, &req)
	}
	if err == nil {
		req, err = host.Accept(&req)
	}
	if err != nil {
		return err
	}
	if rec.Request, err = storage.Encode(&req); err == nil {
		a.Record, err = storage.Encode(&rec)
	}
	return err
}

// checkSchema refuses a run whose buyer can't take the agent's present output schema, and otherwise
// notes the schemas under which the run is admitted.
func (in *Inbound) checkSchema(r storage.Reader, sold *agent.Agent) error {
	if in.Offer == nil || !in.Offer.FixedSchema {
		return nil
	}

	if in.AcceptedSchema != nil && !agent.ExtendsSchema(in.AcceptedSchema.Output, sold.OutputSchema) {
		return fault.New(fault.Conflict, "Cannot start the run: the agent's output schema has changed since you accepted it "+
			"(schema_changed). Nothing was charged; accept the new schema %s.", in.Offer.HowToAccept).
			With("reason", string(run.VerdictSchemaChanged))
	}

	stored, err := feature.AcceptedSchemas.IsOn(r)
	if stored {
		in.schemas = &agent.Schemas{Input: sold.InputSchema, Output: sold.OutputSchema}
	}
	return err
}

// hasOutputSchema reports whether the request in an encoded record has one. Most records needn't be parsed for that.
func hasOutputSchema(record []byte) bool {
	const member = "output_schema"
	return bytes.Contains(record, []byte(member)) && state.JSONMember(state.JSONMember(record, "request"), member) != nil
}
