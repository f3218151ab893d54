package apply

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/edit"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/jsondiff"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/tenancy"
)

// statusPaused is the status of a paused schedule or webhook.
const statusPaused = "paused"

// Definition is a ruleset, tool, agent, route, schedule or webhook of a tenant's export. Unlike a
// document of apply, it is only data: from_file and from_env mean nothing in it.
type Definition struct {
	Noun string
	// ID is a valid id, and so safe to print and to use as the name of a file.
	ID string

	// Selected says that it is to be imported, and Named that it was selected by its id.
	Selected, Named bool

	// Outcome is set by PlanImport. So is Paused, which says that a schedule is paused after the import.
	Outcome Outcome
	Paused  bool

	object   *object
	exported members // the whole record
	// wanted is what a get should show after the import: the object's definition, without its secrets.
	wanted       members
	variables    map[string]string // by the path of their secret
	lacksSecrets bool
	step         *step
	// precedesAgent says that it is a tool which calls an agent that is written later.
	precedesAgent bool
}

// NewDefinition returns the definition in a line of an export, which must be a JSON object.
func NewDefinition(noun, file string, line int, record []byte) (*Definition, error) {
	k := kindOf(noun)
	all := parseMembers(record)
	o := &object{
		name: name{noun, all.text(k.IDField)}, kind: k, file: file, line: line,
		definition: k.definition(all), set: all.text("managed_by"),
	}

	switch {
	case !id.Valid(o.id):
		return nil, fmt.Errorf("%s must be 1 to %d letters, digits, '.', '_' or '-'", k.IDField, id.MaxLen)
	case noun == nounTool && !id.ValidTool(o.id): // the prefix also keeps an export from naming any variable
		return nil, fmt.Errorf("%s must be \"tool.\" and a dotted name", k.IDField)
	case len(o.definition.encode()) > maxObject:
		return nil, fmt.Errorf("the %s must be at most %d MiB", noun, maxObject>>20)
	}

	d := &Definition{Noun: noun, ID: o.id, object: o, exported: all}
	d.wanted = slices.Clone(o.definition)
	if noun == nounRoute {
		d.spellOutRoute()
	}
	return d, nil
}

// dropUnknownField removes the field that a node has refused as unknown, and reports whether it has done so.
// It does so only in a tool's config and a schedule's request, which an earlier release stored as they
// were sent. Any other unknown field comes from a later release, and may have an effect there.
func (d *Definition) dropUnknownField(refusal error) bool {
	unknown, ok := errors.AsType[*unknownFieldError](refusal)
	if !ok {
		return false
	}

	o := d.object
	path := strings.TrimPrefix(unknown.field, d.Noun+".")
	storedAsSent := strings.HasPrefix(path, "config.") || strings.HasPrefix(path, "run_request.")
	if !storedAsSent || edit.Member[json.RawMessage](o.definition.encode(), path) == nil {
		return false
	}

	o.definition = parseMembers(edit.WithMember(o.definition.encode(), path, nil))
	o.warnings = append(o.warnings, fmt.Sprintf("%s is left out, because it has never had an effect.", path))
	return true
}

// WasActive reports whether d is a schedule that nobody had paused when it was exported.
func (d *Definition) WasActive() bool {
	running := d.exported.text("status") != statusPaused || schedule.PausedByDisabling(d.exported.text("paused_because"))
	return d.Noun == nounSchedule && running
}

func (d *Definition) writes() bool { return d.Outcome == Created || d.Outcome == Replaced }

// differences returns the members in which an object, as a node shows it, differs from d.
func (d *Definition) differences(stored members) (paths []string) {
	want := d.wanted.encode()
	got := d.object.kind.definition(stored).encode()

	for _, c := range jsondiff.Compare(jsondiff.Value{Whole: want, Shown: want}, jsondiff.Value{Whole: got, Shown: got}, nil) {
		if c.Member != triggerSecret {
			paths = append(paths, c.Member)
		}
	}

	if stored.text("managed_by") != d.exported.text("managed_by") {
		paths = append(paths, "managed_by")
	}
	return paths
}

// prepareToReplace makes a put of d replace the whole stored object. A node keeps some stored settings
// that a put omits, but the export omits them because they were off.
func (d *Definition) prepareToReplace(stored members) {
	o := d.object
	if o.set == "" && stored.text("managed_by") != "" {
		o.set = tenancy.Unmanaged
	}

	switch d.Noun {
	case nounSchedule:
		o.status = statusPaused // which keeps a paused one paused, and leaves an active one active
	case nounRoute:
		if stored.find("slow_after_ms") != nil {
			off := members{{"slow_after_ms", json.RawMessage("0")}}
			d.wanted = withDefaults(d.wanted, off)
			o.definition = withDefaults(o.definition, off)
		}
	}
}

// peerSettingsOff returns the values that turn off a route's settings for peers.
func peerSettingsOff() members {
	return members{
		{"redact", rawjson.Quote("")},
		{"no_client_tools", json.RawMessage("false")},
		{"adopt_timeout", json.RawMessage("false")},
		{"restore_values", json.RawMessage("false")},
	}
}

// spellOutRoute turns off by value what a route's record omits. Such a record has omitted the settings
// that were off, and a put would give them their defaults.
func (d *Definition) spellOutRoute() {
	route := withDefaults(d.wanted, members{{"on_failure", rawjson.Quote("none")}, {"sticky", rawjson.Quote("principal")}})

	leaves := false
	if list := route.find("targets"); list != nil {
		targets := decoded[[]json.RawMessage](list.value)
		for i, raw := range targets {
			if !decoded[client.RouteTarget](raw).Local {
				targets[i] = withDefaults(parseMembers(raw), members{{"max_data_classification", rawjson.Quote("restricted")}}).encode()
				leaves = true
			}
		}
		list.value = rawjson.MustMarshal(targets)
	}

	d.object.definition = withDefaults(route, peerSettingsOff())
	d.wanted = route
	if leaves { // otherwise a node shows only those that are on
		d.wanted = slices.Clone(d.object.definition)
	}
}

// withDefaults returns a copy of an object, with those of defaults that it lacks.
func withDefaults(object, defaults members) members {
	all := slices.Clone(object)
	for _, m := range defaults {
		if all.find(m.name) == nil {
			all = append(all, m)
		}
	}
	return all
}
