package bucket

import (
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"

	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/internal/credential"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

const keyPurpose = "the key of a file"

// newKey returns a value for Blob.Key.
func newKey(seal backup.Sealer) ([]byte, error) {
	key := make([]byte, 32)
	_, _ = rand.Read(key)
	return seal.Seal(keyPurpose, key)
}

// NewKey returns a key for SetKey, or nil in a drill. Commands can't make one, because
// they have no seal key.
func (s *Service) NewKey(ctx context.Context) ([]byte, error) {
	v, err := s.state(ctx, storage.Read{})
	if err != nil || v.drill {
		return nil, err
	}
	if err := s.checkSeal(v.settings); err != nil {
		return nil, s.forTenant(ctx, new(Blob), err)
	}
	return newKey(s.o.Seal)
}

// SetKey stores the key of b, if that needs one. Both may be nil.
func SetKey(tx storage.Tx, b *Blob, key []byte) error {
	if b == nil || !b.NeedsKey || key == nil {
		return nil
	}
	b.Key, b.NeedsKey = key, false
	return jsonkv.Set(tx, blobKey(b.TenantID, b.FileID), b)
}

// withKey returns b with its key. If it was begun without one, the first writer's key wins.
func (s *Service) withKey(ctx context.Context, b *Blob) (_ *Blob, err error) {
	if !b.NeedsKey {
		return b, nil
	}
	keyed := *b
	if keyed.Key, err = s.NewKey(ctx); keyed.Key == nil {
		return nil, cmp.Or(err, errReleased())
	}
	b, _, err = s.o.Commands.key.Do(ctx, s.o.Store, "", keyed) // with an id, the store would keep the result
	return b, err
}

func evalKey(tx storage.Tx, keyed Blob) (*Blob, error) {
	b, err := Find(tx, keyed.TenantID, keyed.FileID)
	if err != nil || b == nil || b.ID != keyed.ID {
		return nil, cmp.Or(err, errReleased())
	}
	return b, SetKey(tx, b, keyed.Key)
}

// seal encrypts the piece with the number n for its object's name, so that none can replace another.
func (b *Blob) seal(seal backup.Sealer, n int, piece []byte) ([]byte, error) {
	if b.Key == nil {
		// Backups from before and after a replacement of the seal key share the copies of such a file.
		return credential.First(seal).Seal(objectPurpose(b.object(n)), piece)
	}
	aead, err := b.aead(seal)
	if err != nil {
		return nil, err
	}
	return aead.Seal(nil, nil, piece, []byte(b.object(n))), nil
}

// open decrypts the output of seal, or returns errDamaged.
func (b *Blob) open(seal backup.Sealer, n int, sealed []byte) (piece []byte, err error) {
	var aead cipher.AEAD
	if b.Key == nil {
		piece, err = seal.Open(objectPurpose(b.object(n)), sealed)
	} else if aead, err = b.aead(seal); err == nil {
		piece, err = aead.Open(nil, nil, sealed, []byte(b.object(n)))
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read object %s: %w", b.object(n), errDamaged)
	}
	return piece, nil
}

func (b *Blob) aead(seal backup.Sealer) (cipher.AEAD, error) {
	key, err := seal.Open(keyPurpose, b.Key)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func objectPurpose(name string) string { return "the file object " + name }
