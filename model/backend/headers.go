package backend

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
)

// Limits of a backend's extra headers.
const (
	maxHeaders     = 32
	maxHeaderBytes = 16 << 10 // of all names and values together
)

// headerName matches a field name (RFC 9110, section 5.1).
var headerName = regexp.MustCompile("^[A-Za-z0-9!#$%&'*+.^_`|~-]{1,128}$")

// reservedHeader reports whether a header frames or routes a request, concerns only one hop, or
// selects the format of the answer. name is in canonical form.
func reservedHeader(name string) bool {
	name = http.CanonicalHeaderKey(strings.ReplaceAll(name, "_", "-")) // some servers treat both alike
	switch name {
	case "Host", "Connection", "Keep-Alive", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "Http2-Settings",
		"Expect", "Accept", "Accept-Encoding", "Range", "Forwarded", "X-Forwarded-Host":
		return true
	}
	return strings.HasPrefix(name, "Content-") || strings.HasPrefix(name, "Proxy-")
}

// validHeaders returns the headers by their canonical names. Errors never quote a value, or an
// invalid name, which may be a whole header line.
func validHeaders(given map[string]string) (http.Header, error) {
	const field = "backend.headers"
	if len(given) > maxHeaders {
		return nil, fault.Invalid(field, "A backend must have at most %d extra headers.", maxHeaders)
	}
	headers, size := http.Header{}, 0
	for _, written := range slices.Sorted(maps.Keys(given)) {
		name, value := http.CanonicalHeaderKey(written), strings.TrimSpace(given[written])
		size += len(name) + len(value)
		switch {
		case !headerName.MatchString(name):
			return nil, fault.Invalid(field, "A header name must be 1 to 128 letters, digits or hyphens.")
		case reservedHeader(name):
			return nil, fault.Invalid(field, "The header %s is reserved and can't be set.", name)
		case headers[name] != nil:
			return nil, fault.Invalid(field, "The header %s must be set only once.", name)
		case value == "" || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' }):
			return nil, fault.Invalid(field, "The value of the header %s must be one line of printable ASCII characters.", name)
		case strings.HasPrefix(strings.TrimPrefix(value, "Bearer "), "aos_"):
			return nil, fault.Invalid(field,
				"The header %s must not contain an AgentOS API key. The key was not sent to the model server.", name)
		case size > maxHeaderBytes:
			return nil, fault.Invalid(field, "A backend's extra headers must be at most %d bytes in total.", maxHeaderBytes)
		}
		headers[name] = []string{value}
	}
	return headers, nil
}

// giveHeaders seals the headers of a request into the record. If the request has none, those of the
// previous record are kept, unless they would be sent to another server.
func (b *Backends) giveHeaders(rec *Record, r *Request, old *Record) error {
	if r.Headers == nil && old != nil && sameServer(old.URL, rec.URL) {
		rec.Headers, rec.HeaderNames = old.Headers, old.HeaderNames
	}
	if len(r.Headers) == 0 {
		return nil
	}
	headers, err := validHeaders(r.Headers)
	if err != nil {
		return err
	}
	if b.o.Seal == nil {
		return errNoSealKey("headers")
	}
	plain, err := json.Marshal(headers)
	if err != nil {
		return fmt.Errorf("failed to encode the backend's headers: %w", err)
	}
	rec.HeaderNames = slices.Sorted(maps.Keys(headers))
	purpose := sealedHeaders(rec.Name)
	rec.Headers, err = credential.Replacing(b.o.Seal, purpose, cmp.Or(old, &Record{}).Headers, plain).Seal(purpose, plain)
	return err
}

// checkKeyHeader refuses an extra header that the backend's key would replace.
func (r *Record) checkKeyHeader() error {
	name := "Authorization"
	switch r.Kind {
	case "anthropic":
		name = "X-Api-Key"
	case "azure":
		name = "Api-Key"
	}
	if r.hasKey() && slices.Contains(r.HeaderNames, name) {
		return fault.Invalid("backend.headers",
			"Cannot set the header %s: it is already used to send the backend's API key; remove either the header or the key.", name)
	}
	return nil
}

// openHeaders decrypts a backend's extra headers.
func (b *Backends) openHeaders(r *Record) (headers http.Header, err error) {
	if r.Headers == nil {
		return nil, nil
	}
	plain, err := b.unseal(sealedHeaders(r.Name), r.Headers)
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(plain, &headers) != nil { // the decoder's error could quote a value
		return nil, fmt.Errorf("failed to decode %s", sealedHeaders(r.Name))
	}
	return headers, nil
}

// sealedHeaders is the purpose for which a backend's headers are encrypted.
func sealedHeaders(name string) string { return "the headers of the model backend " + name }
