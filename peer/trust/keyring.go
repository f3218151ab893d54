package trust

import (
	"slices"
	"sync"

	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/internal/fault"
)

// formerKeysPurpose is the purpose for which KeyEntry.Former is encrypted.
const formerKeysPurpose = "the former seal keys"

// Keyring holds the seal keys of a node: those that the node was given, and the former keys that those
// decrypt. It encrypts with the cluster's active key, and decrypts with the key that a value names.
// It is safe for concurrent use.
type Keyring struct {
	list    func() KeyList
	initial SealKey

	mu   sync.Mutex
	keys map[string]SealKey // by fingerprint
}

var _ credential.Ring = (*Keyring)(nil)

// NewKeyring returns a ring with one key. list returns the cluster's current list, and must not block.
// While the list is empty, the key is taken for the first generation.
func NewKeyring(key SealKey, list func() KeyList) *Keyring {
	return &Keyring{list: list, initial: key, keys: map[string]SealKey{key.Fingerprint(): key}}
}

// FixedKeyring returns the ring for a list that doesn't change, such as that of a backup.
func FixedKeyring(key SealKey, list KeyList) *Keyring {
	return NewKeyring(key, func() KeyList { return list })
}

// Add gives the ring a further key, which has no effect until the cluster's list names it.
func (r *Keyring) Add(key SealKey) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.keys[key.Fingerprint()] = key
}

// Holds reports whether the ring has the key of a generation.
func (r *Keyring) Holds(generation int) bool {
	_, found := r.find(r.list(), generation)
	return found
}

// Active returns the cluster's active key, and false if the ring lacks that key.
func (r *Keyring) Active() (SealKey, bool) {
	list := r.list()
	return r.find(list, list.Active().Generation)
}

func (r *Keyring) find(list KeyList, generation int) (SealKey, bool) {
	if len(list) == 0 {
		return r.initial, generation == FirstGeneration
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	fingerprint := list.entry(generation).Fingerprint
	if _, found := r.keys[fingerprint]; !found {
		r.unlockFormer(list)
	}

	key, found := r.keys[fingerprint]
	return key, found
}

// unlockFormer adds the former keys that the ring's keys decrypt. The caller holds r.mu.
func (r *Keyring) unlockFormer(list KeyList) {
	for _, entry := range list {
		key, held := r.keys[entry.Fingerprint]
		if !held || entry.Former == nil {
			continue
		}

		plain, _ := key.Open(formerKeysPurpose, entry.Former) // a damaged entry yields no keys
		for raw := range slices.Chunk(plain, SealKeySize) {
			if former, err := ParseSealKey(raw); err == nil {
				r.keys[former.Fingerprint()] = former
			}
		}
	}
}

// Successor returns the entry of a key that is to replace the active key of the list. The store chooses
// the entry's generation.
func (r *Keyring) Successor(list KeyList, next SealKey) (KeyEntry, error) {
	var former []byte
	for _, generation := range list.used() {
		key, found := r.find(list, generation)
		if !found {
			return KeyEntry{}, errNoActiveKey()
		}
		former = append(former, key[:]...)
	}

	sealed, err := next.Seal(formerKeysPurpose, former)
	return KeyEntry{Fingerprint: next.Fingerprint(), Former: sealed}, err
}

// Seal encrypts plain for one purpose with the active key.
func (r *Keyring) Seal(purpose string, plain []byte) ([]byte, error) {
	return ringView{ring: r}.Seal(purpose, plain)
}

// Open decrypts a value of any generation that the ring has.
func (r *Keyring) Open(purpose string, sealed []byte) ([]byte, error) {
	return ringView{ring: r}.Open(purpose, sealed)
}

// Carrying implements credential.Ring.
func (r *Keyring) Carrying(former []byte) credential.Seal {
	return ringView{ring: r, origin: parseHeader(former).origin}
}

// First implements credential.Ring.
func (r *Keyring) First() credential.Seal { return ringView{ring: r, sealsWithFirst: true} }

// ActiveOnly implements credential.Ring.
func (r *Keyring) ActiveOnly() credential.Seal { return ringView{ring: r, refusesFormer: true} }

// String hides the keys from logs and messages.
func (r *Keyring) String() string { return "seal keys (hidden)" }

// GoString hides the keys from %#v.
func (r *Keyring) GoString() string { return r.String() }

// ringView uses a Keyring with other rules than the usual ones.
type ringView struct {
	ring *Keyring
	// origin is that of the values which the view encrypts; 0 means their own generation.
	origin         int
	sealsWithFirst bool
	refusesFormer  bool
}

// Seal implements credential.Seal.
func (v ringView) Seal(purpose string, plain []byte) ([]byte, error) {
	list := v.ring.list()
	generation := list.Active().Generation
	if v.sealsWithFirst {
		generation = FirstGeneration
	}

	key, found := v.ring.find(list, generation)
	if !found {
		return nil, errNoActiveKey()
	}

	h := header{generation: generation, origin: generation}
	if v.origin != 0 {
		h.origin = min(v.origin, generation)
	}
	return key.seal(h, purpose, plain)
}

// Open implements credential.Seal.
func (v ringView) Open(purpose string, sealed []byte) ([]byte, error) {
	list := v.ring.list()
	generation := parseHeader(sealed).generation
	if generation == 0 {
		return nil, errMalformed(purpose)
	}

	key, found := v.ring.find(list, generation)
	isRefused := v.refusesFormer && generation < list.Active().Generation
	if !found || isRefused {
		return nil, errWrongKey(purpose)
	}
	return key.Open(purpose, sealed)
}

func errNoActiveKey() error {
	return fault.New(fault.Unavailable,
		"Cannot encrypt the secret: this node lacks the cluster's current seal key. Use another node.").With("service", "seal")
}
