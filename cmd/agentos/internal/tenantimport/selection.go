package tenantimport

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/exportdir"
)

// The kinds that need special care. The others are definitions.
const (
	kindRuleset = "ruleset"
	kindBudget  = "budget"
	kindMemory  = "memory"
	kindTool    = "tool"
)

// importedKinds returns the kinds in the order in which they are written. The safeguards come first,
// because embedding memory costs money, and sends text to a model.
func importedKinds() []string {
	return []string{kindRuleset, kindBudget, kindMemory, kindTool, "agent", "route", "schedule", "webhook"}
}

func kindList() string { return strings.Join(importedKinds(), ", ") }

// selector is a value of --only. Without an id, it selects a whole kind.
type selector struct{ kind, id string }

func (s selector) String() string { return strings.TrimSuffix(s.kind+"/"+s.id, "/") }

// selection is what the flags select.
type selection struct {
	all     bool
	only    []selector
	matched map[selector]bool
}

func parseSelection(all bool, only []string) (*selection, error) {
	if all == (len(only) > 0) {
		return nil, cli.UsageError("specify either --all or --only KIND[/ID]")
	}

	s := &selection{all: all, matched: make(map[selector]bool)}
	for _, text := range only {
		kind, recordID, hasID := strings.Cut(text, "/")
		_, exported := exportdir.KindOf(kind)
		imported := slices.Contains(importedKinds(), kind)

		switch {
		case exported && !imported:
			return nil, cli.UsageError("invalid --only %q: that kind can't be imported; it must be one of %s", text, kindList())
		case !imported:
			return nil, cli.UsageError("invalid --only %q: the kind must be one of %s", text, kindList())
		case hasID && recordID == "": // an unset variable must not select the whole kind
			return nil, cli.UsageError("invalid --only %q: an id must follow the slash", text)
		}
		s.only = append(s.only, selector{kind, recordID})
	}
	return s, nil
}

// hasKind reports whether records of a kind may be selected.
func (s *selection) hasKind(kind string) bool {
	return s.all || slices.ContainsFunc(s.only, func(one selector) bool { return one.kind == kind })
}

// match reports whether a record is selected, and whether by its id. It remembers the selectors that match.
func (s *selection) match(kind, recordID string) (selected, named bool) {
	for _, one := range []selector{{kind, ""}, {kind, recordID}} {
		if slices.Contains(s.only, one) {
			s.matched[one] = true
			selected = true
			named = one.id != ""
		}
	}
	return selected || s.all, named
}

// checkMatched returns an error if a selector has matched no record.
func (s *selection) checkMatched() error {
	var unmatched []string
	for _, one := range s.only {
		if !s.matched[one] {
			unmatched = append(unmatched, "--only "+cli.Escape(one.String()))
		}
	}

	if len(unmatched) == 0 {
		return nil
	}
	return cli.Fail(cli.ExitNotFound, fmt.Errorf("nothing in the export matches %s", strings.Join(unmatched, ", ")),
		"--only KIND --dry-run lists the export's records of a kind")
}
