package query

import (
	"golang.org/x/text/unicode/norm"

	"github.com/nexixai/agentos/agent/run/internal/state"
)

// ComposedLabelPrefix returns the key prefix of the index that a new run with this label is added to.
func ComposedLabelPrefix(tenantID, key, value string) string {
	return state.LabelPrefix(tenantID, norm.NFC.String(key), norm.NFC.String(value))
}

// LabelKeys returns the key prefixes of the indexes that may list a run with this label. An old run
// may be listed under the spelling that it was given.
func LabelKeys(tenantID, key, value string) []string {
	given := state.LabelPrefix(tenantID, key, value)
	composed := ComposedLabelPrefix(tenantID, key, value)
	if given == composed {
		return []string{given}
	}
	return []string{composed, given}
}
