package credential

import "bytes"

// Ring is a Seal whose key can be replaced. Each key has a generation, and former keys still decrypt.
// A Seal that is no Ring has one generation, so the functions below return that Seal unchanged.
type Ring interface {
	Seal
	Carrying(former []byte) Seal
	First() Seal
	ActiveOnly() Seal
}

// Carrying returns the Seal for a value that keeps secrets of the sealed value former, which may be nil.
// The new value is then still listed as known to the holder of a former key.
func Carrying(seal Seal, former []byte) Seal {
	if ring, ok := seal.(Ring); ok && former != nil {
		return ring.Carrying(former)
	}
	return seal
}

// Replacing returns the Seal for a secret that replaces the sealed value former, which may be nil. If the
// secret is the same as before, that Seal is Carrying.
func Replacing(seal Seal, purpose string, former, secret []byte) Seal {
	if _, isRing := seal.(Ring); !isRing || former == nil {
		return seal
	}

	before, err := seal.Open(purpose, former)
	if err != nil || !bytes.Equal(before, secret) {
		return seal
	}
	return Carrying(seal, former)
}

// First returns the Seal that encrypts with the cluster's first key. Every backup and every copy of the
// cluster can decrypt such a value, so the value must contain no new secret.
func First(seal Seal) Seal {
	if ring, ok := seal.(Ring); ok {
		return ring.First()
	}
	return seal
}

// ActiveOnly returns the Seal for values that clients hand back, such as cookies. That Seal refuses
// former keys, whose holder could forge the values.
func ActiveOnly(seal Seal) Seal {
	if ring, ok := seal.(Ring); ok {
		return ring.ActiveOnly()
	}
	return seal
}
