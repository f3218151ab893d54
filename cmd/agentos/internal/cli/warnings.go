package cli

import (
	"strings"
	"sync"

	"github.com/nexixai/agentos/api/client"
)

// nodeWarnings is what a command has printed of the warnings in responses.
type nodeWarnings struct {
	mu   sync.Mutex
	said map[string]bool
	// own is set by PrintsOwnWarnings.
	own bool
}

// PrintsOwnWarnings keeps the warnings of writes from being printed as they arrive.
func (a *App) PrintsOwnWarnings() { a.warnings.own = true }

// SayWarnings prints the warnings of c's last response. Those of a write are printed without it.
func (a *App) SayWarnings(c *Conn) {
	a.sayWarningsOf(&c.answer)
	a.nonRedacting = append(a.nonRedacting, c.answer.NonRedactingRulesets()...)
}

// wrote gets the response to every write, so that a later call or failure can't hide its warnings.
func (a *App) wrote(answer *client.Answer) {
	if !a.warnings.own {
		a.sayWarningsOf(answer)
	}
}

// sayWarningsOf prints those warnings of a response that the command hasn't printed yet.
func (a *App) sayWarningsOf(answer *client.Answer) {
	texts := answer.Warnings()
	if names := answer.Ignored(); len(names) > 0 {
		texts = append(texts, "the node ignored unknown fields: "+strings.Join(names, ", "))
	}

	w := &a.warnings
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.said == nil {
		w.said = make(map[string]bool)
	}
	for _, text := range texts {
		if !w.said[text] {
			w.said[text] = true
			a.Say("warning: %s", Escape(text))
		}
	}
}
