package introduction

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/peer/trust/trusttest"
)

// author returns an organisation, one of its nodes, and a partner's peering with it.
func author(tb testing.TB) (trust.Party, *trust.Credentials, *registry.Peering) {
	org := trusttest.New(tb, "initech.test")
	self := trust.Party{
		Organization: "initech", TrustDomain: "initech.test", ClusterID: "clu_i", CA: org.Fingerprint(), Addresses: []string{"a:1"},
	}
	return self, org.Node("stk_i"), &registry.Peering{
		Organization: self.Organization, TrustDomain: self.TrustDomain, ClusterID: self.ClusterID,
		Fingerprints: registry.Fingerprints{Theirs: self.CA},
	}
}

// A card with more than fits is shortened, lives for seven days, and keeps its digest when renewed.
func TestCard(t *testing.T) {
	self, node, _ := author(t)
	self.Addresses = slices.Repeat([]string{strings.Repeat("h", 100) + ":1"}, 20)
	card, now := newCard(self, slices.Repeat([]string{strings.Repeat("ü", 200)}, 500)), time.Now()
	for _, issued := range []time.Time{now, now.Add(24 * time.Hour)} {
		raw, err := signCard(node, card, issued)
		if err != nil || len(raw) > MaxCard {
			t.Fatalf("a card of %d bytes: %v", len(raw), err)
		}
		got, err := DecodeCard(raw, issued.Add(Validity-time.Minute))
		if err != nil || len(got.Offers) == 0 || contentDigest(got) != contentDigest(card) {
			t.Errorf("decoded %+v: %v", got, err)
		}
		for _, at := range []time.Time{issued.Add(Validity), issued.Add(-time.Hour)} {
			if _, err := DecodeCard(raw, at); err == nil {
				t.Errorf("a card of %v is valid at %v", issued, at)
			}
		}
	}
}

// FuzzDecodeCards: whatever a partner sends, the only card that passes is the one that was signed.
func FuzzDecodeCards(f *testing.F) {
	self, node, peering := author(f)
	now := time.Now()
	raw, err := signCard(node, newCard(self, []string{"Translator"}), now)
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte(`{"cards":{"card":` + string(raw) + `,"others":[` + string(raw) + `,null,7,{"payload":"e30="}]}}`))
	f.Add([]byte(`{"cards":{"card":null,"digests":{"own":1}}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		cards, err := decodeCards(body, peering, now)
		if err != nil {
			return
		}
		if cards.own != nil {
			cards.others = append(cards.others, cards.own.Card)
		}
		for _, c := range cards.others {
			if c.Organization != "initech" || !reflect.DeepEqual(c.Offers, []string{"Translator"}) {
				t.Errorf("nobody has signed %+v", c)
			}
		}
	})
}

// FuzzDecodeSigned signs the payload itself, as an introducer can, to get past the signature.
func FuzzDecodeSigned(f *testing.F) {
	self, node, _ := author(f)
	now := time.Now()
	inv, err := trust.NewInvitation(trust.Invitation{PeeringID: "prg_1", Party: self, ExpiresAt: now.Add(time.Hour)})
	if err != nil {
		f.Fatal(err)
	}
	card := newCard(self, nil)
	card.IssuedAt, card.ExpiresAt = now, now.Add(time.Hour)
	for _, v := range []any{card, message{typeRequest, "globex", self.CA, inv.Encode(), now}, nil} {
		payload, _ := json.Marshal(v)
		f.Add(payload)
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		signed := func(label string) []byte {
			signature, err := node.Sign(append([]byte(label), payload...))
			if err != nil {
				t.Fatal(err)
			}
			raw, _ := json.Marshal(envelope{payload, signature})
			return raw
		}
		asCard, asMessage := signed(cardLabel), signed(messageLabel)
		if c, err := DecodeCard(asCard, now); err == nil {
			if p := peerOf(&registry.SeenCard{Card: c}); c.Fingerprint != self.CA || trust.IsURL(p.Address) || !c.ExpiresAt.After(now) {
				t.Errorf("accepted the card %+v", c)
			}
		}
		if _, inv, err := decodeMessage(asMessage, now); err == nil && (inv.CA != self.CA || inv.ExpiresAt.Sub(now) > Validity+maxSkew) {
			t.Errorf("accepted the invitation %+v", inv.Party)
		}
		_, notCard := DecodeCard(asMessage, now)
		if _, _, notMessage := decodeMessage(asCard, now); notCard == nil || notMessage == nil {
			t.Error("a signature holds for the other label")
		}
	})
}
