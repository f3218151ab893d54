package decoders_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/nexixai/agentos/peer/trust"
	"github.com/nexixai/agentos/storage/replica"
)

// backupRows has the reader of encrypted backups, whose header nothing has authenticated yet.
func backupRows(t *testing.T) []row {
	withHeader := func(name, stanzas string) input {
		var backup bytes.Buffer
		w := tar.NewWriter(&backup)
		for _, file := range [][2]string{{"0-about", "{}"}, {"encrypted.age", "age-encryption.org/v1\n" + stanzas}} {
			err := w.WriteHeader(&tar.Header{Name: file[0], Mode: 0o600, Size: int64(len(file[1]))})
			if err == nil {
				_, err = w.Write([]byte(file[1]))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		return input{name, backup.Bytes()}
	}

	return []row{{
		name: "encrypted backup",
		inputs: []input{
			withHeader("many arguments", strings.Repeat("->"+strings.Repeat(" a", 100)+"\n\n", 1000)),
			withHeader("long line", strings.Repeat("a", 4<<20)),
			withHeader("long stanza", "-> a\n"+strings.Repeat(strings.Repeat("A", 64)+"\n", 60_000)),
		},
		decode: func(t *testing.T, data []byte) {
			if _, err := replica.Decrypt(bytes.NewReader(data), trust.NewSealKey()); !errors.Is(err, replica.ErrBackup) {
				t.Errorf("got %v, want ErrBackup", err)
			}
		},
	}}
}
