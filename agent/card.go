package agent

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/cardtext"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
)

// KindA2A is the kind of tools that are outside agents of the Agent2Agent protocol.
const KindA2A = "a2a"

// Card is what is pinned of an outside agent's card.
type Card struct {
	Name        string `json:"name"`
	Description string `json:"description"`
	Version     string `json:"version"`
	// Skills has the name and description of each skill.
	Skills []string `json:"skills,omitempty"`
	// URL, Binding, ProtocolVersion and Tenant describe the interface that is used.
	URL             string `json:"url"`
	Binding         string `json:"binding"`
	ProtocolVersion string `json:"protocol_version"`
	Tenant          string `json:"tenant,omitempty"`
	// InputModes are the media types that the agent takes, such as application/pdf or image/*.
	InputModes []string `json:"input_modes,omitempty"`
	// Security is a digest of the card's security schemes and requirements. An old card has none.
	Security string `json:"security,omitempty"`
}

// Takes reports whether the agent takes files of a media type.
func (c *Card) Takes(mediaType string) bool {
	group, _, _ := strings.Cut(mediaType, "/")
	return slices.ContainsFunc(c.InputModes, func(mode string) bool { return mode == mediaType || mode == group+"/*" || mode == "*/*" })
}

// hasSecret reports whether the URL of a card, which may be nil, has a secret.
func (c *Card) hasSecret() bool { return c != nil && mask.URL(c.URL) != c.URL }

// masked returns a card, which may be nil, without the secrets in its URL. It doesn't change c.
func (c *Card) masked() *Card {
	if !c.hasSecret() {
		return c
	}
	return c.withURL(mask.URL(c.URL))
}

func (c *Card) withURL(address string) *Card {
	changed := *c
	changed.URL = address
	return &changed
}

// summary returns the description of a tool that has none of its own.
func (c *Card) summary() string { return cardtext.ForTool(c.Description, c.Skills) }

// isA2A reports whether t is of the built-in kind a2a; kinds are those that the program has added.
func (t *Tool) isA2A(kinds []string) bool {
	return t.Kind == KindA2A && !slices.Contains(kinds, KindA2A)
}

// pinCard stores an outside agent's present card in t. A description that came from the former card follows.
func (c *Catalog) pinCard(ctx context.Context, t *Tool) error {
	if t.Kind != KindA2A || c.card == nil {
		return nil
	}
	card, err := c.card(ctx, t)
	if err != nil || card == nil {
		return err
	}
	if t.Description == "" || t.Card != nil && t.Description == t.Card.summary() {
		t.Description = card.summary()
	}
	t.Card = card

	return c.store.View(ctx, storage.Read{}, func(s storage.Snapshot) error {
		isOn, err := feature.CardSecurity.IsOn(s)
		if !isOn {
			card.Security = ""
		}
		return err
	})
}

// TaskStatus is what a poll has found out about an outside agent's task. It is empty while the agent
// is at work; otherwise one of Output, Err and Question is set.
type TaskStatus struct {
	Output    json.RawMessage
	Truncated bool
	Err       error
	// Question is the input of a call that needs an answer, and State what the tool wants back with it.
	// Without a Question, a State replaces the one that was polled.
	Question, State json.RawMessage
	// Unreachable says that the agent has not answered. The task may still be open.
	Unreachable bool
	// Canceled says that the agent has confirmed a cancellation, and CancelAgain that one has to be repeated.
	Canceled, CancelAgain bool
}
