package backend

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
)

// keepServer completes a request without a URL from the stored backend, which may be nil. The
// defaults would send a new key for the stored server to somebody else.
func (r *Request) keepServer(old *Record) (warnings []string, err error) {
	if old == nil || r.baseURL() != "" {
		return nil, nil
	}

	namesKind := r.Kind != ""
	r.Kind = cmp.Or(r.Kind, old.Kind)
	if r.Kind == old.Kind {
		r.Region = cmp.Or(r.Region, old.Region)
	}

	usual := regionalURL(r.Kind, r.Region)
	switch {
	case old.atVendor() || usual == old.URL:
		return nil, nil
	case namesKind && !r.hasCredentials(): // the stored credentials never follow to another server
		return []string{fmt.Sprintf("No URL was given, so the default URL %s replaced %s.", usual, old.URL)}, nil
	case r.Kind == old.Kind:
		r.URL = old.URL
		return []string{fmt.Sprintf("No URL was given, so the backend stays at %s.", old.URL)}, nil
	case usual == "": // the kind is unknown or needs a URL, which record reports
		return nil, nil
	}

	return nil, fault.Invalid("backend.url",
		"backend.url (--url) must say which server gets the credentials when the kind changes: %s as before, or %s. "+
			"Nothing was sent.", old.URL, usual)
}

func (r *Request) baseURL() string { return strings.TrimRight(strings.TrimSpace(r.URL), "/") }

func (r *Request) hasCredentials() bool {
	hasKey := r.Key != nil && *r.Key != ""
	return hasKey || r.KeyFile != "" || r.KeyCommand != "" || len(r.Headers) > 0
}

// atVendor reports whether the backend is the public service of its kind.
func (r *Record) atVendor() bool {
	return strings.HasPrefix(r.URL, "https://") && r.URL == regionalURL(r.Kind, r.Region)
}

// regionalURL returns the default URL of a kind in a region, or "".
func regionalURL(kind, region string) string {
	return strings.ReplaceAll(DefaultURL(kind), "REGION", cmp.Or(region, "REGION"))
}
