package backend

import (
	"encoding/json"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// checkCanary checks the canary of a tier with these models, and fills in its default.
func (b *Backends) checkCanary(c *model.Canary, models []string) error {
	if c.By == "" {
		c.By = model.CanaryByTenant
	}
	switch backend, name, _ := strings.Cut(c.Model, "/"); {
	case c.Percent < 1 || c.Percent > 100:
		return fault.Invalid("tier.canary.percent", "A canary's percent is a whole number from 1 to 100.")
	case c.By != model.CanaryByTenant && c.By != model.CanaryByAgent:
		return fault.Invalid("tier.canary.by", "A canary is by tenant or by agent.")
	case name == "":
		return fault.Invalid("tier.canary.model", "Name the canary with its backend, as in openai/gpt-4o.")
	case !b.has(backend):
		return fault.Invalid("tier.canary.model", "The backend of %.128q isn't connected.", c.Model)
	case len(models) == 0:
		return fault.Invalid("tier.models", "A tier with a canary needs models for the other calls.")
	}
	return nil
}

// decodeCanary returns a stored canary. A missing or unreadable one is nil.
func decodeCanary(raw []byte) (c *model.Canary) {
	if json.Unmarshal(raw, &c) != nil {
		return nil
	}
	return c
}
