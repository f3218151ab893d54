package check

import (
	"context"
	"errors"
	"net/http"
	"time"

	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/registry"
)

// WayBackPath is where a peer asks this cluster to test its paths to that peer.
const WayBackPath = "/v1/federation/peerings:probe"

const (
	wayBackStep = "way_back"
	// checksPerMinute is how many checks a node serves for one peering.
	checksPerMinute = 10
	// forwardsPerCheck is how often one check forwards a run of the check agent.
	forwardsPerCheck = 3
	// checkLimit names that limit in a refusal.
	checkLimit = "peering.checks_per_minute"
	// maxPaths limits how many paths of a peer's answer are reported.
	maxPaths = 256
)

// Path says whether one member reaches a peer at one address. It has no cause: that would reveal the
// member's proxy, and let a peer scan this network by naming addresses in it.
type Path struct {
	StackID string `json:"stack_id"`
	Address string `json:"address"`
	Reached bool   `json:"reached"`
}

// WayBack tests the paths from this cluster's members to a peer, at that peer's request.
func (c *Checker) WayBack(ctx context.Context, peering *registry.Peering) ([]Path, error) {
	if err := c.allow("probe/"+peering.ID, checksPerMinute); err != nil {
		return nil, err
	}
	probe, err := c.probeRequest(peering, "")
	if err != nil {
		return nil, err
	}
	reached := make(map[Path]bool)
	var members []string // those that have made the test
	for _, s := range c.probeAll(ctx, probe) {
		if s.Protocol != "" && (len(members) == 0 || members[len(members)-1] != s.Member) {
			members = append(members, s.Member)
		}
		if s.reached() {
			reached[Path{StackID: s.Member, Address: s.Address}] = true
		}
	}
	paths := []Path{}
	for _, member := range members {
		for _, address := range probe.Addresses {
			p := Path{StackID: member, Address: address}
			p.Reached = reached[p]
			paths = append(paths, p)
		}
	}
	return paths, nil
}

// AllowRun returns fault.RateLimited if a peering forwards runs of the check agent too often.
func (c *Checker) AllowRun(peeringID string) error {
	return c.allow("run/"+peeringID, checksPerMinute*forwardsPerCheck)
}

func (c *Checker) allow(key string, perMinute int) error {
	every := time.Minute / time.Duration(perMinute)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.limits[key] == nil {
		c.limits[key] = rate.NewLimiter(rate.Every(every), perMinute)
	}
	if c.limits[key].Allow() {
		return nil
	}
	return fault.New(fault.RateLimited, "Too many connectivity checks for this peering (limit: %d per minute); retry later.",
		checksPerMinute).
		With("limit", checkLimit).With("max", checksPerMinute).After(every)
}

// tooOften reports whether err is a peer's refusal to be checked again so soon.
func tooOften(err error) bool {
	no, ok := errors.AsType[*refusal](err)
	return ok && no.Details.Limit == checkLimit
}

const tooOftenReason = "too many checks; retry in a minute"

// wayBack asks the peer whether its members reach this cluster.
func (k *check) wayBack(ctx context.Context) (steps []Step) {
	if !k.caps.Supports[Feature] {
		return skipped("the peer's release can't test the reverse connection", wayBackStep)
	}
	ctx, cancel := context.WithTimeout(ctx, ProbeTimeout+3*time.Second)
	defer cancel()
	var body struct {
		Paths []Path `json:"paths"`
	}
	_, err := k.call(ctx, k.target, link.Request{Method: http.MethodPost, Path: WayBackPath}, &body)
	switch {
	case tooOften(err):
		return skipped(tooOftenReason, wayBackStep)
	case err != nil:
		return []Step{failed(wayBackStep, k.askPeer(), "%s", carrier.Reason(err))}
	}
	remedy := k.atPeer("'agentos peers check %s' shows the cause, and 'agentos peerings addresses %[1]s ADDRESS' "+
		"corrects the address; if a member of this cluster is down, start it; "+
		"if this cluster accepts no inbound connections, start its nodes with --federation-advertise none",
		k.o.Self.Organization)
	for _, p := range body.Paths[:min(len(body.Paths), maxPaths)] {
		if !id.Valid(p.StackID) {
			return []Step{failed(wayBackStep, k.askPeer(), "the peer's response contains an invalid node")}
		}
		step := Step{Name: wayBackStep, Status: OK}
		if !p.Reached {
			step = failed(wayBackStep, remedy, "the peer can't reach this cluster at %s", carrier.Describe(p.Address))
		}
		step.Member = k.peering.Organization + "/" + p.StackID // the peer reports no duration for each path
		step.Protocol, step.Address = protocol(p.Address), carrier.Printable(p.Address)
		steps = append(steps, step)
	}
	if steps == nil {
		return []Step{failed(wayBackStep, remedy, "the peer has no address for this cluster")}
	}
	return steps
}
