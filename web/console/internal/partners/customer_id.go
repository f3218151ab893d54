package partners

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/text/unicode/norm"
)

var (
	accents    = regexp.MustCompile(`\p{Mn}`)
	asciiWords = regexp.MustCompile(`[a-z0-9]+`)
)

// deriveCustomerID returns the tenant ID for a customer's name: "Müller & Sons" becomes tnt_muller_sons.
// A name always yields the same ID, so that a form that is sent twice can't add two customers.
func deriveCustomerID(name string) string {
	const maxSlug = 40

	plain := accents.ReplaceAllString(strings.ToLower(norm.NFKD.String(name)), "")
	slug := strings.Join(asciiWords.FindAllString(plain, -1), "_")
	if slug == "" { // the name is written in another script
		sum := sha256.Sum256([]byte(name))
		return fmt.Sprintf("tnt_%x", sum[:4])
	}
	return "tnt_" + strings.TrimSuffix(slug[:min(len(slug), maxSlug)], "_")
}
