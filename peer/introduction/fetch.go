package introduction

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/retry"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/registry"
)

// CardsPath is where the federation listener serves the cards for the calling organisation.
const CardsPath = "/v1/peer/cards"

const (
	maxCardsBody = (MaxCards + 2) * (MaxCard + 1)
	// renewEvery is how often cards are fetched although their digests have stayed the same.
	renewEvery = 6 * time.Hour
	// minPause and pausePerCard make up the shortest time between two fetches from one partner.
	minPause     = time.Second
	pausePerCard = 300 * time.Millisecond
	// maxBackoff limits the pause after fetches that fail, or don't bring what was announced.
	maxBackoff    = 10 * time.Minute
	fetchesAtOnce = 8
)

// source is a partner that announces cards. Its fields are guarded by Service.mu.
type source struct {
	cards *fetched // nil before the first fetch
	// announced has the digests of its nodes that answer, by stack id. It is empty if none does.
	announced map[string]registry.CardDigests
	// asked is what was announced at the last fetch.
	asked            map[string]registry.CardDigests
	fetching         bool
	backoff          time.Duration
	notBefore, dueAt time.Time
}

// fetched are the valid cards from one partner. They are never modified.
type fetched struct {
	own     *partnerCard
	others  []registry.Card
	digests registry.CardDigests
	// checked counts the cards that were looked at, and refused those that were left out; why is the
	// reason for the last of them.
	checked, refused int
	why              error
}

// partnerCard is a partner's own card, the only kind that is passed on.
type partnerCard struct {
	registry.Card
	signed json.RawMessage
	digest string
}

// decodeCards decodes a partner's response, and leaves out the cards that are invalid or too many.
func decodeCards(body []byte, from *registry.Peering, now time.Time) (*fetched, error) {
	var sent struct {
		Cards Cards `json:"cards"`
	}
	if err := strictjson.Decode(body, &sent); err != nil {
		return nil, err
	}
	others := sent.Cards.Others
	f := &fetched{digests: sent.Cards.Digests, checked: min(len(others), MaxCards)}
	if raw := sent.Cards.Card; len(raw) > 0 {
		c, err := DecodeCard(raw, now)
		if err == nil && !isPartner(from, partyOf(&c)) {
			err = fault.Invalid("card",
				"Invalid introduction data: the peer's description of itself does not match its peering with this cluster.")
		}
		if err == nil {
			f.own = &partnerCard{c, slices.Clone(raw), contentDigest(c)}
		} else {
			f.refused, f.why = 1, err
		}
	}
	for _, raw := range others[:f.checked] {
		if c, err := DecodeCard(raw, now); err == nil {
			f.others = append(f.others, c)
		} else {
			f.refused, f.why = f.refused+1, err
		}
	}
	if surplus := len(others) - MaxCards; surplus > 0 {
		f.refused, f.why = f.refused+surplus, fault.Invalid("others", "A peer must introduce at most %d organisations.",
			MaxCards)
	}
	return f, nil
}

func (s *Service) fetch(ctx context.Context, from *registry.Peering) (*fetched, error) {
	body, err := s.o.Peers.Fetch(ctx, from, CardsPath, maxCardsBody)
	if err != nil {
		return nil, err
	}
	return decodeCards(body, from, time.Now())
}

// Run keeps the partners' cards in memory until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var fetches sync.WaitGroup
	defer fetches.Wait()
	s.o.Peers.Subscribe(s.adopt)
	for {
		due, wait := s.update(time.Now())
		for peeringID, src := range due {
			fetches.Go(func() { s.renew(ctx, peeringID, src) })
		}
		if !retry.Wait(ctx, nil, 100*time.Millisecond) || !retry.Wait(ctx, s.wake, wait) { // the first gathers changes
			return
		}
	}
}

