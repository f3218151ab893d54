package trust

import (
	"slices"
	"time"
)

// FirstGeneration is the generation of the seal key with which a cluster was created.
const FirstGeneration = 1

// KeyEntry describes one seal key of a cluster. The entry doesn't contain that key.
type KeyEntry struct {
	Generation  int    `json:"generation"`
	Fingerprint string `json:"fingerprint"`
	// ActivatedAt is when the cluster began to encrypt with the key. It is zero for an announced key.
	ActivatedAt time.Time `json:"activated_at,omitzero"`
	// Former has all former keys, encrypted with this key. It is dropped when the key is replaced.
	Former []byte `json:"former_sealed,omitempty"`
	// ExposedAPIIssuer identifies the CA of the API's certificate at the time of the announcement.
	ExposedAPIIssuer string `json:"exposed_api_issuer,omitempty"`
}

func (e KeyEntry) isAnnounced() bool { return e.Generation > FirstGeneration && e.ActivatedAt.IsZero() }

// KeyList lists the seal keys of a cluster by rising generation: the former keys, the active key, and
// the keys that were announced since. The list is empty until the first replacement is announced.
type KeyList []KeyEntry

// Active returns the entry of the key that encrypts. In an empty list, the entry has no fingerprint.
func (l KeyList) Active() KeyEntry {
	for _, entry := range slices.Backward(l) {
		if !entry.isAnnounced() {
			return entry
		}
	}
	return KeyEntry{Generation: FirstGeneration}
}

// Pending returns the entry of the key that will replace the active key. Earlier announcements were
// abandoned. Their entries stay until the switch, because a member may have no other key.
func (l KeyList) Pending() (KeyEntry, bool) {
	if len(l) == 0 || !l[len(l)-1].isAnnounced() {
		return KeyEntry{}, false
	}
	return l[len(l)-1], true
}

// Latest returns the highest generation, which is the pending or the active one.
func (l KeyList) Latest() int {
	if len(l) == 0 {
		return FirstGeneration
	}
	return l[len(l)-1].Generation
}

// Find returns the entry with a fingerprint.
func (l KeyList) Find(fingerprint string) (KeyEntry, bool) {
	i := slices.IndexFunc(l, func(e KeyEntry) bool { return e.Fingerprint == fingerprint })
	if i < 0 {
		return KeyEntry{}, false
	}
	return l[i], true
}

// entry returns the entry of a generation, or the zero value.
func (l KeyList) entry(generation int) KeyEntry {
	i := slices.IndexFunc(l, func(e KeyEntry) bool { return e.Generation == generation })
	if i < 0 {
		return KeyEntry{}
	}
	return l[i]
}

// used returns the generations of the former keys and of the active key.
func (l KeyList) used() []int {
	if len(l) == 0 {
		return []int{FirstGeneration}
	}

	var generations []int
	for _, entry := range l.WithoutAnnounced() {
		generations = append(generations, entry.Generation)
	}
	return generations
}

// WithoutAnnounced returns a copy of the list that ends with the active key.
func (l KeyList) WithoutAnnounced() KeyList {
	return slices.DeleteFunc(slices.Clone(l), KeyEntry.isAnnounced)
}

// Switched returns a copy of the list in which the pending key, if there is one, is active since now.
func (l KeyList) Switched(now time.Time) KeyList {
	switched := l.WithoutAnnounced()
	pending, found := l.Pending()
	if !found {
		return switched
	}

	for i := range switched {
		switched[i].Former = nil
	}
	pending.ActivatedAt = now
	return append(switched, pending)
}

// IsFormer reports whether a former key has encrypted a value.
func (l KeyList) IsFormer(sealed []byte) bool {
	generation := GenerationOf(sealed)
	return generation != 0 && generation < l.Active().Generation
}

// Exposes is a secret.Exposure.
func (l KeyList) Exposes(sealed ...[]byte) bool {
	active := l.Active().Generation
	return slices.ContainsFunc(sealed, func(value []byte) bool {
		origin := parseHeader(value).origin
		return origin != 0 && origin < active
	})
}
