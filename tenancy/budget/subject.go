package budget

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The kinds of subjects, which are the values of Budget.Per.
const (
	Principal = "principal"
	User      = "user"
	Agent     = "agent"
	Buyer     = "buyer"
)

func validPer(per string) bool {
	return per == Principal || per == User || per == Agent || per == Buyer
}

// Subject is a principal, a user, an agent or a buyer.
type Subject struct {
	Per string `json:"per"`
	ID  string `json:"id"`
}

// Key returns the subject as one part of a key. The id of a user or a buyer is hashed, because
// reservations carry the name into ledgers, which outlast the tenant.
func (s Subject) Key() string {
	hashed := s.Per == User || s.Per == Buyer
	if hashed && s.ID != "" {
		return s.Per + "." + hash(s.ID)
	}
	return s.Per + "." + url.QueryEscape(s.ID)
}

func hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}

// maxIDBytes is the limit of a run's context.user_id.
const maxIDBytes = 256

func printable(text string) bool {
	return len(text) <= maxIDBytes && utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

// UserID returns the id under which a user is counted. A header may be too long or unprintable for
// an id, and is then replaced by its hash.
func UserID(named string) string {
	if printable(named) {
		return named
	}
	return "sha256:" + hash(named)
}

// Spender is on whose behalf money is spent.
type Spender struct {
	PrincipalID string `json:"principal_id,omitempty"`
	UserID      string `json:"user_id,omitempty"`
	AgentID     string `json:"agent_id,omitempty"`
	// Exempt is set for a partner's run and for the node's own work, which don't count for those three.
	Exempt bool `json:"exempt,omitempty"`
	// BuyerID is set for a partner's run, and for the runs below it.
	BuyerID string `json:"buyer_id,omitempty"`
}

// subjects returns those in whose budgets the spender counts. Some may have no id.
func (s Spender) subjects() []Subject {
	if s.Exempt {
		return []Subject{{Buyer, s.BuyerID}}
	}
	return []Subject{{Principal, s.PrincipalID}, s.User(), {Agent, s.AgentID}}
}

// Party returns for whom a run works: its buyer, or else its principal.
func (s Spender) Party() Subject {
	if s.BuyerID != "" {
		return Subject{Buyer, s.BuyerID}
	}
	return Subject{Principal, s.PrincipalID}
}

// User returns the spender's user. A call without one counts under its principal.
func (s Spender) User() Subject { return Subject{User, cmp.Or(UserID(s.UserID), s.PrincipalID)} }

type spenderKey struct{}

// WithSpender attributes to s the model calls that a memory search makes under ctx.
func WithSpender(ctx context.Context, s Spender) context.Context {
	return context.WithValue(ctx, spenderKey{}, s)
}

// SpenderFrom returns the spender of WithSpender. Background work has none, and is exempt.
func SpenderFrom(ctx context.Context) Spender {
	s, ok := ctx.Value(spenderKey{}).(Spender)
	s.Exempt = s.Exempt || !ok
	return s
}
