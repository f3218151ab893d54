package apply

import (
	"context"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// Outcome is what an import does with a record.
type Outcome string

// The outcomes. A record that differs is left as the tenant has it.
const (
	Created  Outcome = "created"
	Replaced Outcome = "replaced"
	Equal    Outcome = "equal"
	Differs  Outcome = "differs"
	Skipped  Outcome = "skipped"
)

// ImportOptions are the flags of an import.
type ImportOptions struct {
	Overwrite  bool
	DryRun     bool
	SecretsOut string
}

// Import is the planned import of definitions. Unlike apply, it deletes nothing, starts nothing, and
// replaces a definition only with Overwrite.
type Import struct {
	ImportOptions
	s           *session
	definitions []*Definition
	stored      map[name]members
}

// PlanImport sets the outcome of each selected definition, and checks those that will be written. It
// writes nothing. The definitions must be in the order of their kinds, and include the tools that
// aren't selected, because the names of variables depend on them.
func PlanImport(ctx context.Context, a *cli.App, c *cli.Conn, all []*Definition, o ImportOptions) (*Import, error) {
	nameVariables(all)

	im := &Import{
		ImportOptions: o,
		s:             &session{a: a, c: c, options: options{writes: true, secretsOut: o.SecretsOut}},
		definitions:   slices.DeleteFunc(slices.Clone(all), func(d *Definition) bool { return !d.Selected }),
		stored:        make(map[name]members),
	}
	if len(im.definitions) == 0 {
		return im, nil
	}

	stored, err := listObjects(ctx, c.With(client.Call{Consistency: client.Linearizable}))
	if err != nil {
		return nil, err
	}
	for _, o := range stored {
		im.stored[o.name] = o.all
	}

	if err := im.decideAll(ctx); err != nil {
		return nil, err
	}
	if err := im.readSecrets(); err != nil {
		return nil, err
	}
	if err := im.planAll(ctx); err != nil {
		return nil, err
	}
	if err := im.checkEqualServers(ctx); err != nil {
		return nil, err
	}
	return im, nil
}

func (im *Import) decideAll(ctx context.Context) error {
	bar := im.s.a.NewProgress(len(im.definitions))
	defer bar.Clear()

	for i, d := range im.definitions {
		bar.Show(i, "comparing "+d.object.name.String())
		im.decide(ctx, d)
	}
	return ctx.Err()
}

// decide compares a definition with the stored object, and sets its outcome.
func (im *Import) decide(ctx context.Context, d *Definition) {
	stored, exists := im.stored[d.object.name]
	d.Paused = stored.text("status") == statusPaused
	if exists {
		d.prepareToReplace(stored)
	}

	// A put makes a webhook active, and there is no way to pause one.
	paused := d.Paused || d.exported.text("status") == statusPaused
	wouldResume := d.Noun == nounWebhook && paused && !d.Named

	switch {
	case exists && im.isEqual(ctx, d, stored):
		d.Outcome = Equal
	case exists && !im.Overwrite:
		d.Outcome = Differs
	case wouldResume:
		d.Outcome = Skipped
	case exists:
		d.Outcome = Replaced
	default:
		d.Outcome = Created
		d.object.paused = d.Noun == nounSchedule
		d.Paused = d.object.paused
	}
}

// isEqual reports whether a put of d would change nothing but secrets, which an export lacks.
func (im *Import) isEqual(ctx context.Context, d *Definition, stored members) bool {
	if len(d.differences(stored)) == 0 {
		return true
	}
	if d.Noun == nounTool && len(d.variables) > 0 { // a plan would need the secrets
		return false
	}

	// The export may be of a release with other defaults. If the node refuses the definition, it differs.
	one, err := im.s.planObject(ctx, d.object, planned{})
	return err == nil && one.Action == unchanged
}

// readSecrets gives the definitions that will be written their secrets, and reports all that are missing.
func (im *Import) readSecrets() error {
	var r reader
	for _, d := range im.definitions {
		if !d.writes() {
			continue
		}

		missing := d.readSecrets(im.s.a, im.stored[d.object.name])
		d.lacksSecrets = len(missing) > 0
		r.problems = append(r.problems, missing...)
	}

	if !im.DryRun {
		return r.err()
	}
	for _, problem := range r.problems {
		im.s.a.Say("warning: %v", problem)
	}
	return nil
}

// planAll has the node check each definition that will be written.
func (im *Import) planAll(ctx context.Context) error {
	input := make(providers)
	for _, d := range im.definitions {
		if d.writes() {
			input.add(d.object.name, d.object.definition)
		}
	}

	bar := im.s.a.NewProgress(len(im.definitions))
	defer bar.Clear()

	for i, d := range im.definitions {
		d.step = &step{Kind: d.Noun, ID: d.ID, Action: unchanged, object: d.object}

		if d.writes() && !d.lacksSecrets {
			bar.Show(i, "planning "+d.object.name.String())
			if err := im.plan(ctx, d, input); err != nil {
				return err
			}
		}
		im.s.steps = append(im.s.steps, d.step)
	}
	return im.s.checkWaitingCalls(ctx)
}

func (im *Import) plan(ctx context.Context, d *Definition, input providers) error {
	first := input.plannedFor(d.object, nil)
	if d.Noun == nounAgent && d.object.definition.text("policy_id") == "" {
		first.Rulesets = im.newRulesets() // one of them may be the tenant's default
	}

	one, err := im.s.planObject(ctx, d.object, first)
	for d.dropUnknownField(err) {
		one, err = im.s.planObject(ctx, d.object, first)
	}
	if err != nil {
		return err
	}

	if isNew := one.Action == create; isNew != (d.Outcome == Created) {
		return errModified(d)
	}
	if one.Action == unchanged {
		d.Outcome = Equal
	}
	d.step = one
	d.precedesAgent = d.Noun == nounTool && len(first.Agents) > 0
	return nil
}

func (im *Import) newRulesets() (ids []string) {
	for _, d := range im.definitions {
		if d.Noun != nounRuleset { // they come first
			break
		}
		if d.Outcome == Created {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

func errModified(d *Definition) error {
	return cli.Fail(cli.ExitConflict, fmt.Errorf("%s was modified on the server while this command was running", d.object.name),
		"run the command again")
}

// CheckSecretFiles makes sure that the secrets of new webhooks and triggers can be saved.
func (im *Import) CheckSecretFiles() error { return im.s.checkSecretFiles() }

// Write writes the planned definitions of one kind, and stops at the first that fails. It calls done
// after each write.
func (im *Import) Write(ctx context.Context, noun string, done func(*Definition)) error {
	for _, d := range im.definitions {
		if d.Noun != noun || !d.writes() {
			continue
		}

		planned := d.step.Warnings
		err := im.s.write(ctx, d.step)
		if !d.step.Applied {
			return err
		}
		if d.precedesAgent { // its put warns that the agent is missing
			d.step.Warnings = planned
		}

		done(d)
		d.noteStored()
		if err != nil {
			return err
		}
	}
	return nil
}

// noteStored warns if the node has stored something else than was exported, as it does for a key with a
// data class.
func (d *Definition) noteStored() {
	var stored members
	if m := parseMembers(d.step.answer).find(d.Noun); m != nil {
		stored = parseMembers(m.value)
	}

	for _, member := range d.differences(stored) {
		d.step.note("The stored " + member + " differs from the export's.")
	}
	d.noteServerChanges(stored)
}

// PrintWarnings prints what the node has said about the definitions.
func (im *Import) PrintWarnings(ctx context.Context) {
	if !im.DryRun {
		im.s.steps = slices.DeleteFunc(im.s.steps, func(one *step) bool { return !one.Applied && len(one.notes) == 0 })
		im.s.refreshNotices(ctx)
	}

	for _, one := range im.s.steps {
		for _, effect := range one.Effects {
			im.s.a.Say("%s: %s", one.name(), cli.Escape(effect))
		}
		im.s.warn(one)
	}
	im.s.printNotices()
}
