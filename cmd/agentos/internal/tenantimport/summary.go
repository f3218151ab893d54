package tenantimport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/cmd/agentos/internal/apply"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
)

// maxNamed is how many records a message names.
const maxNamed = 5

// counts are the outcomes of a kind, or of one definition, budget or namespace.
type counts struct {
	Kind     string `json:"kind"`
	ID       string `json:"id,omitempty"`
	Created  int    `json:"created"`
	Replaced int    `json:"replaced"`
	Equal    int    `json:"equal"`
	Differs  int    `json:"differs"`
	Skipped  int    `json:"skipped"`
	// SkippedBecause is set only with an ID.
	SkippedBecause exclusion `json:"skipped_because,omitempty"`
}

func (c *counts) name() string { return selector{c.Kind, c.ID}.String() }

// tally counts the outcomes of each definition, budget and namespace.
type tally map[selector]*counts

func (t tally) of(what selector) *counts {
	if t[what] == nil {
		t[what] = &counts{Kind: what.kind, ID: what.id}
	}
	return t[what]
}

func (t tally) add(what selector, outcome apply.Outcome) {
	switch c := t.of(what); outcome {
	case apply.Created:
		c.Created++
	case apply.Replaced:
		c.Replaced++
	case apply.Equal:
		c.Equal++
	case apply.Differs:
		c.Differs++
	}
}

func (t tally) skip(what selector, records int, because exclusion) {
	c := t.of(what)
	c.Skipped = records
	c.SkippedBecause = because
}

// sorted returns the counts in the order of the import.
func (t tally) sorted() []*counts {
	kinds := importedKinds()
	all := slices.AppendSeq([]*counts{}, maps.Values(t))

	slices.SortFunc(all, func(x, y *counts) int {
		return cmp.Or(slices.Index(kinds, x.Kind)-slices.Index(kinds, y.Kind), cmp.Compare(x.ID, y.ID))
	})
	return all
}

// byKind adds up sorted counts.
func byKind(sorted []*counts) []*counts {
	kinds := []*counts{}
	for _, c := range sorted {
		if len(kinds) == 0 || kinds[len(kinds)-1].Kind != c.Kind {
			kinds = append(kinds, &counts{Kind: c.Kind})
		}

		sum := kinds[len(kinds)-1]
		sum.Created += c.Created
		sum.Replaced += c.Replaced
		sum.Equal += c.Equal
		sum.Differs += c.Differs
		sum.Skipped += c.Skipped
	}
	return kinds
}

// summary is the result of an import.
type summary struct {
	TenantID string    `json:"tenant_id"`
	DryRun   bool      `json:"dry_run"`
	Kinds    []*counts `json:"kinds"`
	Records  []*counts `json:"records"`
	// Documents are the loaded files that differed from the tenant's before the import.
	Documents []*document `json:"documents,omitempty"`
	// ToResume are the schedules and triggers that were active in the export, and are paused.
	ToResume []string `json:"to_resume"`

	// These are set with --all. NotImportable counts the records that stay behind, by their kind.
	NotImportable map[string]int `json:"not_importable,omitempty"`
	ExportedAt    time.Time      `json:"exported_at,omitzero"`
}

func (j *job) summarize(ctx context.Context) (*summary, error) {
	s := &summary{TenantID: j.tenantID, DryRun: j.DryRun, Records: j.tally.sorted(), ToResume: j.toResume()}
	s.Documents = j.documents
	s.Kinds = byKind(s.Records)
	if !j.from.chosen.all {
		return s, nil
	}

	s.ExportedAt = j.from.audit.exportedAt
	s.NotImportable = make(map[string]int)
	for _, k := range exportdir.Kinds() {
		if k.Use != exportdir.LeftBehind {
			continue
		}

		n, err := j.from.dir.Count(ctx, k.Member)
		if err != nil {
			return nil, err
		}
		s.NotImportable[k.Member] = n
	}
	return s, nil
}

