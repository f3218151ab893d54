package tenantimport

import (
	"context"
	"fmt"
	"strings"

	"github.com/nexixai/agentos/agent/tool"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

// checkMemoryIsScreened fails if the tenant would lack a ruleset that may have kept the runs' memory
// from an embedding model. All rulesets of a tenant apply to imported values, but no others.
func (j *job) checkMemoryIsScreened(ctx context.Context) error {
	importsRunMemory := false
	for name, ns := range j.from.namespaces {
		if ns.excluded == "" && tool.IsRunMemory(name) {
			importsRunMemory = true
		}
	}
	if !importsRunMemory || j.from.chosen.all {
		return nil
	}

	selected := make(map[string]bool)
	for _, d := range j.from.definitions {
		if d.Noun == kindRuleset {
			selected[d.ID] = d.Selected
		}
	}

	var missing []string
	err := j.from.dir.Each(ctx, kindRuleset, func(r exportdir.Record) error {
		var ruleset struct {
			ID string `json:"policy_id"`
		}
		if r.Decode(&ruleset) != nil || !id.Valid(ruleset.ID) || selected[ruleset.ID] {
			return nil // a damaged record that isn't selected doesn't stop the import
		}

		_, err := j.c.GetRuleset(ctx, ruleset.ID)
		if fault.Is(err, fault.NotFound) {
			missing = append(missing, ruleset.ID)
			return nil
		}
		return err
	})

	if err != nil || len(missing) == 0 {
		return err
	}

	lacking := fmt.Errorf("the tenant lacks the export's rulesets %s, so they wouldn't redact what an embedding model gets "+
		"of the runs' memory", cli.Escape(strings.Join(missing, ", ")))
	return cli.Fail(cli.ExitConflict, lacking, "to import them too, add --only ruleset")
}
