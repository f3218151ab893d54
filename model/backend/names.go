package backend

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	// profile matches the geography with which the name of an inference profile of Bedrock begins.
	profile = regexp.MustCompile(`^(global|apac|us-gov|[a-z]{2})\.`)
	// versioned matches a name up to the end of its first version number. A date is no part of that.
	versioned = regexp.MustCompile(`^(\D*)(\d{1,2}(?:[.-]\d{1,2}\b)*)?`)
	// runtimeHost matches the region in a URL of Bedrock.
	runtimeHost = regexp.MustCompile(`bedrock-runtime(?:-fips)?\.([a-z0-9-]+)\.`)
)

// geographies matches a region of AWS, followed by the prefix of a profile that stays in its geography.
var geographies = regexp.MustCompile(`^(us-(east|west)-\d+ us|us-gov-\S+ us-gov|eu-\S+ eu|ca-\S+ ca|sa-\S+ sa|` +
	`ap-\S+ apac|ap-northeast-[13] jp|ap-southeast-[246] au|ap-south-[12] in)\.$`)

// leavesGeography reports whether a model may compute outside the geography of the backend's region.
// If the region is unknown, that is only assumed of a global profile.
func (r *Record) leavesGeography(name string) bool {
	if r.Kind != "bedrock" {
		return false
	}

	region := r.Region
	if match := runtimeHost.FindStringSubmatch(r.URL); match != nil {
		region = match[1]
	}

	prefix := profile.FindString(path.Base(name))
	if prefix == "" || region == "" {
		return prefix == "global."
	}
	return !geographies.MatchString(region + " " + prefix)
}

// compareNames orders the names of models: the newest version of a family first, and of the profiles
// of one model the one with the smallest geography.
func compareNames(a, b string) int {
	familyA, versionA := splitName(a)
	familyB, versionB := splitName(b)
	return cmp.Or(
		strings.Compare(familyA, familyB), slices.Compare(versionB, versionA),
		cmp.Compare(len(profile.FindString(a)), len(profile.FindString(b))), strings.Compare(a, b),
	)
}

func splitName(name string) (family string, version []int) {
	match := versioned.FindStringSubmatch(profile.ReplaceAllString(name, ""))
	for part := range strings.FieldsFuncSeq(match[2], func(r rune) bool { return r == '.' || r == '-' }) {
		n, _ := strconv.Atoi(part) // it has one or two digits
		version = append(version, n)
	}
	return match[1], version
}
