package trust_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/peer/trust"
)

// keyHistory is a cluster's list of seal keys, with the keys by generation.
type keyHistory struct {
	*testing.T
	list trust.KeyList
	keys map[int]trust.SealKey
}

func newKeyHistory(t *testing.T) *keyHistory {
	return &keyHistory{T: t, keys: map[int]trust.SealKey{1: trust.NewSealKey()}}
}

// ring returns the ring of a node that has started with the key of a generation.
func (h *keyHistory) ring(generation int) *trust.Keyring {
	return trust.NewKeyring(h.keys[generation], func() trust.KeyList { return h.list })
}

func (h *keyHistory) announce() {
	key := trust.NewSealKey()
	entry, err := h.ring(h.list.Active().Generation).Successor(h.list, key)
	if err != nil {
		h.Fatal(err)
	}
	if len(h.list) == 0 {
		h.list = trust.KeyList{{Generation: 1, Fingerprint: h.keys[1].Fingerprint()}}
	}

	entry.Generation = h.list.Latest() + 1
	h.keys[entry.Generation] = key
	h.list = append(h.list, entry)
}

func (h *keyHistory) replace() {
	h.announce()
	h.list = h.list.Switched(time.Now())
}

func (h *keyHistory) seal(with credential.Seal) []byte {
	h.Helper()
	sealed, err := with.Seal("a test", []byte("plain"))
	if err != nil {
		h.Fatal(err)
	}
	return sealed
}

func opens(with credential.Seal, sealed []byte) bool {
	plain, err := with.Open("a test", sealed)
	return err == nil && string(plain) == "plain"
}

// TestKeyring_Generations tries each key on a value of each generation, beyond a header of one byte.
// The newest key must open all values, and no key a later one.
func TestKeyring_Generations(t *testing.T) {
	const latest = 130
	h := newKeyHistory(t)
	values := map[int][]byte{1: h.seal(h.keys[1])}
	for generation := 2; generation <= latest; generation++ {
		h.replace()
		values[generation] = h.seal(h.ring(generation))
	}

	for key := 1; key <= latest; key++ {
		ring := h.ring(key)
		for generation, sealed := range values {
			want := key == latest || key == generation
			if got := opens(ring, sealed); got != want {
				t.Fatalf("key %d, value %d: got opened %t, want %t", key, generation, got, want)
			}
			if got := opens(h.keys[key], sealed); got != (key == generation) {
				t.Fatalf("bare key %d, value %d: got opened %t", key, generation, got)
			}
		}

		if _, err := ring.Seal("a test", nil); (err == nil) != (key == latest) {
			t.Fatalf("key %d: got the error %v, want only the active key to encrypt", key, err)
		}
	}
}

// TestKeyring_BeforeTheSwitch: members with the old, an abandoned and the pending key understand each other.
func TestKeyring_BeforeTheSwitch(t *testing.T) {
	h := newKeyHistory(t)
	h.announce()
	h.announce()

	for writer := range h.keys {
		for reader := range h.keys {
			if !opens(h.ring(reader).ActiveOnly(), h.seal(h.ring(writer))) {
				t.Errorf("key %d can't read what a node with key %d has encrypted", reader, writer)
			}
		}
	}

	h.list = h.list.Switched(time.Now())
	if h.ring(2).Holds(1) || opens(h.ring(2), h.seal(h.ring(3))) {
		t.Error("the abandoned key still decrypts something after the switch")
	}
}

func TestKeyring_Views(t *testing.T) {
	h := newKeyHistory(t)
	ring := h.ring(1)
	before := h.seal(ring)

	h.replace()
	ring.Add(h.keys[2])
	fresh, carried := h.seal(ring), h.seal(ring.Carrying(before))
	forged := append([]byte{2, 2}, h.seal(h.keys[1])[1:]...)

	for name, c := range map[string]struct{ got, want bool }{
		"a former value opens":                  {opens(ring, before), true},
		"a former cookie opens":                 {opens(ring.ActiveOnly(), before), false},
		"a cookie with a forged header opens":   {opens(ring.ActiveOnly(), forged), false},
		"a new cookie opens":                    {opens(ring.ActiveOnly(), fresh), true},
		"the first key opens a marker":          {opens(h.keys[1], h.seal(ring.First())), true},
		"the first key opens a carried value":   {opens(h.keys[1], carried), false},
		"a former value is exposed":             {h.list.Exposes(nil, before), true},
		"a new value is exposed":                {h.list.Exposes(nil, fresh), false},
		"a value that is carried twice is so":   {h.list.Exposes(h.seal(ring.Carrying(carried))), true},
		"a value that carries a new one is so":  {h.list.Exposes(h.seal(ring.Carrying(fresh))), false},
		"a formatted ring shows a key's number": {strings.ContainsAny(fmt.Sprintf("%v %#v", ring, ring), "0123456789"), false},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %t, want %t", name, c.got, c.want)
		}
	}
}

// FuzzKeyring_Open: cookies are a stranger's bytes.
func FuzzKeyring_Open(f *testing.F) {
	for _, header := range []string{"", "\x00", "\x01", "\x02\x00", "\x02\x01", "\x02\x03", "\x81\x00", strings.Repeat("\xff", 12)} {
		f.Add([]byte(header))
		f.Add([]byte(header + strings.Repeat("a", 40)))
	}

	f.Fuzz(func(t *testing.T, sealed []byte) {
		h := newKeyHistory(t)
		h.replace()
		if plain, err := h.ring(2).Open("a test", sealed); err == nil {
			t.Errorf("got %q from a value that no key has encrypted, want an error", plain)
		}
	})
}
