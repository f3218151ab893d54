package trust

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
)

// SealKeySize is the size of a seal key, in bytes.
const SealKeySize = 32

// SealKey encrypts data that is in the replicated store but must not be readable from the store alone. The key is kept outside
// the store: in a file, or supplied by a command.
type SealKey [SealKeySize]byte

// NewSealKey generates a key.
func NewSealKey() SealKey {
	var k SealKey
	_, _ = rand.Read(k[:]) // crypto/rand never fails
	return k
}

// ParseSealKey returns the key in b, which must have exactly 32 bytes.
func ParseSealKey(b []byte) (SealKey, error) {
	var k SealKey
	if len(b) != SealKeySize {
		return k, fault.Invalid("seal_key", "The seal key must be %d bytes, got %d.", SealKeySize, len(b))
	}
	copy(k[:], b)
	return k, nil
}

// Fingerprint returns a text that tells the key from others and reveals nothing of it.
func (k SealKey) Fingerprint() string {
	sum := sha256.Sum256(append([]byte("agentos seal key fingerprint 1\n"), k[:]...))
	return hex.EncodeToString(sum[:16])
}

// Seal encrypts plain for one purpose as a value of the first generation, and Open decrypts it only for
// the same purpose. It uses AES-256-GCM with a key per purpose, derived by HKDF-SHA-256.
func (k SealKey) Seal(purpose string, plain []byte) ([]byte, error) {
	return k.seal(header{generation: FirstGeneration}, purpose, plain)
}

func (k SealKey) seal(h header, purpose string, plain []byte) ([]byte, error) {
	aead, err := k.aead(purpose)
	if err != nil {
		return nil, err
	}

	prefix := h.encode()
	return aead.Seal(slices.Clone(prefix), nil, plain, prefix), nil
}

// Open decrypts a value that this key has encrypted, in whichever generation.
func (k SealKey) Open(purpose string, sealed []byte) ([]byte, error) {
	aead, err := k.aead(purpose)
	if err != nil {
		return nil, err
	}

	h := parseHeader(sealed)
	if h.generation == 0 || len(sealed) < h.size+aead.Overhead() {
		return nil, errMalformed(purpose)
	}

	plain, err := aead.Open(nil, nil, sealed[h.size:], sealed[:h.size])
	if err != nil {
		return nil, errWrongKey(purpose)
	}
	return plain, nil
}

func errMalformed(purpose string) error {
	return fault.New(fault.Internal, "Failed to decrypt %s: the encrypted value is malformed.", purpose)
}

func errWrongKey(purpose string) error {
	return fault.New(fault.Forbidden,
		"This node's seal key can't decrypt %s: give the node the same seal key as the rest of its cluster.", purpose)
}

// header begins every sealed value, and is authenticated. It has the generation as a uvarint, and from
// the second generation on also the origin. The nonce and the ciphertext follow.
type header struct {
	generation int
	// origin is the oldest generation that has ever encrypted one of the value's secrets.
	origin int
	size   int // in bytes
}

func (h header) encode() []byte {
	encoded := binary.AppendUvarint(nil, uint64(h.generation))
	if h.generation == FirstGeneration {
		return encoded
	}
	return binary.AppendUvarint(encoded, uint64(h.origin))
}

// parseHeader returns the zero value if a sealed value has no valid header.
func parseHeader(sealed []byte) header {
	generation, generationSize := binary.Uvarint(sealed)
	switch {
	case generationSize <= 0 || generation > math.MaxInt32:
		return header{}
	case generation == FirstGeneration:
		return header{generation: FirstGeneration, origin: FirstGeneration, size: generationSize}
	}

	origin, originSize := binary.Uvarint(sealed[generationSize:])
	if originSize <= 0 || origin == 0 || origin > generation {
		return header{}
	}
	return header{generation: int(generation), origin: int(origin), size: generationSize + originSize}
}

// GenerationOf returns the generation of the key that has encrypted a value, or 0 for a malformed value.
func GenerationOf(sealed []byte) int { return parseHeader(sealed).generation }

func (k SealKey) aead(purpose string) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, k[:], nil, "agentos/seal/"+purpose, SealKeySize)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to initialise encryption with the seal key: %w", err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to initialise encryption with the seal key: %w", err)
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// String hides the key from logs and messages.
func (k SealKey) String() string { return "seal key (hidden)" }

// GoString hides the key from %#v.
func (k SealKey) GoString() string { return k.String() }
