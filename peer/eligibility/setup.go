package eligibility

import (
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
)

// SealKey says how a member's seal key compares with the cluster's.
type SealKey string

// The values of SealKey.
const (
	KeyMatches SealKey = "matches"
	KeyMissing SealKey = "missing"
	KeyDiffers SealKey = "differs"
)

// Setup is the part of a member's configuration that runs depend on. Members exchange it.
type Setup struct {
	SealKey SealKey `json:"seal_key"`
	// WrongMode is the member's mode if the cluster was created in prod and the member runs in another.
	WrongMode string `json:"wrong_mode,omitempty"`
	// Usable are the model backends whose credentials the member has, and Unusable the others.
	Usable   []string `json:"usable,omitempty"`
	Unusable []string `json:"unusable,omitempty"`
	// Local are the backends that come from the member's settings, and not from the store.
	Local []string `json:"local,omitempty"`
	// Exclusion says why the member takes no runs, as a sentence; "" if it takes them.
	Exclusion string `json:"exclusion,omitempty"`
}

// Member is what a node knows of another member.
type Member struct {
	StackID string
	// Setup is nil if the member doesn't respond, or is starting.
	Setup *Setup
	// Serving says that the member is ready and not drained.
	Serving bool
}

// Excluded reports whether the member is known to take no runs. s may be nil.
func (s *Setup) Excluded() bool { return s != nil && s.Exclusion != "" }

// CheckSeal returns an error if the other members couldn't decrypt what this one encrypts. s may be nil.
func (s *Setup) CheckSeal() error {
	if !s.Excluded() || s.SealKey != KeyDiffers {
		return nil
	}
	return fault.New(fault.Unavailable, "Cannot encrypt the secret: this node %s. Use another node.", s.keyDefect()).
		With("service", "seal")
}

// complete reports whether no other member can be configured better.
func (s *Setup) complete() bool {
	return s.SealKey == KeyMatches && s.WrongMode == "" && len(s.Unusable) == 0 && len(s.Usable) > 0
}

// keyDefect describes a seal key that isn't the cluster's, as the predicate of a sentence.
func (s *Setup) keyDefect() string {
	if s.SealKey == KeyMissing {
		return "has no seal key"
	}
	return "has a different seal key than the cluster"
}

// keyExclusion is the reason for which a member without the cluster's seal key is excluded.
func (s *Setup) keyExclusion() string {
	remedy := "the cluster's --seal-key-file"
	if s.WrongMode != "" {
		remedy = "--mode prod and " + remedy
	}
	return fmt.Sprintf("The node %s, so it can't decrypt secrets and takes no runs; restart it with %s.",
		s.keyDefect(), remedy)
}

// worseThan reports whether the member has a wrong seal key or mode where the other has the right one.
func (s *Setup) worseThan(other *Setup) bool {
	worseKey := s.SealKey != KeyMatches && other.SealKey == KeyMatches
	worseMode := s.WrongMode != "" && other.WrongMode == ""
	return worseKey || worseMode
}

// modeExclusion returns why the member's mode makes it leave the runs to the other one, or "".
func (s *Setup) modeExclusion(name string, other *Setup) string {
	if s.WrongMode == "" || other.WrongMode != "" {
		return ""
	}
	return fmt.Sprintf("The node runs in %s mode in a production cluster, so it takes no runs; "+
		"restart it with --mode prod and the settings of %s.", s.WrongMode, name)
}

// backendExclusion returns which backend the member lacks and the other one has, as a reason, or "".
func (s *Setup) backendExclusion(name string, other *Setup) string {
	switch {
	case len(other.Unusable) > 0:
		return ""
	case len(s.Unusable) > 0 && slices.Contains(other.Usable, s.Unusable[0]):
		return fmt.Sprintf("The node can't read the credentials of the model backend %s, so it takes no runs; "+
			"give it the same key file or key command as %s.", s.Unusable[0], name)
	case len(s.Usable) == 0 && len(other.Local) > 0:
		return fmt.Sprintf("The node has no model backend, so it takes no runs; "+
			"restart it with the settings of %s, which has %s.", name, strings.Join(other.Local, ", "))
	}
	return ""
}

// Gap is a model backend that a member can't use.
type Gap struct {
	StackID, Backend string
	// Excluded says that the member takes no runs, so that none fails because of the gap.
	Excluded bool
	cause    string
}

// String describes the gap in a sentence.
func (g Gap) String() string {
	effect := "Runs that need the backend fail there."
	if g.Excluded {
		effect = "The member takes no runs."
	}
	return fmt.Sprintf("Member %s can't use the model backend %s: %s. %s", g.StackID, g.Backend, g.cause, effect)
}

// Gaps returns the backends that some of the members can't use.
func Gaps(members []Member) (gaps []Gap) {
	var local []string
	for _, m := range members {
		if m.Setup != nil && !m.Setup.Excluded() {
			local = append(local, m.Setup.Local...)
		}
	}
	slices.Sort(local)
	local = slices.Compact(local)

	for _, m := range members {
		s := m.Setup
		if s == nil {
			continue
		}

		cause := "it can't read the credentials"
		if s.SealKey != KeyMatches {
			cause = "it " + s.keyDefect()
		}
		for _, name := range s.Unusable {
			gaps = append(gaps, Gap{m.StackID, name, s.Excluded(), cause})
		}

		for _, name := range local {
			if !slices.Contains(s.Usable, name) && !slices.Contains(s.Unusable, name) {
				gaps = append(gaps, Gap{m.StackID, name, s.Excluded(), "only other members have it in their settings"})
			}
		}
	}
	return gaps
}

// Warnings describes the defects of members that take runs nevertheless, and says if exclusions
// leave nobody to take them.
func Warnings(members []Member) (warnings []string) {
	anyExcluded := slices.ContainsFunc(members, func(m Member) bool { return m.Setup.Excluded() })
	anyServing := slices.ContainsFunc(members, func(m Member) bool { return m.Serving })
	if anyExcluded && !anyServing {
		warnings = append(warnings, "No member takes runs: all that respond are misconfigured, drained or not ready. "+
			"Correct their settings, start a stopped member, or run 'agentos cluster drain NODE --undo'.")
	}

	for _, m := range members {
		if s := m.Setup; s != nil && !s.Excluded() && s.SealKey != KeyMatches {
			warnings = append(warnings, fmt.Sprintf("Member %s %s, so it can't decrypt secrets or issue certificates. "+
				"It takes runs only because no member has the cluster's key; restart it with that --seal-key-file.",
				m.StackID, s.keyDefect()))
		}
	}

	for _, gap := range Gaps(members) {
		if !gap.Excluded {
			warnings = append(warnings, gap.String())
		}
	}
	return warnings
}
