package trust

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/nexixai/agentos/internal/fault"
)

// SealKeySize is the size of a seal key, in bytes.
const SealKeySize = 32

const sealVersion = 1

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

// Seal encrypts plain for one purpose, and Open decrypts it only for the same purpose. It uses AES-256-GCM with a key per
// purpose, derived by HKDF-SHA-256.
func (k SealKey) Seal(purpose string, plain []byte) ([]byte, error) {
	aead, err := k.aead(purpose)
	if err != nil {
		return nil, err
	}
	out := make([]byte, 1+aead.NonceSize(), 1+aead.NonceSize()+len(plain)+aead.Overhead())
	out[0] = sealVersion
	_, _ = rand.Read(out[1:])
	return aead.Seal(out, out[1:], plain, out[:1]), nil
}

// Open decrypts the output of Seal.
func (k SealKey) Open(purpose string, sealed []byte) ([]byte, error) {
	aead, err := k.aead(purpose)
	if err != nil {
		return nil, err
	}
	if len(sealed) < 1+aead.NonceSize() || sealed[0] != sealVersion {
		return nil, fault.New(fault.Internal, "Failed to decrypt %s: the encrypted value is malformed.", purpose)
	}
	nonce, body := sealed[1:1+aead.NonceSize()], sealed[1+aead.NonceSize():]
	plain, err := aead.Open(nil, nonce, body, sealed[:1])
	if err != nil {
		return nil, fault.New(fault.Forbidden,
			"This node's seal key can't decrypt %s: give the node the same seal key as the rest of its cluster.",
			purpose)
	}
	return plain, nil
}

func (k SealKey) aead(purpose string) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, k[:], nil, "agentos/seal/"+purpose, SealKeySize)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to initialise encryption with the seal key: %w", err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("trust: failed to initialise encryption with the seal key: %w", err)
	}
	return cipher.NewGCM(block)
}

// String hides the key from logs and messages.
func (k SealKey) String() string { return "seal key (hidden)" }

// GoString hides the key from %#v.
func (k SealKey) GoString() string { return k.String() }