// toResume returns the paused schedules that were active in the export. It includes those that exist
// already, because an interrupted import may have created them.
func (j *job) toResume() []string {
	ids := []string{}
	for _, d := range j.from.definitions {
		imported := d.Outcome == apply.Created || d.Outcome == apply.Equal
		if imported && d.Paused && d.WasActive() {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

func (j *job) printSummary(ctx context.Context) error {
	s, err := j.summarize(ctx)
	if err != nil {
		return err
	}

	rows := s.Kinds
	if j.DryRun {
		rows = s.Records
	}
	err = j.a.PrintResult(s, func(t *cli.Table) {
		for _, c := range rows {
			t.Row(cli.Untruncated(c.name()), c.Created, c.Replaced, c.Equal, c.Differs, c.Skipped)
		}
	}, "kind", "created", "replaced", "equal", "differs", "skipped")

	j.sayOmitted(s.Records)
	if !j.DryRun {
		j.sayHowToResume(s.ToResume)
	}
	if j.from.chosen.all {
		j.sayWhatStaysBehind(s)
	}
	if j.DryRun {
		j.a.Say("this was a dry run; nothing was written")
	}
	return err
}

func (j *job) sayHowToResume(scheduleIDs []string) {
	if len(scheduleIDs) == 0 {
		return
	}

	j.a.Say("these schedules and triggers were active in the export, and are paused here; " +
		"new ones run with the rights of the key that imported them")
	for _, scheduleID := range scheduleIDs {
		j.a.Say("to resume %s with a key of the tenant: agentos schedules resume %s --tenant %s",
			scheduleID, scheduleID, cli.ShellQuote(j.tenantID))
	}
}

// sayOmitted explains the records that were selected, but neither written nor equal.
func (j *job) sayOmitted(records []*counts) {
	var differing []string
	skipped := make(map[exclusion][]string)

	inDocuments := make(map[selector]int) // sayDocuments has explained these
	for _, file := range j.documents {
		if file.Kept {
			inDocuments[selector{kindMemory, file.Namespace}] += len(file.passages)
		}
	}

	for _, c := range records {
		if c.Differs > inDocuments[selector{c.Kind, c.ID}] {
			differing = append(differing, c.name())
		}
		if c.Skipped > 0 {
			skipped[c.SkippedBecause] = append(skipped[c.SkippedBecause], c.name())
		}
	}

	for _, because := range slices.Sorted(maps.Keys(skipped)) {
		j.a.Say("warning: skipped %s: %s", someOf(skipped[because]), because)
	}
	if len(differing) > 0 {
		j.a.Say("warning: kept the tenant's own version of what differs in %s; --overwrite replaces it", someOf(differing))
	}
}

func someOf(names []string) string {
	if len(names) <= maxNamed {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
}

func (j *job) sayWhatStaysBehind(s *summary) {
	var left []string
	for _, k := range exportdir.Kinds() {
		if n := s.NotImportable[k.Member]; n > 0 {
			left = append(left, fmt.Sprintf("%s (%d)", strings.TrimSuffix(k.File, ".jsonl"), n))
		}
	}
	if len(left) > 0 {
		j.a.Say("can't be imported: %s", strings.Join(left, ", "))
	}

	j.a.Say("warning: spending isn't imported, so budgets and quotas start at zero")

	when := "the export's time is unknown"
	if !s.ExportedAt.IsZero() {
		when = "the export is from " + s.ExportedAt.UTC().Format(time.RFC3339)
	}
	j.a.Say("warning: %s; repeat every deletion and erasure since then, or since the backup if it is a drill's", when)
}

// sayInterrupted says how far a failed import has come.
func (j *job) sayInterrupted() {
	written := 0
	for _, c := range j.tally {
		written += c.Created + c.Replaced
	}

	if written > 0 && !j.DryRun {
		j.a.Say("records written so far: %d; run the command again to import the rest", written)
	}
}
