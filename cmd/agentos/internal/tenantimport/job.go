package tenantimport

import (
	"context"
	"errors"
	"time"

	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// progressInterval is the least time between two updates of the progress bar.
const progressInterval = 100 * time.Millisecond

// job is one run of the command.
type job struct {
	apply.ImportOptions
	a        *cli.App
	c        *cli.Conn
	tenantID string
	from     *source

	definitions *apply.Import
	// documents are the exported files that differ from the tenant's, sorted.
	documents []*document
	tally     tally

	bar      *cli.Progress
	finished int
	shownAt  time.Time
}

func (j *job) run(ctx context.Context) error {
	if err := j.plan(ctx); err != nil {
		return err
	}

	j.sayDocuments()

	err := j.write(ctx)
	if err == nil {
		err = j.warnOfConcurrentLoads(ctx)
	}

	j.definitions.PrintWarnings(ctx)
	if err != nil {
		j.sayInterrupted()
		return err
	}
	return j.printSummary(ctx)
}

// plan makes all checks that are possible before the first write.
func (j *job) plan(ctx context.Context) (err error) {
	if j.from.chosen.all {
		if err := j.checkSettings(ctx); err != nil {
			return err
		}
	}

	j.definitions, err = apply.PlanImport(ctx, j.a, j.c, j.from.definitions, j.ImportOptions)
	if err != nil {
		return withAdvice(err)
	}

	if j.from.chosen.all {
		if err := j.checkDefaultRules(ctx); err != nil {
			return err
		}
	}

	if err := j.checkMemoryIsScreened(ctx); err != nil {
		return err
	}

	if err := j.decideDocuments(ctx); err != nil {
		return err
	}

	if j.DryRun {
		return nil
	}
	return j.definitions.CheckSecretFiles()
}

// write imports the kinds in their order, and counts the outcomes. In a dry run, it only counts.
func (j *job) write(ctx context.Context) error {
	j.tally = make(tally)
	for name, ns := range j.from.namespaces {
		if ns.excluded != "" {
			j.tally.skip(selector{kindMemory, name}, ns.values, ns.excluded)
		}
	}

	total := len(j.from.budgets) + j.from.countValues()
	for _, d := range j.from.definitions {
		written := d.Outcome == apply.Created || d.Outcome == apply.Replaced
		switch {
		case !d.Selected:
		case d.Outcome == apply.Skipped:
			j.tally.skip(selector{d.Noun, d.ID}, 1, pausedWebhook)
		case written && !j.DryRun:
			total++
		default:
			j.tally.add(selector{d.Noun, d.ID}, d.Outcome)
		}
	}

	j.bar = j.a.NewProgress(total)
	defer j.bar.Clear()

	for _, kind := range importedKinds() {
		if err := j.writeKind(ctx, kind); err != nil {
			return err
		}
	}
	return nil
}

func (j *job) writeKind(ctx context.Context, kind string) error {
	switch {
	case kind == kindMemory:
		return j.mergeAll(ctx, j.eachValue)
	case kind == kindBudget:
		return j.mergeAll(ctx, j.eachBudget)
	case j.DryRun:
		return nil
	}

	err := j.definitions.Write(ctx, kind, func(d *apply.Definition) { j.done(d.Noun, d.ID, d.Outcome) })
	return withAdvice(err)
}

// done counts a record, and shows the progress.
func (j *job) done(kind, recordID string, outcome apply.Outcome) {
	what := selector{kind, recordID}
	j.tally.add(what, outcome)
	j.finished++

	if time.Since(j.shownAt) >= progressInterval {
		j.bar.Show(j.finished, what.String())
		j.shownAt = time.Now()
	}
}

// withAdvice says how to go on after a node has refused a definition.
func withAdvice(err error) error {
	if err == nil || errors.Is(err, context.Canceled) || cli.HasHint(err) {
		return err
	}
	return cli.WithHint(err, "correct the cause, or remove the record's line from its file, and run the command again")
}
