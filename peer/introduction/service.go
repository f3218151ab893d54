package introduction

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// Feature is the name of introductions in negotiation.
const Feature = "introductions"

// Peers knows the partners' nodes. *directory.Directory implements it.
type Peers interface {
	Nodes(peeringID string) []registry.Peer
	Fetch(ctx context.Context, p *registry.Peering, path string, limit int64) ([]byte, error)
	Subscribe(changed func(peeringIDs []string))
}

// Peerings provides the peerings. *registry.PeeringCache implements it.
type Peerings interface {
	All() []registry.Peering
	ByID(peeringID string) (registry.Peering, bool)
}

// Links sends requests to peers. *link.Links implements it.
type Links interface {
	Do(ctx context.Context, to link.Target, r link.Request) (*http.Response, error)
}

// Options configure a Service. All but Logger are required.
type Options struct {
	Store    storage.Store
	Commands *registry.PeeringCommands
	Pairing  *pairing.Service
	Peerings Peerings
	Peers    Peers
	Links    Links
	Signer   Signer
	// Titles returns the sorted titles of this cluster's listed offers.
	Titles func(context.Context) ([]string, error)
	Logger *zap.Logger
}

// Service is this node's part in introductions, in all three roles. It is safe for concurrent use.
type Service struct {
	o    Options
	wake chan struct{} // capacity 1: there is something to do for Run

	mu      sync.Mutex
	sources map[string]*source // by peering id
	limits  map[string]*rate.Limiter

	titles struct {
		sync.Mutex
		list  []string
		until time.Time
	}
}

// New returns a Service. It knows no cards unless Run is running.
func New(o Options) *Service {
	o.Logger = cmp.Or(o.Logger, zap.NewNop())
	return &Service{o: o, wake: make(chan struct{}, 1), sources: map[string]*source{}, limits: map[string]*rate.Limiter{}}
}

// SetConsent gives or withdraws consent on a peering. What is nil stays.
func (s *Service) SetConsent(
	ctx context.Context, by tenancy.Actor, peeringID string, me, others *bool,
) (*registry.Peering, uint64, error) {
	change := registry.ConsentChange{PeeringID: peeringID, Me: me, Others: others, By: by.ForPlatform()}
	p, index, err := s.o.Commands.SetConsent.Do(ctx, s.o.Store, id.New(id.Command), change)
	p.Bundle = nil
	return &p, index, err
}

// Unsupported reports whether the partner is known to run a release without introductions.
func (s *Service) Unsupported(p *registry.Peering) bool {
	nodes := s.o.Peers.Nodes(p.ID)
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(n registry.Peer) bool { return agreed(&n) })
}

func agreed(n *registry.Peer) bool {
	return n.Agreement != nil && slices.Contains(n.Agreement.Features, Feature)
}

// Cards are the signed cards for one partner, as the federation listener serves them.
type Cards struct {
	// Card is the serving organisation's own.
	Card    json.RawMessage      `json:"card,omitempty"`
	Others  []json.RawMessage    `json:"others"`
	Digests registry.CardDigests `json:"digests"`
}

// Digests returns what the capabilities tell a partner about its cards, or nil if there are none.
func (s *Service) Digests(ctx context.Context, to *registry.Peering) (*registry.CardDigests, error) {
	_, _, digests, err := s.shared(ctx, to)
	if digests == (registry.CardDigests{}) {
		return nil, err
	}
	return &digests, err
}

// Cards returns the cards that a partner may have.
func (s *Service) Cards(ctx context.Context, to *registry.Peering) (cards Cards, err error) {
	own, others, digests, err := s.shared(ctx, to)
	if err == nil && own != nil {
		cards.Card, err = signCard(s.o.Signer, *own, time.Now())
	}
	cards.Digests, cards.Others = digests, make([]json.RawMessage, len(others))
	for i, other := range others {
		cards.Others[i] = other.signed
	}
	return cards, err
}

// shared applies the consent of a peering.
func (s *Service) shared(
	ctx context.Context, to *registry.Peering,
) (own *registry.Card, others []*partnerCard, digests registry.CardDigests, err error) {
	if to.Introduce.Me {
		if own, err = s.ownCard(ctx); err != nil {
			return nil, nil, digests, err
		}
		digests.Own = contentDigest(*own)
	}
	if !to.Introduce.Others {
		return own, nil, digests, nil
	}
	now := time.Now()
	s.eachSource(func(p *registry.Peering, c *fetched) {
		if c.own != nil && p.ID != to.ID && now.Before(c.own.ExpiresAt) && isPartner(p, partyOf(&c.own.Card)) {
			others = append(others, c.own)
		}
	})
	slices.SortFunc(others, func(a, b *partnerCard) int { return strings.Compare(a.Organization, b.Organization) })
	others = others[:min(len(others), MaxCards)]
	parts := make([]string, len(others))
	for i, other := range others {
		parts[i] = other.digest
	}
	if len(parts) > 0 {
		digests.Others = digest(parts...)
	}
	return own, others, digests, nil
}

// ownCard returns this organisation's card, without times.
func (s *Service) ownCard(ctx context.Context) (*registry.Card, error) {
	self, err := s.o.Pairing.Self()
	if err != nil {
		return nil, err
	}
	t := &s.titles
	t.Lock()
	defer t.Unlock()
	// Every poll needs the titles, and they take a scan of all offers: spend at most 1 % of the time on it.
	if began := time.Now(); began.After(t.until) {
		if t.list, err = s.o.Titles(ctx); err != nil {
			return nil, err
		}
		t.until = time.Now().Add(min(100*time.Since(began), time.Minute))
	}
	card := newCard(self, t.list)
	return &card, nil
}
