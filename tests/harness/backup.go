package harness

import (
	"archive/tar"
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
)

// Backup returns a new backup of the client's node. The client must be a platform administrator.
func (c *Client) Backup(tb testing.TB) []byte {
	tb.Helper()
	return c.Want(tb, 200, "POST", "/v1/admin/backup", nil).Body
}

// DecryptedBackup returns what a holder of the node's seal key reads in a new backup of the node. admin
// is a platform administrator's client of that node.
func (n *Node) DecryptedBackup(tb testing.TB, admin *Client) []byte {
	tb.Helper()
	keyFile := filepath.Join(n.DataDir, "trust", "seal.key")
	for _, arg := range n.args {
		if name, found := strings.CutPrefix(arg, "--seal-key-file="); found {
			keyFile = name
		}
	}

	archive, err := decryptBackup(admin.Backup(tb), keyFile)
	if err != nil {
		tb.Fatalf("failed to decrypt the backup of %s: %v", n.Name, err)
	}
	return archive
}

// decryptBackup follows "Encryption" in backup/DESIGN.md. It returns an unencrypted backup as it is.
func decryptBackup(backup []byte, keyFile string) ([]byte, error) {
	files := tar.NewReader(bytes.NewReader(backup))
	var note []byte
	for {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return backup, nil
		} else if err != nil {
			return nil, err
		}

		switch h.Name {
		case "0-about":
			if note, err = io.ReadAll(files); err != nil {
				return nil, err
			}
		case "encrypted.age":
			archive, err := age.Decrypt(files, backupIdentity{keyFile: keyFile, note: note})
			if err != nil {
				return nil, err
			}
			return io.ReadAll(archive)
		}
	}
}

// backupIdentity decrypts the key of the backup that has this note.
type backupIdentity struct {
	keyFile string
	note    []byte
}

// Unwrap implements age.Identity.
func (b backupIdentity) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	text, err := os.ReadFile(b.keyFile)
	if err != nil {
		return nil, err
	}
	sealKey, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(text)))
	if err != nil {
		return nil, err
	}

	info := fmt.Sprintf("agentos/seal/the key of the backup %x", sha256.Sum256(b.note))
	key, err := hkdf.Key(sha256.New, sealKey, nil, info, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, err
	}

	sealed := stanzas[0].Body
	return aead.Open(nil, nil, sealed[1:], sealed[:1])
}
