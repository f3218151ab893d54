// Package negotiation computes what two nodes can do together. From their offers it derives the common version,
// features and limits, or the reasons why there are none. It is a pure function: no clock, no network, no store.
//
// Version skew is handled as follows. What one side does not know is absent, never an error. A newer minor version is
// accepted, because minor versions only add. A newer major version is refused, with a reason. Neither side can be
// negotiated below its own minimum.
package negotiation

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Version is the version of a contract. Minor versions only add features.
type Version struct{ Major, Minor int }

// ParseVersion parses a version such as "1.2". A leading zero in the minor version ("1.02") is ignored.
func ParseVersion(s string) (Version, error) {
	major, minor, ok := strings.Cut(s, ".")
	a, errA := strconv.ParseUint(major, 10, 16)
	b, errB := strconv.ParseUint(minor, 10, 16)
	if !ok || errA != nil || errB != nil {
		return Version{}, fmt.Errorf("negotiation: invalid version %.32q: must be MAJOR.MINOR, such as 1.2", s)
	}
	return Version{Major: int(a), Minor: int(b)}, nil
}

// String returns v in the format that ParseVersion accepts.
func (v Version) String() string { return fmt.Sprintf("%d.%d", v.Major, v.Minor) }

// Compare returns a negative number if v is older than w, zero if they are equal, and a positive number if v is newer.
func (v Version) Compare(w Version) int {
	return cmp.Or(v.Major-w.Major, v.Minor-w.Minor)
}

// MarshalText implements encoding.TextMarshaler, so that a Version is a string on the wire.
func (v Version) MarshalText() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (v *Version) UnmarshalText(b []byte) (err error) {
	*v, err = ParseVersion(string(b))
	return err
}

// Range is the range of versions that one side supports, both ends included.
type Range struct {
	Min Version `json:"min"`
	Max Version `json:"max"`
}

// Offer describes the capabilities of one side.
type Offer struct {
	APIVersions []string        `json:"api_versions"`
	Contract    Range           `json:"contract"`
	Supports    map[string]bool `json:"supports"`
	// Limits holds upper bounds by name. A missing name means no limit.
	Limits map[string]int64 `json:"limits"`
}

// Need describes what one side requires of the other, and what is optional.
type Need struct {
	Required []string
	Optional []string
	// AtLeast holds the lowest acceptable values of limits.
	AtLeast map[string]int64
}

// Missing is a feature, limit or version that is not available, and the reason.
type Missing struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// Agreement is the result of a negotiation: whether the peers can work together, and what they share. Its lists are sorted, so
// that equal offers produce identical JSON.
type Agreement struct {
	Usable     bool             `json:"usable"`
	APIVersion string           `json:"api_version,omitempty"`
	Contract   string           `json:"contract"`
	Features   []string         `json:"features"`
	Limits     map[string]int64 `json:"limits,omitempty"`
	Missing    []Missing        `json:"missing"`
}

// Canonical returns the canonical spelling of a feature's name: lower case, with '_' instead of '.' and '-'.
func Canonical(feature string) string {
	withoutDots := strings.ReplaceAll(strings.ToLower(feature), ".", "_")
	return strings.ReplaceAll(withoutDots, "-", "_")
}

// Negotiate returns what ours and theirs have in common, and whether that satisfies need, our side's requirements.
func Negotiate(ours, theirs Offer, need Need) Agreement {
	a := Agreement{Usable: true, Features: []string{}, Missing: []Missing{}}
	a.api(ours, theirs)
	a.contract(ours.Contract, theirs.Contract)
	mine, other := features(ours), features(theirs)
	for name := range mine {
		if other[name] {
			a.Features = append(a.Features, name)
		}
	}
	slices.Sort(a.Features)
	a.demand(need.Required, true, mine, other)
	a.demand(need.Optional, false, mine, other)
	a.limits(ours.Limits, theirs.Limits, need.AtLeast)
	slices.SortStableFunc(a.Missing, func(x, y Missing) int { return strings.Compare(x.Name, y.Name) })
	if !a.Usable {
		a.Features, a.Limits = []string{}, nil
	}
	return a
}

func (a *Agreement) refuse(name, reason string) {
	a.Usable = false
	a.Missing = append(a.Missing, Missing{Name: name, Reason: reason})
}

// api selects the newest API version that both sides support.
func (a *Agreement) api(ours, theirs Offer) {
	best := -1
	for _, v := range ours.APIVersions {
		n, err := strconv.Atoi(strings.TrimPrefix(v, "v"))
		if err == nil && n > best && slices.Contains(theirs.APIVersions, v) {
			best, a.APIVersion = n, v
		}
	}
	if best < 0 {
		a.refuse("api_versions", fmt.Sprintf("this cluster serves %s, the peer serves %s",
			names(ours.APIVersions), names(theirs.APIVersions)))
	}
}

func (a *Agreement) contract(ours, theirs Range) {
	if ours.Min.Compare(ours.Max) > 0 || theirs.Min.Compare(theirs.Max) > 0 {
		a.refuse("contract", fmt.Sprintf("invalid version range (minimum exceeds maximum): local %s to %s, peer %s to %s",
			ours.Min, ours.Max, theirs.Min, theirs.Max))
		return
	}
	low := slices.MaxFunc([]Version{ours.Min, theirs.Min}, Version.Compare)
	high := slices.MinFunc([]Version{ours.Max, theirs.Max}, Version.Compare)
	switch {
	case low.Compare(high) <= 0:
		a.Contract = high.String()
	case theirs.Min.Compare(ours.Max) > 0:
		a.refuse("contract", fmt.Sprintf("the peer requires at least %s, but this cluster supports up to %s: upgrade this cluster",
			theirs.Min, ours.Max))
	default:
		a.refuse("contract", fmt.Sprintf("the peer supports up to %s, but this cluster requires at least %s: the peer must upgrade",
			theirs.Max, ours.Min))
	}
}

func (a *Agreement) demand(list []string, required bool, mine, other map[string]bool) {
	for _, raw := range list {
		name := Canonical(raw)
		var reason string
		switch {
		case mine[name] && other[name]:
			continue
		case !other[name]:
			reason = "not supported by the peer"
		default:
			reason = "not supported by this cluster"
		}
		if slices.ContainsFunc(a.Missing, func(m Missing) bool { return m.Name == name }) {
			continue
		}
		a.Missing = append(a.Missing, Missing{Name: name, Reason: reason})
		a.Usable = a.Usable && !required
	}
}

func (a *Agreement) limits(ours, theirs, atLeast map[string]int64) {
	shared := make(map[string]int64)
	for _, side := range []map[string]int64{ours, theirs} {
		for name, n := range side {
			if have, ok := shared[name]; !ok || n < have {
				shared[name] = n
			}
		}
	}
	for name, want := range atLeast {
		if have, ok := shared[name]; ok && have < want {
			a.refuse(name, fmt.Sprintf("the limit is %d, but at least %d is required", have, want))
		}
	}
	if len(shared) > 0 {
		a.Limits = shared
	}
}

func features(o Offer) map[string]bool {
	out := make(map[string]bool, len(o.Supports))
	for name, yes := range o.Supports {
		if yes {
			out[Canonical(name)] = true
		}
	}
	return out
}

func names(list []string) string {
	if len(list) == 0 {
		return "none"
	}
	return strings.Join(list, ", ")
}
