package model

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
)

// Services retire models, and may go on listing them. So if a backend reports that its automatic chat
// model is unknown, the node asks that model itself, and then looks for a successor. Each node does so
// on its own and stores nothing: the result ends with the provider, as when the backend is put again.

const (
	// inquiryTimeout limits an inquiry with all its probes.
	inquiryTimeout = time.Minute
	// inquireAgain is how long the result of an inquiry counts, so that callers can't multiply probes.
	inquireAgain = 10 * time.Second
	// maxSuccessors is how many models one inquiry tries.
	maxSuccessors = 12
	// maxPriceFactor is how many times the retired model's price a successor may cost.
	maxPriceFactor = 2
)

// ReasonExchanged is the reason in the error of a call whose model has a successor now.
const ReasonExchanged = "model_exchanged"

// errExchanged is the cause of a call's error if its model has a successor now.
var errExchanged = errors.New("model: the automatic model was exchanged")

// exchange says which model serves a backend's automatic tiers in place of a retired one. It may be zero.
type exchange struct {
	// original is the first model that was retired. A successor may be retired in its turn.
	original  Info
	successor string
	listed    []Info // the backend's models at that time
}

// holds reports whether an exchange is still in force. It is over if the successor is gone, or if a model
// that the backend has added since is the first, as at Ollama.
func (x exchange) holds(models []Info) bool {
	if x.successor == "" || indexOfModel(models, x.successor) < 0 {
		return false
	}
	return indexOfModel(x.listed, models[0].Model) >= 0
}

// apply returns a backend's models with the successor, which they must have, as the first chat model.
// latest is the backend's latest inquiry, or nil.
func (x exchange) apply(models []Info, latest *inquiry) []Info {
	i := indexOfModel(models, x.successor)
	successor := models[i]

	retiredToo := latest != nil && latest.retired && latest.model == x.successor
	if !retiredToo {
		successor.Replaces = x.original.ID
	}
	return slices.Concat([]Info{successor}, models[:i], models[i+1:])
}

func indexOfModel(models []Info, name string) int {
	return slices.IndexFunc(models, func(m Info) bool { return m.Model == name })
}

// exchangeOf returns the exchange that is in force at a backend with these models, or the zero one.
//
// A model that has left the list needs no probe. It gets the successor that an inquiry would try first,
// so that a restart doesn't undo the limit on the price. If there is none, only original is set.
func (l *listing) exchangeOf(e *entry, models []Info) exchange {
	if e.list.exchange.holds(models) {
		return e.list.exchange
	}
	if e.Successors == nil || !e.list.known {
		return exchange{}
	}

	name := e.Delisted(e.list.models)
	if name == "" {
		return exchange{}
	}

	backend := e.Provider.Name()
	x := exchange{original: Info{ID: backend + "/" + name, Backend: backend, Model: name}}
	if candidates, _ := l.successors(e, x.original, x.original); len(candidates) > 0 {
		x.successor = candidates[0].Model
	}
	return x
}

// successors returns the models that may serve in place of former, best first. former is the first model
// that was retired, original, or a successor of that one. exchangeable is false if former must stay.
func (l *listing) successors(e *entry, original, former Info) (models []Info, exchangeable bool) {
	barred := func(m Info) bool {
		return !l.affordable(m, original) || !l.affordable(m, former) || m.ID == original.ID || l.from.Reserves(m)
	}

	models, exchangeable = e.Successors(e.list.models, former.Model)
	return slices.DeleteFunc(models, barred), exchangeable
}

// unserved returns the error for a call of an automatic tier that finds no real model, because one of
// the backends has none yet, or no successor for its delisted model. failure is the router's error, or nil.
func (c *chatCall) unserved(l *listing, backends []Backend, failure error) error {
	tier, ofTier := strings.CutPrefix(c.req.ModelRef, tierPrefix)
	if !ofTier || !l.isAutomatic(tier) {
		return nil
	}

	onlyPlaceholders := failure == nil && c.decision.Candidates[0].Placeholder
	if !onlyPlaceholders && !fault.Is(failure, fault.NotFound) {
		return nil
	}

	for _, b := range backends {
		switch {
		case !c.caller.Tenant.MayUseBackend(b.Name):
		case l.unserved[b.Name] != "":
			return errUnserved(b.Name, l.unserved[b.Name])
		case l.awaitsModels(b):
			return fault.New(fault.NotFound, "The model backend %q lists no models. A platform administrator must load one "+
				"there, or choose another with 'agentos models tier'.", b.Name).With("param", "model")
		}
	}
	return nil
}

// Successor returns the model that serves a backend's automatic tiers in place of a retired one, or "".
func (g *Gateway) Successor(ctx context.Context, backend string) string {
	return g.catalog.list(ctx, []string{backend}).exchanges[backend].successor
}

