package node

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"
)

// A production node must refuse a secret that every user of the machine can read, however its setting
// names the file.
func TestSecretOf_worldReadable(t *testing.T) {
	const public = "/etc/passwd" // a temporary directory may keep others from reaching its files

	private := filepath.Join(t.TempDir(), "seal.key")
	if err := os.WriteFile(private, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, mode := range []Mode{Prod, Demo} {
		for _, path := range []string{public, private} {
			for _, setting := range []string{path, "file:" + path} {
				n := &Node{o: Options{Mode: mode}, log: zap.NewNop(), secrets: newSecretReads()}
				_, err := n.secretOf("seal-key-file", setting)

				_, refused := errors.AsType[*FieldError](err)
				if want := mode == Prod && path == public; refused != want {
					t.Errorf("%s in mode %s: got %v, want a refusal: %t", setting, mode, err, want)
				}
			}
		}
	}
}
