package partners

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"

	"github.com/nexixai/agentos/web/console/internal/ui"
	"golang.org/x/text/unicode/norm"
)

var (
	accents      = regexp.MustCompile(`\p{Mn}`)
	otherLetters = regexp.MustCompile(`[^\PL\x00-\x7f]`)
	asciiWords   = regexp.MustCompile(`[a-z0-9]+`)
)

// deriveCustomerID returns the tenant ID for a customer's name: "Müller & Sons" becomes tnt_muller_sons.
// A name always yields the same ID, so that a form that is sent twice can't add two customers.
func deriveCustomerID(name string) string {
	const maxSlug = 40

	plain := accents.ReplaceAllString(strings.ToLower(norm.NFKD.String(name)), "")
	slug := strings.Join(asciiWords.FindAllString(plain, -1), "_")
	customerID := strings.TrimSuffix("tnt_"+slug[:min(len(slug), maxSlug)], "_")

	losesLetters := slug == "" || len(slug) > maxSlug || otherLetters.MatchString(plain)
	if losesLetters {
		return withDigest(customerID, name)
	}
	return customerID
}

// withDigest tells apart the IDs of names that differ only in what an ID can't contain.
func withDigest(customerID, name string) string {
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("%s_%x", customerID, sum[:4])
}

// freeCustomerID is deriveCustomerID, unless the reader can see that a tenant with another name has that ID.
func freeCustomerID(q *ui.Request, name string) string {
	customerID := deriveCustomerID(name)
	if other := readCustomer(q, customerID); other.Status != "" && other.Name != name && other.Name != customerID {
		return withDigest(customerID, name)
	}
	return customerID
}