// inquiry finds out whether a model is retired, and exchanges it. All calls that the model fails share one.
type inquiry struct {
	model string
	done  chan struct{}

	// The results, which are set under the catalog's lock before done is closed.
	ended     time.Time
	retired   bool
	successor string
	undecided bool // a probe has failed in a way that may pass
}

// lacksModel reports whether a backend has answered that it doesn't have the model.
func lacksModel(err error) bool { return fault.Is(err, fault.NotFound) && ScopeOf(err) == ScopeModel }

// Exchange is told that a call of a backend's model has failed. If that is the automatic chat model and a
// probe confirms that it is retired, Exchange returns the model that serves in its place from now on.
// err is failure, or says what an operator has to do if there is no successor.
func (g *Gateway) Exchange(ctx context.Context, backend, name string, failure error) (successor string, err error) {
	e, missing := g.catalog.find(backend)
	if missing != nil || e.Successors == nil {
		return "", failure
	}

	reported := lacksModel(failure)
	if x := g.catalog.current().exchanges[backend]; reported && x.original.Model == name {
		return x.successor, failure // the call was routed before the exchange
	}

	q, earlier := g.inquiryOf(e, name, reported)
	if q == nil || await(ctx, []chan struct{}{q.done}) != nil {
		return "", failure
	}

	// An earlier probe that the model has answered doesn't show that it is served now.
	outdated := earlier && !q.retired
	switch {
	case q.successor != "":
		return q.successor, failure
	case !q.retired && !reported:
		return "", failure
	case q.undecided || outdated:
		return "", errUndecided(backend, name, inquireAgain-g.catalog.now().Sub(q.ended))
	case !q.retired:
		return "", failure
	}

	return "", errUnserved(backend, name)
}

// errUnserved is the error of a call whose automatic model has no successor.
func errUnserved(backend, name string) error {
	unserved := fault.New(fault.NotFound,
		"The model backend %q no longer serves its automatic model %q, and has no other suitable model whose price is known "+
			"and at most twice as high. A platform administrator must choose one with 'agentos models tier TIER %s/MODEL'.",
		backend, name, backend).With("param", "model")
	return WithScope(unserved, ScopeModel)
}

// errUndecided is the error of a call that has to wait for the next inquiry.
func errUndecided(backend, name string, wait time.Duration) error {
	undecided := fault.New(fault.Unavailable,
		"The model backend %q has reported its automatic model %q as unknown, and the node has yet to find out which model it serves; "+
			"retry.", backend, name).With("service", backend).With("reason", "model_unconfirmed")
	return WithScope(undecided.After(max(wait, time.Second)), ScopeModel)
}

// inquiryOf returns the running or recent inquiry into a model, or nil. If the backend has reported the
// model as unknown, it may start one. Other failures join too, because the reports open the model's circuit.
// earlier reports whether the inquiry had already ended.
func (g *Gateway) inquiryOf(e *entry, name string, reported bool) (q *inquiry, earlier bool) {
	c := g.catalog
	c.mu.Lock()
	defer c.mu.Unlock()

	shown := c.shown.Load()
	former, automatic := shown.automaticModel(e)
	last := e.list.inquiry
	running := last != nil && last.ended.IsZero()
	if last != nil && last.model == name {
		recent := c.now().Sub(last.ended) < inquireAgain
		exchanged := last.successor != "" && former.Model == last.successor
		if running || recent || exchanged {
			return last, !running
		}
		reported = reported || last.retired
	}
	if !reported || running || c.ctx.Err() != nil {
		return nil, false
	}

	if !automatic || former.Model != name {
		return nil, false
	}

	original := former
	if x, ok := shown.exchanges[former.Backend]; ok {
		original = x.original
	}

	candidates, exchangeable := shown.successors(e, original, former)
	if !exchangeable {
		return nil, false
	}

	q = &inquiry{model: name, done: make(chan struct{})}
	e.list.inquiry = q
	c.running.Go(func() { g.inquire(q, e, original, former, candidates) })
	return q, false
}

