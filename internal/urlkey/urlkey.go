// Package urlkey keeps the keys in the URL of a stored record secret. The record has the URL as
// mask.URL shows it, and beside it the whole URL, sealed.
package urlkey

import (
	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
)

// Stored has the members of a record that hold its URL.
type Stored struct {
	URL string `json:"url"`
	// Sealed is nil if URL is whole.
	Sealed []byte `json:"sealed_url,omitempty"`
}

// purpose ties a sealed URL to the record with a key of the store.
func purpose(recordKey string) string { return "the URL of " + recordKey }

// HasKey reports whether a URL has a key that isn't masked.
func HasKey(address string) bool { return mask.URL(address) != address }

// Replace returns the stored form of the URL that takes the place of s in the record with a key of
// the store. seal may be nil.
func (s Stored) Replace(seal credential.Seal, recordKey, address string) (Stored, error) {
	if !HasKey(address) {
		return Stored{URL: address}, nil
	}
	if seal == nil {
		return Stored{}, errNoSealKey()
	}

	plain := []byte(address)
	sealed, err := credential.Replacing(seal, purpose(recordKey), s.Sealed, plain).Seal(purpose(recordKey), plain)
	return Stored{URL: mask.URL(address), Sealed: sealed}, err
}

// Open returns the whole URL. seal may be nil.
func (s Stored) Open(seal credential.Seal, recordKey string) (string, error) {
	if s.Sealed == nil {
		return s.URL, nil
	}
	if seal == nil {
		return "", errNoSealKey()
	}

	plain, err := seal.Open(purpose(recordKey), s.Sealed)
	if err != nil {
		return "", fault.New(fault.Unavailable, "This node can't decrypt the key in %s. Put the whole URL again.", s.URL).
			With("service", "seal").Because(err)
	}
	return string(plain), nil
}

// Restore replaces the masks in a URL that a put has sent by the keys of s, unless those would then go
// elsewhere. s is the zero value for a new record. An error names field.
func (s Stored) Restore(seal credential.Seal, recordKey, field, sent string) (string, error) {
	if !mask.InURL(sent) {
		return sent, nil
	}

	whole, err := s.Open(seal, recordKey)
	if err != nil {
		return "", err
	}

	address, restored := mask.RestoreURL(sent, whole)
	if !restored {
		return "", fault.Invalid(field, "url must have the real secret in place of %q, because the URL is new, or its host, "+
			"path or secret parameters have changed.", mask.Asterisks)
	}
	return address, nil
}

func errNoSealKey() error {
	return fault.New(fault.Unavailable, "The URL has a key, but this node has no seal key. Use another node.").With("service", "seal")
}
