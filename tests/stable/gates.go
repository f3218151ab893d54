package stable

import (
	"fmt"
	"go/constant"
	"go/types"
	"slices"
	"strings"
)

// Features returns the store version of each constant of package feature, by names such as "feature.Offers".
// It fails if a feature is above the node's own store version, since no cluster could have it.
func Features(root string) (map[string]int, error) {
	_, from, err := compile(root)
	if err != nil {
		return nil, err
	}
	pkg, err := from.Import(module + "storage/feature")
	if err != nil {
		return nil, err
	}
	registry, err := from.Import(module + "peer/registry")
	if err != nil {
		return nil, err
	}
	supported, _ := constant.Int64Val(registry.Scope().Lookup("StoreVersion").(*types.Const).Val())
	versions := map[string]int{}
	for _, name := range pkg.Scope().Names() {
		if c, ok := pkg.Scope().Lookup(name).(*types.Const); ok && c.Type().String() == pkg.Path()+".Feature" {
			version, _ := constant.Int64Val(c.Val())
			if version > supported {
				return nil, fmt.Errorf("feature.%s must be at most registry.StoreVersion (%d), got %d", name, supported, version)
			}
			versions["feature."+name] = int(version)
		}
	}
	return versions, nil
}

// Gates is the reviewed list of the arguments that released store commands have gained. A leader of
// the release silently drops them.
type Gates struct {
	// Entries are the lines of gates.txt, which describes their format.
	Entries []string
	// Features is the result of Features, and ReleasedVersion the store version of the latest release.
	Features        map[string]int
	ReleasedVersion int
}

// Check returns the new arguments that have no entry, and the entries that are invalid or stale.
// released and now are results of StoreCommands.
func (g Gates) Check(released, now []string) (problems []string) {
	old := argumentPaths(released)
	added := slices.DeleteFunc(argumentPaths(now), func(path string) bool {
		command, _, _ := strings.Cut(path, " ")
		_, isOld := slices.BinarySearch(old, path)
		return isOld || !slices.Contains(released, command)
	})
	report := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	for _, entry := range g.Entries {
		path, gate, ok := strings.Cut(entry, ": ")
		if !ok {
			report(`gates.txt: got %q, want the form "COMMAND PATH: GATE"`, entry)
			continue
		}
		covered := func(p string) bool {
			rest, ok := strings.CutPrefix(p, path)
			return ok && (rest == "" || strings.ContainsAny(rest[:1], ".[{"))
		}
		if !slices.ContainsFunc(added, covered) || slices.ContainsFunc(old, covered) {
			report("gates.txt: %q must be a new argument of a released command, and listed once", path)
			continue
		}
		added = slices.DeleteFunc(added, covered)
		if reason, ok := strings.CutPrefix(gate, "safe to drop: "); ok && strings.TrimSpace(reason) != "" {
			continue
		}
		if version, ok := g.Features[gate]; !ok {
			report(`gates.txt: %s: got %q, want a constant of package feature or "safe to drop: REASON"`, path, gate)
		} else if version <= g.ReleasedVersion {
			report("gates.txt: %s: %s has store version %d, want one above %d", path, gate, version, g.ReleasedVersion)
		}
	}
	for _, path := range added {
		report("%s is new, and a leader of the latest release drops it: tests/stable/gates.txt must have a line %q "+
			"(see docs/releasing.md)", path, path+": feature.NAME")
	}
	return problems
}

// argumentPaths returns the sorted paths of the lines that describe arguments.
func argumentPaths(lines []string) (paths []string) {
	for _, line := range lines {
		path, _, _ := strings.Cut(line, ": ")
		if _, value, _ := strings.Cut(path, " "); strings.HasPrefix(value, "args") {
			paths = append(paths, path)
		}
	}
	return sorted(paths)
}