// inquire makes the probes of q, and puts its result in force.
func (g *Gateway) inquire(q *inquiry, e *entry, original, former Info, candidates []Info) {
	c := g.catalog
	defer close(q.done)

	ctx, cancel := context.WithTimeout(c.ctx, inquiryTimeout)
	defer cancel()

	var successor string
	answer := askForWord(ctx, e.Provider, former.Model)
	retired := lacksModel(answer)
	undecided := mayPass(answer)
	if retired {
		successor, undecided = firstServed(ctx, e.Provider, candidates)
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	q.ended = c.now()
	q.retired = retired
	q.successor = successor
	q.undecided = undecided

	fields := []zap.Field{zap.String("backend", former.Backend), zap.String("model", former.Model)}
	if successor != "" {
		e.list.exchange = exchange{original: original, successor: successor, listed: e.complete(e.list.models)}
		g.log.Warn("exchanged a retired automatic model", append(fields, zap.String("successor", successor))...)
	} else if retired && !undecided {
		g.log.Warn("the automatic model is retired and has no successor; choose a model with 'agentos models tier'", fields...)
	}

	c.shown.Store(c.shown.Load().described())
}

// firstServed returns the first of the models that the backend serves, or "". If a probe fails in a way
// that may pass, it is undecided, so that all nodes arrive at the same model. A busy model is served.
func firstServed(ctx context.Context, p Provider, models []Info) (name string, undecided bool) {
	for _, m := range models[:min(len(models), maxSuccessors)] {
		err := askForWord(ctx, p, m.Model)
		if err == nil || fault.Is(err, fault.RateLimited) {
			return m.Model, false
		}

		if mayPass(err) {
			return "", true
		}
	}
	return "", false
}

// mayPass reports whether a probe has failed in a way that says nothing about its model.
func mayPass(err error) bool {
	if err == nil {
		return false
	}

	keyLacksModel := ScopeOf(err) == ScopeModel && fault.Of(err).Details["reason"] == "key"
	return fault.CodeOf(err).Retryable() && !keyLacksModel
}

// askForWord makes a short call that has nothing of any caller, and that nobody is charged for.
func askForWord(ctx context.Context, p Provider, name string) error {
	req := &ChatRequest{Messages: []Message{{Role: "user", Content: probeText}}, MaxOutputTokens: new(int64(256))}
	_, err := p.Chat(ctx, name, req, func(Delta) error { return nil })
	return err
}

// affordable reports whether both models have a price, and m's is within maxPriceFactor of the former's
// for input and for output.
func (g *Gateway) affordable(m, former Info) bool {
	const tokens = 10_000 // fewer than any long context has

	for _, u := range []Usage{{InputTokens: tokens}, {OutputTokens: tokens}} {
		price, known := g.o.Meter.Cost(m.Backend, m.Model, u)
		before, knownBefore := g.o.Meter.Cost(former.Backend, former.Model, u)
		if !known || !knownBefore || price > maxPriceFactor*before {
			return false
		}
	}
	return true
}

// automaticModel returns the chat model with which a backend serves the automatic tiers, if there are any.
func (l *listing) automaticModel(e *entry) (m Info, ok bool) {
	i := slices.IndexFunc(l.entries, func(other *entry) bool { return other.list == e.list })
	if i < 0 {
		return m, false
	}

	for _, m := range l.backends[i].Models {
		if slices.Contains(m.Capabilities, OpChat) {
			return m, slices.ContainsFunc(m.Tiers, l.isAutomatic)
		}
	}
	return m, false
}

// isAutomatic reports whether the operator has left a tier's models to the node.
func (l *listing) isAutomatic(tier string) bool {
	_, set := l.tiers[tier]
	return !set
}

// exchangeRetired returns the error of an attempt at m that has produced nothing. If the call is of an
// automatic tier and m is exchanged, the error asks for a new call: the successor has its own price and
// limits, so it must pass routing and budgets like any model.
func (c *chatCall) exchangeRetired(ctx context.Context, m Info, failure error) error {
	tier, ofTier := strings.CutPrefix(c.req.ModelRef, tierPrefix)
	if !ofTier || !c.g.catalog.current().isAutomatic(tier) {
		return failure
	}

	successor, err := c.g.Exchange(ctx, m.Backend, m.Model, failure)
	if successor == "" {
		return err
	}

	exchanged := fault.New(fault.Unavailable, "The model backend %q has retired the model %q, and %q now serves in its place; retry.",
		m.Backend, m.Model, successor).With("service", m.Backend).With("reason", ReasonExchanged)
	return WithScope(exchanged.Because(errExchanged), ScopeRequest)
}

// repeatExchanged routes and makes a direct call again, after its model was exchanged.
func (g *Gateway) repeatExchanged(
	ctx context.Context, c *chatCall, failed *ChatResult, sink func(Delta) error,
) (*chatCall, *ChatResult, error) {
	next := g.newCall(ctx, c.caller, c.req, c.rules, c.in)
	if err := next.route(ctx, false); err != nil {
		return c, failed, err
	}
	if err := next.reserve(ctx); err != nil {
		return c, failed, err
	}

	result, err := g.direct(ctx, next, sink)
	if result == nil {
		return c, failed, err
	}

	result.include(failed, fault.NotFound)
	return next, result, err
}