// adopt records what the nodes of these peerings announce now.
func (s *Service) adopt(peeringIDs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, peeringID := range peeringIDs {
		announced, answering := announcements(s.o.Peers.Nodes(peeringID))
		switch src := s.sources[peeringID]; {
		case src == nil && announced == nil:
			continue
		case src == nil:
			s.sources[peeringID] = &source{announced: announced}
		case answering && announced == nil:
			delete(s.sources, peeringID)
		default:
			src.announced = announced
		}
		retry.Signal(s.wake)
	}
}

// announcements returns the digests of the nodes that answer, by stack id, or nil if none has cards.
func announcements(nodes []registry.Peer) (digests map[string]registry.CardDigests, answering bool) {
	for _, n := range nodes {
		answering = answering || n.Reachable
		if n.Reachable && agreed(&n) && n.Capabilities.Cards != nil {
			if digests == nil {
				digests = map[string]registry.CardDigests{}
			}
			digests[n.StackID] = *n.Capabilities.Cards
		}
	}
	return digests, answering
}

// update returns the sources to fetch from now, and the time until the next one is due.
func (s *Service) update(now time.Time) (due map[string]*source, wait time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	free := fetchesAtOnce
	for peeringID, src := range s.sources {
		if p, _ := s.o.Peerings.ByID(peeringID); !p.Live() {
			delete(s.sources, peeringID)
		} else if src.fetching {
			free--
		}
	}
	due, wait = map[string]*source{}, renewEvery
	for peeringID, src := range s.sources {
		at := src.dueAt
		if !maps.Equal(src.announced, src.asked) {
			at = src.notBefore
		}
		switch {
		case src.fetching || src.announced == nil:
		case at.After(now):
			wait = min(wait, at.Sub(now))
		case len(due) < free: // the others follow when one of these ends
			src.fetching, src.asked, due[peeringID] = true, src.announced, src
		}
	}
	return due, wait
}

// renew fetches a partner's cards, and decides when to do so again.
func (s *Service) renew(ctx context.Context, peeringID string, src *source) {
	defer retry.Signal(s.wake)
	p, _ := s.o.Peerings.ByID(peeringID)
	cards, err := s.fetch(ctx, &p)
	log := s.o.Logger.With(zap.String("peering_id", peeringID), zap.String("organization", p.Organization))
	switch {
	case ctx.Err() != nil:
		return
	case err != nil:
		log.Warn("failed to fetch the list of organisations that the peer can introduce", zap.Error(err))
	case cards.refused > 0:
		log.Warn("skipped invalid entries in the list of organisations that the peer can introduce",
			zap.Int("cards", cards.refused), zap.Error(cards.why))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	pause, settled := minPause, false
	if err == nil {
		src.cards, pause = cards, minPause+time.Duration(cards.checked)*pausePerCard
		// The node that answered may lag behind another one, or this side behind the partner's new CA.
		settled = (cards.own != nil || cards.digests.Own == "") &&
			!slices.ContainsFunc(slices.Collect(maps.Values(src.asked)), func(d registry.CardDigests) bool {
				return d != cards.digests
			})
	}
	now := time.Now()
	src.fetching, src.notBefore = false, now.Add(pause)
	if settled {
		src.backoff, src.dueAt = 0, now.Add(retry.Jitter(renewEvery))
		return
	}
	src.backoff = min(max(2*src.backoff, pause), maxBackoff)
	src.dueAt = now.Add(src.backoff)
}

// eachSource calls visit with the cards of each active partner that answers. What the partner no
// longer announces is left out at once, without waiting for the next fetch.
func (s *Service) eachSource(visit func(*registry.Peering, *fetched)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for peeringID, src := range s.sources {
		p, _ := s.o.Peerings.ByID(peeringID)
		if p.State != registry.PeeringActive || src.cards == nil {
			continue
		}
		var current fetched
		for _, d := range src.announced {
			if d.Own != "" {
				current.own = src.cards.own
			}
			if d.Others != "" {
				current.others = src.cards.others
			}
		}
		visit(&p, &current)
	}
}
