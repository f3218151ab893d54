package setup

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"unicode"

	"github.com/nexixai/agentos/internal/strictjson"
)

// Limits of a bundle.
const (
	// MaxSealed is the size of an encrypted bundle, in bytes.
	MaxSealed = 700 << 10
	// MaxFiles is the number of its files.
	MaxFiles = 32
	// MaxName is the length of a file's name, in bytes.
	MaxName = 255

	maxSettings = 256
)

// Bundle is what a new node gets from a member's machine.
type Bundle struct {
	// Settings are in the notation of flags, by the flag's name.
	Settings map[string]string `json:"settings"`
	Files    []File            `json:"files"`
}

// File is a file of the configuration directory, with the setting that names it.
type File struct {
	Setting string `json:"setting"`
	// Name is relative to the configuration directory, and never leaves it.
	Name string `json:"name"`
	Data []byte `json:"data"`
}

// Names returns the names of the files.
func (b Bundle) Names() []string {
	names := make([]string, len(b.Files))
	for i, f := range b.Files {
		names[i] = f.Name
	}
	return names
}

// Seal encrypts a bundle, so that only the token opens it.
func (t Token) Seal(b Bundle) ([]byte, error) {
	if err := b.validate(); err != nil {
		return nil, err
	}

	plain, err := json.Marshal(b)
	if err != nil {
		return nil, err
	}

	sealed := t.cipher().Seal(nil, nil, plain, nil)
	if len(sealed) > MaxSealed {
		return nil, fmt.Errorf("the files %s must total at most %d KiB", strings.Join(b.Names(), ", "), MaxSealed*3/4>>10)
	}
	return sealed, nil
}

// Open decrypts and checks the output of Seal.
func (t Token) Open(sealed []byte) (Bundle, error) {
	if len(sealed) > MaxSealed {
		return Bundle{}, fmt.Errorf("the delivered files must total at most %d bytes", MaxSealed)
	}

	plain, err := t.cipher().Open(nil, nil, sealed, nil)
	if err != nil {
		return Bundle{}, errors.New("the delivered files are damaged, or belong to another token")
	}
	return decodeBundle(plain)
}

func decodeBundle(plain []byte) (Bundle, error) {
	var b Bundle
	if err := strictjson.Decode(plain, &b); err != nil {
		return Bundle{}, errors.New("the delivered files are malformed") // the decoder's error may quote a key
	}
	if err := b.validate(); err != nil {
		return Bundle{}, err
	}
	return b, nil
}

func (t Token) cipher() cipher.AEAD {
	block, _ := aes.NewCipher(t.derive("files")) // these fail only for other sizes
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

func (b Bundle) validate() error {
	if len(b.Files) > MaxFiles || len(b.Settings) > maxSettings {
		return fmt.Errorf("a node must get at most %d files and %d settings", MaxFiles, maxSettings)
	}

	for _, f := range b.Files {
		staysInside := fs.ValidPath(f.Name) && f.Name != "."
		if !staysInside || len(f.Name) > MaxName || strings.ContainsFunc(f.Name, unicode.IsControl) {
			return fmt.Errorf("the file name %.64q must be a path below the configuration directory", f.Name)
		}
	}
	return nil
}
