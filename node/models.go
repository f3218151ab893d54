package node

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/internal/turns"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/model/known"
	"github.com/nexixai/agentos/model/meter"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/model/provider/builtin"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/model/route"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/tenancy/audit"
)

// checkValue returns an error unless value fits schema.
func (n *Node) checkValue(schema, value json.RawMessage) error {
	return n.w.tools.CheckInput(&agent.Tool{InputSchema: schema}, value)
}

// checkOutputSchema returns an error if answers can't be checked against schema.
func (n *Node) checkOutputSchema(schema json.RawMessage) error {
	return n.w.tools.CheckSchema(schema)
}

// openModels creates Stack B.
func (n *Node) openModels(context.Context) error {
	w := &n.w
	w.router = route.New(route.Options{})
	w.modelLimiter = n.modelLimiter()
	var own []model.Provider
	if n.hasBuiltin() {
		own = append(own, w.metrics.Count(builtin.New()))
	}
	for _, p := range n.o.Providers {
		own = append(own, w.metrics.Count(n.confineProvider(p)))
	}
	var err error
	if w.backends, err = n.connectedBackends(); err != nil {
		return err
	}
	n.down.close("model backends", w.backends.Close)
	n.down.close("reviews of model backends", w.backends.StartReviews().Close)
	w.turns = turns.New(turns.Options{})
	tariff, err := meter.New(meter.Options{Kind: w.backends.Kind, Known: known.Price, Turns: w.turns})
	if err != nil {
		return fmt.Errorf("prices: %w", err)
	}
	w.meter = tariff
	w.prices = meter.NewPrices(meter.PricesOptions{Store: w.store, Commands: w.commands.meter, Meter: tariff, Logger: n.log.Named("prices")})
	n.down.close("prices", w.prices.Close)
	w.rulesets = policy.NewRulesets(w.store, w.commands.policy, n.log)
	w.policy = policy.New(policy.Options{Lookup: w.rulesets.Lookup, Key: w.rulesets.Key, IDs: w.rulesets.IDs})
	w.gateway, err = model.New(model.Options{
		Providers: own,
		Connected: w.backends.Connected,
		Policy:    w.policy,
		Routes:    w.router,
		Limiter:   w.modelLimiter,
		Meter:     tariff,
		Observer:  w.metrics,
		Passed:    n.auditPasses(),
		Budget:    model.NewLedger(w.store, w.commands.model),
		Files:     w.files,
		NodeID:    n.dir.id.StackID,
		Logger:    n.log.Named("model"),
	})
	if err != nil {
		return fmt.Errorf("models: %w", err)
	}
	n.down.close("models", w.gateway.Close)
	return nil
}

// auditPasses returns the function that records the policy decisions that let a call pass.
func (n *Node) auditPasses() func(model.Caller, string, model.PolicyOutcome) {
	passes := audit.NewPasses(audit.Options{Store: n.w.store, Commands: n.w.commands.audit, Logger: n.log.Named("audit")})
	n.down.close("policy decisions", passes.Close)
	return func(c model.Caller, policyID string, o model.PolicyOutcome) {
		passes.Count(audit.Pass{
			TenantID: c.Tenant.ID, PrincipalID: c.Auth.Principal.ID, AgentID: c.AgentID,
			PolicyID: cmp.Or(policyID, policy.DefaultID), Decision: o.Decision, Reasons: strings.Join(o.Reasons, ","),
		})
	}
}

// auditKeyRead records that this node has read a new key from a backend's key file.
func (n *Node) auditKeyRead(name, path string) {
	n.secrets.add(registry.AuditedAction{
		Action: "secret.read", Resource: "backend/" + name, Details: map[string]any{"source": path},
	})
}

func (n *Node) hasBuiltin() bool {
	return n.o.BuiltinBackend == "on" || n.o.BuiltinBackend == "auto" && n.o.Mode != Prod
}

// backendNames returns the names of all model backends.
func (n *Node) backendNames() (names []string) {
	if n.hasBuiltin() {
		names = append(names, builtin.Name)
	}
	names = append(names, n.o.providerNames()...)
	for _, b := range n.w.backends.Connected().Backends {
		names = append(names, b.Provider.Name())
	}
	return names
}

// settingsBackend is the name of the backend that openai-base-url configures.
const settingsBackend = "openai"

// connectedBackends returns the backends in the store, and the one from the settings.
func (n *Node) connectedBackends() (*backend.Backends, error) {
	commands, err := n.o.keyCommands()
	if err != nil {
		return nil, err
	}
	o := backend.Options{
		Replaced: n.forgetBackend,
		Changed:  n.eligibility.changed, PutAgain: n.backendPutAgain,
		Tested:      n.w.router.End,
		KeyCommands: commands, KeyRead: n.auditKeyRead, RootCAs: n.w.outbound.RootCAs, Connections: n.w.descriptors.outbound,
		Store: n.w.store, Commands: n.w.commands.backend, Taken: append(n.o.providerNames(), builtin.Name),
		Confine: n.confineProvider,
		Wrap:    n.w.metrics.Count, Known: known.Info, Disputed: known.Disputed,
		Transport: n.w.transport, Logger: n.log.Named("model"),
	}
	if seal := n.cluster.credentials.seal; seal != nil {
		o.Seal = n.guardSeal(seal)
	}
	if n.o.OpenAIBaseURL != "" {
		own := backend.Record{Name: settingsBackend, Kind: "openai", URL: n.o.OpenAIBaseURL}
		if n.o.OpenAIKeyFile != "" {
			source, err := n.secretOf("openai-key-file", n.o.OpenAIKeyFile)
			if err != nil {
				return nil, err
			}
			if own.KeyFile = source.String(); source.Path == "" {
				o.Keys = map[string]transport.Key{own.Name: n.commandKey(source)}
			}
		}
		o.Own = []backend.Record{own}
	}
	b, err := backend.New(o)
	if err != nil {
		return nil, &FieldError{"openai-base-url", err.Error(), ""}
	}
	return b, nil
}

// backendPutAgain is backend.Options.PutAgain. It can be called before the memory is opened.
func (n *Node) backendPutAgain() {
	if m := n.openedMemory.Load(); m != nil {
		m.BackendsChanged()
	}
}
