package backend

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// unlistedWarnings warns of names in model_settings that are probably wrong. Such a name adds a
// model, and leaves the intended model without its settings. listed is the adapter's list.
func (b *Backends) unlistedWarnings(ctx context.Context, rec *Record, listed []model.Info) (warnings []string) {
	if len(rec.Models) == 0 {
		return nil
	}

	switch rec.Kind {
	case "azure": // it doesn't list deployments
		listed = nil
	case "anthropic", "bedrock", "ollama": // these adapters include the names from the settings
		bare := *rec
		bare.Models = nil
		listed, _ = b.list(ctx, &bare) // the key may lack the right to list models
	}

	var prefixed, unknown []string
	for _, name := range slices.Sorted(maps.Keys(rec.Models)) {
		switch {
		case slices.ContainsFunc(listed, func(m model.Info) bool { return m.Named(name) }):
		case strings.HasPrefix(name, rec.Name+"/"):
			prefixed = append(prefixed, name)
		case len(listed) > 0:
			unknown = append(unknown, name)
		}
	}

	if len(prefixed) > 0 {
		warnings = append(warnings, fmt.Sprintf("model_settings names %s with the backend's prefix. Remove %q, or the "+
			"settings won't apply to the server's model.", fault.Enumerate(prefixed), rec.Name+"/"))
	}
	if len(unknown) > 0 {
		warnings = append(warnings, fmt.Sprintf("model_settings names %s, which the server doesn't list. Check the "+
			"spelling: settings apply only to calls with exactly that name.", fault.Enumerate(unknown)))
	}
	return warnings
}
