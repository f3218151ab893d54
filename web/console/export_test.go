package console

import "strings"

// Addresses returns the patterns of all pages that are read.
func Addresses() (all []string) {
	for _, p := range allPages() {
		if address, ok := strings.CutPrefix(p.pattern, "GET "); ok {
			all = append(all, address)
		}
	}
	return all
}
