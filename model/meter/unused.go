package meter

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/model"
)

// maxUnused limits the entries that one put names as unused.
const maxUnused = 20

// Unused warns of the entries that match no model of a backend, and names the closest models.
// An entry of the public list counts only if it differs from a model's name in case.
func (p *Prices) Unused(r *PriceRequest, backends []model.Backend) (warnings []string) {
	connected := p.connect(r, backends)
	initial := DefaultTable().Prices

	unused := 0
	for _, written := range slices.Sorted(maps.Keys(r.Models)) {
		provider := r.Models[written].Provider
		name := PublicName(written, provider)
		_, isInitial := initial[name]
		isForOthers := provider != "" && !connected.folded[strings.ToLower(name)] // most of the public list is
		if isForOthers || isInitial || slices.Contains(notModels(), name) || connected.matches(name) {
			continue
		}

		// An exported list has the public names of services that aren't connected.
		kind, modelName, _ := strings.Cut(name, "/")
		_, isPublic := p.o.Meter.known(kind, modelName)
		if isPublic && !connected.unlisted[modelName] {
			continue
		}

		unused++
		if unused <= maxUnused {
			warnings = append(warnings, connected.describeUnused(name))
		}
	}

	if unused > maxUnused {
		warnings = append(warnings, fmt.Sprintf("%d more prices match no model of a connected backend.", unused-maxUnused))
	}
	return warnings
}

// connectedModels are the models to which the entries of a price list can apply.
type connectedModels struct {
	ids      []string
	names    map[string]bool // by which an entry applies to a model; see Meter.listedPrice
	folded   map[string]bool // the same names in lower case
	unlisted map[string]bool // the names, without their backends, of the models that have no entry
	unknown  map[string]bool // the backends that haven't reported their models
}

func (p *Prices) connect(r *PriceRequest, backends []model.Backend) connectedModels {
	c := connectedModels{names: map[string]bool{}, folded: map[string]bool{}, unlisted: map[string]bool{}, unknown: map[string]bool{}}
	hasEntry := func(name string) bool {
		_, ok := r.Models[name]
		return ok
	}

	for _, b := range backends {
		c.unknown[b.Name] = !b.Known
		for _, m := range b.Models {
			id := b.Name + "/" + m.Model
			byKind := p.o.Meter.kind(b.Name) + "/" + m.Model
			names := []string{id, undated(id), byKind, undated(byKind)}

			c.ids = append(c.ids, id)
			for _, name := range names {
				c.names[name] = true
				c.folded[strings.ToLower(name)] = true
			}
			if !slices.ContainsFunc(names, hasEntry) {
				c.unlisted[m.Model] = true
			}
		}
	}
	return c
}

func (c connectedModels) matches(name string) bool {
	backend, _, hasBackend := strings.Cut(name, "/")
	if hasBackend && c.unknown[backend] {
		return true
	}

	prefix, isPattern := strings.CutSuffix(name, "*")
	if isPattern {
		return slices.ContainsFunc(c.ids, func(id string) bool { return strings.HasPrefix(id, prefix) })
	}
	return c.names[name]
}

func (c connectedModels) describeUnused(name string) string {
	warning := fmt.Sprintf("The price of %q is not used: it matches no model of a connected backend.", name)
	if len(c.ids) == 0 {
		return warning
	}

	written := strings.ToLower(name)
	closest := ""
	least := 0
	for _, id := range c.ids {
		lower := strings.ToLower(id)
		_, withoutBackend, _ := strings.Cut(lower, "/")
		distance := min(strictjson.Distance(written, lower), strictjson.Distance(written, withoutBackend))
		if closest == "" || distance < least {
			closest = id
			least = distance
		}
	}
	return fmt.Sprintf("%s The closest is %q.", warning, closest)
}
