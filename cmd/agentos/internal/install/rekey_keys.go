package install

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/gitignore"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/internal/durable"
	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/peer/trust"
)

// The files of a directory from "cluster rekey --new", beside production.APICA.
const (
	sealKeyName   = "seal.key"
	formerKeyName = "former-seal.key"
	bothCAsName   = "api.crt"
	maxKeyFileLen = 64 << 10
)

// newKeys is the content of such a directory.
type newKeys struct {
	seal trust.SealKey
	// apiCA is nil if the node has a company's certificate.
	apiCA *production.CA
}

// generateKeys writes a directory with a new seal key, the present one, and a new CA for a generated API
// certificate. The directory belongs to the user who has called sudo.
func (s *session) generateKeys(ctx context.Context, dir string) error {
	view, err := s.describeProduction(ctx)
	if err != nil {
		return err
	}
	chain, err := s.chain()
	if err != nil {
		return err
	}

	if view.SealKey == nil {
		return conflict("run this command on another member", "this node must have the cluster's seal key")
	}

	former := view.SealKey.Fingerprint
	key := trust.NewSealKey()
	files := map[string][]byte{sealKeyName: encodeSealKey(key), formerKeyName: s.presentKey(former)}
	if chain.Generated() {
		if files[production.APICA], err = production.NewCA(s.options.Organization); err != nil {
			return err
		}

		ca, err := production.ParseCA(production.APICA, files[production.APICA])
		if err != nil {
			return err
		}
		files[bothCAsName] = slices.Concat(chain.Trusted().PEM(), ca.Certificate())
	}

	if err := s.asCaller(func() error { return writeKeyDir(filepath.Clean(dir), files) }); err != nil {
		return err
	}

	if files[formerKeyName] == nil {
		s.say("warning: this machine has no file with the present seal key, which all existing backups need; "+
			"before you continue, save the key with the fingerprint %s as %s", former, filepath.Join(dir, formerKeyName))
	}

	result := struct {
		Directory   string `json:"directory"`
		Fingerprint string `json:"fingerprint"`
	}{dir, key.Fingerprint()}
	return s.a.PrintResult(result, func(t *cli.Table) {
		t.Row("new seal key", result.Fingerprint)
		t.Row("next", "save "+dir+" outside the cluster, and keep the directories of earlier replacements")
		t.Row("backups", "later ones need its "+sealKeyName+", and existing ones its "+formerKeyName)
		if chain.Generated() {
			t.Row("then", "give "+filepath.Join(dir, bothCAsName)+" to all clients; it trusts the old and the new CA of the API")
		}
		t.Row("then", "copy "+dir+" to each member, and run there: "+s.command("cluster rekey "+cli.ShellQuote(dir)))
	})
}

// presentKey returns the content for formerKeyName, or nil unless the machine's file has the key with
// that fingerprint. The file may have a key that was only announced, or the key may not come from a file.
func (s *session) presentKey(fingerprint string) []byte {
	text, err := s.readNamed(s.options.SealKeyFile)
	if err != nil {
		return nil
	}

	key, err := parseSealKey(s.options.SealKeyFile, text)
	if err != nil || key.Fingerprint() != fingerprint {
		return nil
	}
	return encodeSealKey(key)
}

// command returns how a user runs one of this package's commands for the machine's node.
func (s *session) command(words string) string {
	if s.m.Packaged() {
		return "sudo agentos " + words
	}
	return "agentos " + words + " --config FILE"
}

// writeKeyDir writes the seal key last, so that an interrupted command leaves no usable directory.
func writeKeyDir(dir string, files map[string][]byte) error {
	entries, err := os.ReadDir(dir)
	if len(entries) > 0 {
		return conflict("specify a new directory; to use the keys in this one, omit --new", "%s is not empty", dir)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = durable.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return cli.UsageError("%w", err)
	}

	if err := gitignore.Protect(dir, sealKeyName, formerKeyName, production.APICA); err != nil {
		return err
	}

	for _, name := range []string{bothCAsName, production.APICA, formerKeyName, sealKeyName} {
		if files[name] == nil {
			continue
		}

		mode := fs.FileMode(0o600)
		if name == bothCAsName {
			mode = 0o644
		}
		if err := durable.Create(filepath.Join(dir, name), files[name], mode); err != nil {
			return err
		}
	}
	return nil
}

// readKeys reads and checks a directory of new keys.
func (s *session) readKeys(dir string) (keys newKeys, err error) {
	text, err := readKeyFile(filepath.Join(dir, sealKeyName))
	if err != nil {
		return keys, err
	}
	if keys.seal, err = parseSealKey(filepath.Join(dir, sealKeyName), text); err != nil {
		return keys, err
	}

	chain, err := s.chain()
	if err != nil || !chain.Generated() {
		return keys, err
	}

	file := filepath.Join(dir, production.APICA)
	if text, err = readKeyFile(file); err != nil {
		return keys, err
	}
	if keys.apiCA, err = production.ParseCA(file, text); err != nil {
		return keys, cli.UsageError("%w", err)
	}

	if _, _, err := keys.apiCA.Issue(s.options.Organization, nil); err != nil {
		return keys, cli.UsageError("%w", err)
	}
	return keys, s.checkCertificateFiles()
}

// readKeyFile refuses a file that other users of the machine can read.
func readKeyFile(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, cli.Fail(cli.ExitUsage, err, "copy the whole directory that agentos cluster rekey --new has written")
	}
	defer file.Close()

	absolute, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	if err := (secret.Source{Path: absolute}).Exposed(); err != nil {
		return nil, cli.Fail(cli.ExitUsage, err, "if other users may have read the file, generate new keys with --new")
	}
	return readBounded(name, file)
}

func readBounded(name string, from io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(from, maxKeyFileLen+1))
	if err != nil {
		return nil, cli.UsageError("failed to read %s: %w", name, err)
	}
	if len(text) > maxKeyFileLen {
		return nil, cli.UsageError("%s must have at most %d bytes", name, maxKeyFileLen)
	}
	return text, nil
}

func readSealKey(name string, from io.Reader) (trust.SealKey, error) {
	text, err := readBounded(name, from)
	if err != nil {
		return trust.SealKey{}, err
	}
	return parseSealKey(name, text)
}

func parseSealKey(name string, text []byte) (trust.SealKey, error) {
	line, err := textfile.Key(name, text)
	if err != nil {
		return trust.SealKey{}, cli.UsageError("%w", err)
	}

	raw, err := base64.StdEncoding.DecodeString(line)
	if err != nil || len(raw) != trust.SealKeySize {
		return trust.SealKey{}, cli.UsageError("%s must contain %d bytes in base64", name, trust.SealKeySize)
	}
	return trust.ParseSealKey(raw)
}

func encodeSealKey(key trust.SealKey) []byte {
	return fmt.Appendln(nil, base64.StdEncoding.EncodeToString(key[:]))
}
