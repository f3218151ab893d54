package apply

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/rawjson"
)

// triggerSecret is the path of a trigger's secret.
const triggerSecret = "event.secret"

// nameVariables gives each secret that a tenant's export lacks the variable that "agentos export"
// names for it. URLs that the export has whole need none, but they stay out of messages.
func nameVariables(all []*Definition) {
	e := &export{taken: make(map[string]bool)}
	contested := contestedVariables(all)

	for _, d := range all {
		d.variables = make(map[string]string)

		_, _ = rewrite(d.object.definition, func(f *field) error {
			if !f.holdsSecret() {
				return nil
			}

			variable := e.variable(d.ID, f.path)
			if name := secretVariable(d.ID, f.path); contested[name] {
				variable = fmt.Sprintf("%s_%08X", name, crc32.ChecksumIEEE([]byte(d.ID+" "+f.path)))
			}

			if f.isWholeURL() {
				d.object.hidden = append(d.object.hidden, *f)
			} else if d.hasMasks() {
				d.variables[f.path] = variable
			}
			return nil
		})
	}
}

// hasMasks reports whether an export of this kind has masks in place of secrets.
func (d *Definition) hasMasks() bool { return d.Noun == nounTool || d.Noun == nounWebhook }

// isWholeURL reports whether f is a URL in which a node has masked nothing.
func (f *field) isWholeURL() bool {
	return f.typ == urlField && !mask.InURL(decoded[string](f.value))
}

// contestedVariables returns the names that the secrets of several objects would have. Numbering those
// would let an object read another's secret, once the other's line is removed from the export.
func contestedVariables(all []*Definition) map[string]bool {
	owners := make(map[string]*Definition)
	contested := make(map[string]bool)

	for _, d := range all {
		_, _ = rewrite(d.object.definition, func(f *field) error {
			if !d.hasMasks() || !f.holdsSecret() || f.isWholeURL() {
				return nil
			}

			name := secretVariable(d.ID, f.path)
			if owner := owners[name]; owner != nil && owner != d {
				contested[name] = true
			}
			owners[name] = d
			return nil
		})
	}
	return contested
}

// readSecrets puts the values of d's variables into its definition, and returns an error for each
// that has none. stored is the object that d replaces, or nil.
func (d *Definition) readSecrets(a *cli.App, stored members) (missing []error) {
	o := d.object
	read := func(path, variable string) []byte {
		value := strings.TrimSpace(a.Getenv(variable, ""))
		if value == "" || value == agent.ShownSecret {
			missing = append(missing, o.errorAt(path, "%s: the environment variable %s must be set to the secret of %s",
				o.name, variable, path))
		}
		return rawjson.Quote(value)
	}

	switch {
	case d.Noun == nounSchedule:
		d.readSendersSecret(stored, read)
	case d.hasMasks():
		d.dropIgnoredSecrets()
		o.definition, _ = rewrite(o.definition, func(f *field) error {
			if variable, needed := d.variables[f.path]; needed {
				f.value = read(f.path, variable)
			}
			return nil
		})
	}
	return missing
}

// readSendersSecret sets the secret of a trigger whose sender chooses it. A node generates any other.
func (d *Definition) readSendersSecret(stored members, read func(path, variable string) []byte) {
	m := d.object.definition.find("event")
	if m == nil || parseMembers(m.value) == nil {
		return
	}

	event := slices.DeleteFunc(parseMembers(m.value), func(m member) bool { return m.name == "secret" })
	config := trigger.Config{Verify: event.text("verify")}

	former := stored.find("event")
	keepsSecret := former != nil && parseMembers(former.value).text("verify") == config.Verify
	if config.SendersSecret() != "" && !keepsSecret {
		event = append(event, member{"secret", read(triggerSecret, variableName(d.ID+"_"+triggerSecret))})
	}
	m.value = event.encode()
}

// dropIgnoredSecrets removes the members of a tool's config that a node masks although it ignores them,
// such as header for headers. Their masks must not be stored.
func (d *Definition) dropIgnoredSecrets() {
	m := d.object.definition.find("config")
	if m == nil || parseMembers(m.value) == nil {
		return
	}

	config := slices.DeleteFunc(parseMembers(m.value), func(m member) bool {
		ignored := decoded[string](m.value) == agent.ShownSecret && d.variables["config."+m.name] == ""
		if ignored {
			warning := fmt.Sprintf("config.%s is left out, because the export doesn't have its value.", m.name)
			d.object.warnings = append(d.object.warnings, warning)
		}
		return ignored
	})

	m.value = config.encode()
	d.wanted.find("config").value = m.value
}
